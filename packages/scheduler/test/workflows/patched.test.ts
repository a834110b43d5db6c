import { expect, it } from "vitest";
import { sqliteStore } from "../support/internal-stores.ts";
import { EVERY_TRACKING, schedulerOf } from "../support/one-handler.ts";
import { patchedContract } from "./patched.ts";
import type { Handler } from "./workers.ts";

patchedContract("SQLite", (now) => sqliteStore(":memory:", { now }));

it.each(EVERY_TRACKING)("a new Job gets true in a racing function %s", async (_, make) => {
  const { run } = await make(async ({ step, receive, patched }) => {
    const work = async () => {
      await step("a", () => 1);
      return patched("p");
    };
    return Promise.race([work(), receive("stop", { timeoutSeconds: 60 })]);
  });
  expect((await run()).result).toBe(true);
});

it("a failure is not taken as handled because patched has followed it", async () => {
  let calls = 0;
  const { test } = schedulerOf(async ({ step, patched }) => {
    const isCharged = await step(
      "charge",
      () => ++calls > 1 || Promise.reject(new Error("no")),
    ).catch(() => false);
    await patched("p");
    if (!isCharged) throw new Error("not charged");
  });
  const { id } = await test.enqueue({ work: "a", backoffLimit: 1 });
  expect([(await test.waitFor(id)).status, calls]).toEqual(["succeeded", 2]);
});

it("a new Job gets true after a retry, although its catch block has stored a step", async () => {
  const { test } = schedulerOf(async ({ step, patched, attempt }) => {
    await step("pay", () => attempt > 1 || Promise.reject(new Error("no"))).catch(async (error) => {
      await step("alert", () => {});
      throw error;
    });
    return patched("p");
  });
  const { id } = await test.enqueue({ work: "a", backoffLimit: 1 });
  expect((await test.waitFor(id)).result).toBe(true);
});

it.each<[string, Handler, RegExp]>([
  ["inside a step", ({ step, patched }) => step("s", () => patched("p")), /inside a step: move/],
  // @ts-expect-error A key is a string.
  ["with a number as its key", ({ patched }) => patched("p", { key: 1 }), /key.*string/s],
  // @ts-expect-error It has no other option.
  ["with another option", ({ patched }) => patched("p", { version: 2 }), /version/],
  // @ts-expect-error It needs a name.
  ["without a name", ({ patched }) => patched(), /name/],
])("patched %s fails the Job", async (_, handler, message) => {
  const job = await schedulerOf(handler).run();
  expect([job.status, job.message]).toEqual(["failed", expect.stringMatching(message)]);
});
