import { describe, expect, it } from "vitest";
import { schedulerOf } from "../support/one-handler.ts";

const keys = (length: number): string[] => Array.from({ length }, (_, i) => `${i}`);
const LIMIT = /a Job can have 20000 calls of step, children, receive and patched: do more/;

describe("the limit of calls", { timeout: 120_000 }, () => {
  it.each([
    ["at once", {}],
    ["after a delay", { delaySeconds: 1 }],
  ])("allows 20 000 parallel steps %s, and their replay", async (_, options) => {
    let runs = 0;
    const { test } = schedulerOf(async ({ step, attempt }) => {
      await Promise.all(keys(20_000).map((key) => step("s", () => ++runs, { ...options, key })));
      if (attempt === 1) throw new Error("once");
    });
    const { id } = await test.enqueue({ work: "a", backoffLimit: 1 });
    expect([(await test.waitFor(id)).status, runs]).toEqual(["succeeded", 20_000]);
  });

  it.each([
    [0, 20_001],
    [10, 19_991],
  ])(
    "after %d steps refuses a list of %d before any starts, also if caught",
    async (first, rest) => {
      let runs = 0;
      const { run, test } = schedulerOf(async ({ step, children }) => {
        for (const key of keys(first)) await step("early", () => {}, { key });
        const child = children("c", [{ work: "a" }]);
        const steps = keys(rest - 1).map((key) => step("s", () => ++runs, { key }));
        await Promise.allSettled([child, ...steps]);
      });
      const { status, message } = await run();
      expect([status, message, runs]).toEqual(["failed", expect.stringMatching(LIMIT), 0]);
      expect((await test.jobs()).items).toHaveLength(1);
    },
  );

  it("lets a Job go on after 1 500 failures of different calls", async () => {
    const { run } = schedulerOf(async ({ step }) => {
      const fail = () => Promise.reject(new Error("no"));
      const all = await Promise.allSettled(keys(1_500).map((key) => step("s", fail, { key })));
      return step("count", () => all.length, { delaySeconds: 1 });
    });
    expect((await run()).result).toBe(1_500);
  });
});
