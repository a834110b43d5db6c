import { expect, expectTypeOf, it } from "vitest";
import { defineWork, type JobContext, type Stored } from "../src/index.ts";
import { createTestScheduler } from "../src/testing.ts";

const NOW = Date.parse("2026-12-17T12:00Z");

async function run(handler: (context: JobContext, seconds: () => number) => unknown) {
  const test = createTestScheduler({ now: new Date(NOW) });
  const seconds = () => (test.now.getTime() - NOW) / 1000;
  test.register({ a: defineWork({ handler: (context) => handler(context, seconds) }) });
  const { id } = await test.enqueue({ work: "a", backoffLimit: 1 });
  return test.waitFor(id, { timeoutSeconds: 1_000_000 });
}

it("runs a step once for each key, whatever its length and characters", async () => {
  const long = "x".repeat(5_000);
  const keys = ["a", `${long}1`, "a", `${long}2`, "", "\0", "\ud800", "\ud801"];
  let runs = 0;
  const job = await run(async ({ step, attempt }) => {
    const results = await Promise.all(keys.map((key) => step("mail", () => ++runs, { key })));
    if (attempt === 1) throw new Error("down");
    return results;
  });
  expect([job.result, runs]).toEqual([[1, 2, 1, 3, 4, 5, 6, 7], 7]);
});

it("tells a name and a key from the same text split elsewhere", async () => {
  const job = await run(async ({ step }) => [
    await step("a b", () => 1, { key: "c" }),
    await step("a", () => 2, { key: "b c" }),
    await step("a b c", () => 3),
  ]);
  expect(job.result).toEqual([1, 2, 3]);
});

it("runs the step of a key again after it has thrown", async () => {
  const job = await run(({ step }) =>
    step("a", () => Promise.reject(new Error("down")), { key: "k" }).catch(() =>
      step("a", () => "second", { key: "k" }),
    ),
  );
  expect(job).toMatchObject({ result: "second", attempts: 1 });
});

it("delays each step from when it was first reached, without using an attempt", async () => {
  const job = await run(async ({ step }, seconds) => [
    await step("first", seconds, { delaySeconds: 60 }),
    ...(await Promise.all(
      [30, 500].map((delaySeconds) =>
        step("then", seconds, { key: `${delaySeconds}`, delaySeconds }),
      ),
    )),
  ]);
  expect(job).toMatchObject({ result: [60, 90, 560], attempts: 1 });
});

it.each([
  [{ key: 1 }, "/options/key"],
  [{ startAt: new Date(Number.NaN) }, "startAt must be a Date"],
  [{ startAt: NOW, delaySeconds: 0 }, "cannot be combined with startAt"],
  [{ delaySeconds: Number.NaN }, "/options/delaySeconds"],
  [{ delay: 1 }, "delaySeconds"],
])("fails the Job for the step options %j", async (options, field) => {
  const job = await run(({ step }) => step("a", () => 1, options as never));
  expect(job).toMatchObject({ status: "failed", attempts: 1 });
  expect(job.message).toContain(field);
});

it("types the result of a step whose type is recursive, and keeps tuples", () => {
  type Json = string | null | Date | Json[] | { [key: string]: Json };
  type Plain = string | null | Date | Plain[] | { [key: string]: Plain };
  const generic = <T extends Json>({ step }: JobContext, load: () => Promise<T>) =>
    step("a", load) as Promise<T>;
  expectTypeOf(generic<string>).returns.toEqualTypeOf<Promise<string>>();
  expectTypeOf<Stored<Json>>().toExtend<Plain>();
  expectTypeOf<Stored<[Date, URL, 1]>>().toEqualTypeOf<[Date, string, 1]>();
});
