import { AsyncLocalStorage } from "node:async_hooks";
import { expect, it } from "vitest";
import { z } from "zod";
import {
  type BatchContext,
  type BatchOptions,
  defineWork,
  type Middleware,
  PermanentError,
  RateLimitError,
  RetryAfterError,
} from "../../src/index.ts";
import { mutex } from "../../src/runtime/mutex.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { batchesContract, jobsOf, recorded } from "./batches.ts";

batchesContract("SQLite", (now) => sqliteStore(":memory:", { now }));

const now = Date.UTC(2027, 0, 1);
const RETRIED = { backoffLimit: 1, backoff: { kind: "Constant", delaySeconds: 10 } };

/** Runs three Jobs that have one retry. Later calls return the attempt and the time in seconds. */
async function run(first: BatchOptions["handler"], fields: object = {}) {
  const handler: BatchOptions["handler"] = (jobs) =>
    calls.length === 1
      ? first(jobs)
      : jobs.map(({ attempt }) => `attempt ${attempt} at ${(+test.now - now) / 1000}`);
  const { a, calls } = recorded({ handler }, fields);
  const test = createTestScheduler({ now, work: { a } });
  await test.enqueueMany(jobsOf(3, () => RETRIED));
  await test.runUntil(now + 3_600_000);
  const jobs = await Promise.all(jobsOf(3).map(({ id }) => test.waitFor(id)));
  return { test, calls, jobs, outcomes: jobs.map(({ result, status }) => result ?? status) };
}

it("the test scheduler forms batches of the due Jobs, and its clock stands still", async () => {
  const { a, sizes } = recorded({});
  const test = createTestScheduler({ now, work: { a, b() {} } });
  await test.enqueueMany(jobsOf(29, (i) => ({ delaySeconds: i < 25 ? 0 : 5 })));
  await test.enqueue({ work: "b" });
  expect([(await test.runDue()).count, sizes(), +test.now]).toEqual([26, [10, 10, 5], now]);
  await test.waitFor("j28");
  expect([sizes(), +test.now]).toEqual([[10, 10, 5, 4], now + 5_000]);
});

it.each([
  [2, [10, 10, 10, 10, 10, 10, 1]],
  [61, Array(61).fill(1)],
])("the test scheduler runs every batch of %i groups", async (groups, expected) => {
  const { a, sizes } = recorded({});
  const test = createTestScheduler({ now, work: { a } });
  await test.enqueueMany(jobsOf(61, (i) => ({ group: `g${i % groups}` })));
  await test.runDue();
  expect(sizes()).toEqual(expected);
});

const OUTCOMES: [string, (job: BatchContext) => unknown, string][] = [
  ["an Error", () => new Error("no"), "attempt 2 at 10"],
  ["a PermanentError", () => new PermanentError("no"), "failed"],
  ["a RetryAfterError", () => new RetryAfterError("no", { seconds: 70 }), "attempt 2 at 70"],
  ["a RateLimitError", () => new RateLimitError({ seconds: 80 }), "attempt 1 at 80"],
  ["a snooze", ({ snooze }) => snooze({ seconds: 90 }), "attempt 1 at 90"],
];

it.each(OUTCOMES)("%s among the results applies to its Job", async (_, make, expected) => {
  const { outcomes } = await run((jobs) => jobs.map((job, i) => (i === 1 ? make(job) : job.id)));
  expect(outcomes).toEqual(["j0", expected, "j2"]);
});

it.each(OUTCOMES)("%s that is thrown applies to every Job", async (_, make, expected) => {
  const { outcomes } = await run((jobs) => Promise.reject(make(jobs[1] as BatchContext)));
  expect(outcomes).toEqual([expected, expected, expected]);
});

it("a snooze in place of the list applies to every Job", async () => {
  const { outcomes } = await run(([job]) => job?.snooze({ seconds: 5 }));
  expect(new Set(outcomes)).toEqual(new Set(["attempt 1 at 5"]));
});

it("promises among the results are awaited", async () => {
  const { outcomes } = await run((jobs) =>
    jobs.map(async ({ id }, i) => (i > 0 ? id : Promise.reject(new PermanentError("no")))),
  );
  expect(outcomes).toEqual(["failed", "j1", "j2"]);
});

it.each<[string, BatchOptions["handler"], RegExp]>([
  ["too few results", () => [1, 2], /of a returned a list of length 2 for a batch of length 3/],
  ["too many results", () => [1, 2, 3, 4], /length 4 .*one result for each Job/],
  ["another value", () => ({ errors: true }) as never, /returned .* return nothing, or a list/],
  // @ts-expect-error A batch has no steps.
  ["a step", ([job]) => job?.step("s", () => 1), /step was called in a batch of a/],
  // @ts-expect-error It has no children.
  ["children", ([job]) => job?.children("c", []), /children was called in a batch/],
  // @ts-expect-error It receives no messages.
  ["receive", ([job]) => job?.receive("m", { timeoutSeconds: 1 }), /no steps or waits/],
  // @ts-expect-error It is never replayed.
  ["patched", ([job]) => job?.patched("p"), /patched was called in a batch/],
])("%s: each Job fails without a retry, and says why", async (_, handler, message) => {
  const { jobs, calls } = await run(handler);
  const failure = { status: "failed", message: expect.stringMatching(message) };
  expect([jobs, calls.length]).toMatchObject([[failure, failure, failure], 1]);
});

it("an invalid input fails its Job alone, and the others get the schema's output", async () => {
  let limit = 9;
  const schema = z.number().refine(async (n) => n <= limit);
  const { a, calls } = recorded({}, { input: schema.transform((n) => `${n}!`) });
  const test = createTestScheduler({ now, work: { a } });
  await test.enqueueMany(jobsOf(3, () => ({ backoffLimit: 0 })));
  limit = 1;
  expect([(await test.waitFor("j2")).status, calls]).toEqual(["failed", [["0!", "1!"]]]);
});

it("middleware, hooks and logs are for each Job, and the handler is in no Job's context", async () => {
  const [storage, seen] = [new AsyncLocalStorage<unknown>(), [] as unknown[]];
  const middleware: Middleware[] = [
    ({ input }, next) => (input === 0 ? "cached" : storage.run(input, next)),
  ];
  const { outcomes, calls, test } = await run(
    (jobs) => {
      for (const { id, log } of jobs) log(`in ${id}`);
      return [storage.getStore() ?? "none", new PermanentError("no")];
    },
    {
      middleware,
      onSucceeded: ({ id }: { id: string }) => seen.push(`succeeded ${id}`),
      onError: ({ id }: { id: string }) => seen.push(`error ${id}`),
      onFailed: ({ id }: { id: string }) => seen.push(`failed ${id}`),
    },
  );
  expect([outcomes, calls]).toEqual([["cached", "none", "failed"], [[1, 2]]]);
  expect(seen.sort()).toEqual(["error j2", "failed j2", "succeeded j0", "succeeded j1"]);
  expect((await test.job("j1"))?.logs).toMatchObject([{ text: "in j1" }]);
});

it("middleware that admits one Job at a time splits the batch instead of hanging", async () => {
  const withLock = mutex();
  const middleware: Middleware[] = [(_, next) => withLock(next)];
  expect((await run(() => {}, { middleware })).calls).toEqual([[0], [1], [2]]);
});

const handler = (): void => {};

it.each<[object, RegExp]>([
  [{ batch: { size: 1, handler }, handler }, /handler.*cannot be combined with batch/s],
  [{ batch: { size: 1, handler }, undo: {} }, /undo.*no steps or waits/s],
  [{ batch: { size: 1, handler }, messages: {} }, /messages.*no steps or waits/s],
  [{ batch: { size: 0, handler } }, /size/],
  [{ batch: { size: 1.5, handler } }, /size/],
  [{ batch: { size: 1_001, handler } }, /size.*1000/s],
  [{ batch: { handler } }, /size is missing/],
  [{ batch: { size: 1 } }, /handler is missing/],
  [{ batch: { size: 1, waitSeconds: -1, handler } }, /waitSeconds.*from 0 to 3600/s],
  [{ batch: { size: 1, waitSecond: 1, handler } }, /waitSeconds/],
  [{ batch: 100 }, /batch.*map/s],
  [{ batch: null }, /batch.*map/s],
])("%o is refused", (a, message) => {
  for (const given of [a, defineWork(a as never)])
    expect(() => createTestScheduler({ now, work: { a: given as never } })).toThrow(message);
});

it("a rejection in the list of Promise.allSettled fails its Job", async () => {
  const send = ({ input }: BatchContext) =>
    input === 1 ? Promise.reject(new Error("no")) : "sent";
  const { outcomes } = await run((jobs) => Promise.allSettled(jobs.map(send)));
  expect(outcomes[1]).toBe("attempt 2 at 10");
});
