import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import {
  createScheduler,
  defineWork,
  type JobContext,
  type JobHandlers,
  PermanentError,
} from "../../src/index.ts";
import { createTestScheduler, memoryStore } from "../../src/testing.ts";
import { claimJobs } from "../support/claims.ts";
import { started } from "../support/started.ts";
import { waitUntil } from "../support/time.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

const errorWith = (fields: object, message = "down") => Object.assign(new Error(message), fields);
const every = (delaySeconds: number, jitter = 0) =>
  ({ kind: "Constant", delaySeconds, jitter }) as const;
const onExit64 = (action: string) => ({
  rules: [{ action, onExitCodes: { in: [64] } }],
  maxIgnored: 2,
});
const POLICY = { work: "w", backoffLimit: 3, activeDeadlineSeconds: 60 } as const;

/** A handler that always fails, and what it and its hooks were told. */
function failing(fail: (context: JobContext) => unknown = () => new Error("down"), hookMs = 0) {
  const told = { isLast: [] as unknown[], willRetry: [] as boolean[], errors: [] as Error[] };
  const w = defineWork({
    async handler(context) {
      told.isLast.push(context.isLastAttempt);
      throw await fail(context);
    },
    async onError({ willRetry }) {
      told.willRetry.push(willRetry);
      if (willRetry && hookMs > 0) await sleep(hookMs);
    },
    onFailed: ({ error }) => told.errors.push(error),
  });
  return { work: { w } as JobHandlers, told };
}

const allButLast = (length: number) => Array.from({ length }, (_, i) => i < length - 1);

describe.each(["the test scheduler", "a worker"])("willRetry on %s", (kind) => {
  const open = async ({ work }: ReturnType<typeof failing>) =>
    kind === "a worker" ? (await started(work)).scheduler : createTestScheduler({ now: 0, work });

  it.each<[object, number, Error?]>([
    [{}, 4],
    [{ backoff: every(300) }, 1],
    [{ backoff: every(60) }, 1],
    [{ backoff: every(25) }, 3],
    [{}, 1, new PermanentError("no")],
    [{ failurePolicy: onExit64("Fail") }, 1, errorWith({ exitCode: 64 })],
    [{ failurePolicy: onExit64("Ignore"), backoff: every(300) }, 3, errorWith({ exitCode: 64 })],
  ])("with %j announces %i attempts", async (fields, count, error) => {
    const service = failing(error && (() => error));
    const scheduler = await open(service);
    await scheduler.enqueue({ ...POLICY, ...fields, id: "j" });
    expect((await scheduler.waitFor("j", { timeoutSeconds: 99 })).attempts).toBe(count);
    expect(service.told.willRetry).toEqual(allButLast(count));
    if (!error) expect(service.told.isLast).toEqual(allButLast(count).map((one) => !one));
  });

  it.each(["a", "b", "c", "d"])("knows the jitter of the Job %s", async (id) => {
    const service = failing();
    const scheduler = await open(service);
    await scheduler.enqueue({ ...POLICY, id, backoff: every(70, 1) });
    const { attempts } = await scheduler.waitFor(id, { timeoutSeconds: 99 });
    expect(service.told.willRetry).toEqual(allButLast(attempts));
  });

  it("is not promised after a cancellation that the attempt has not noticed", async () => {
    const service = failing((): unknown => scheduler.cancel("j"));
    const scheduler = await open(service);
    await scheduler.enqueue({ ...POLICY, id: "j" });
    await scheduler.waitFor("j");
    if ("stop" in scheduler) await scheduler.stop();
    expect(service.told.willRetry).toEqual([]);
  });
});

it.each([undefined, 1])("a slow onError keeps its promise with a timeout of %s", async (limit) => {
  const { work, told } = failing(({ signal }) => limit && once(signal, "abort"), 20_000);
  const { scheduler } = await started(work);
  await scheduler.enqueue({
    ...POLICY,
    id: "j",
    backoff: every(50),
    attemptDeadlineSeconds: limit,
  });
  await scheduler.waitFor("j", { timeoutSeconds: 99 });
  await waitUntil(() => told.errors.length > 0);
  expect(told.willRetry).toEqual([true, false]);
  expect(told.errors).toMatchObject([{ code: "deadline" }]);
});

it("nothing promises a schedule's run a retry after its deadline", async () => {
  const { work, told } = failing(() => errorWith({ code: "busy" }));
  const test = createTestScheduler({ now: 0, work });
  const jobTemplate = { ...POLICY, backoff: every(300) };
  await test.apply({ name: "s", schedule: "1 0 * * *", jobTemplate });
  await test.runUntil(60_000);
  const event = test.events.find(({ type }) => type === "job.retried");
  expect(event).toMatchObject({ willRetry: false, message: expect.stringContaining("deadline") });
  expect(await test.whyJob(event?.jobId ?? "")).toMatchObject({
    message: expect.stringContaining("will fail at its deadline"),
    until: new Date(120_000),
  });
  await test.runUntil(999_000);
  expect(told.willRetry).toEqual([false]);
  expect(told.errors).toMatchObject([{ code: "deadline", cause: { code: "busy" } }]);
});

describe("the error of onFailed", () => {
  async function reported(thrown: unknown) {
    const { work, told } = failing(() => thrown);
    const test = createTestScheduler({ now: 0, work });
    await test.enqueue({ work: "w" });
    await test.runDue();
    return told.errors[0];
  }
  const data = { message: "no", list: [1, "a, b", { deep: null }], "odd-key": { empty: {} } };

  it.each([
    { code: "card_declined" },
    { code: "23505" },
    { code: 11000 },
    { code: "two\nlines" },
    { code: "" },
    { exitCode: 64 },
    { name: "HttpError", status: 502, retryable: false, detail: 'a "b", c: { d }' },
    { cause: "a string" },
    { cause: data },
    { message: "first\nsecond", code: "E", errors: "several" },
  ])("has the fields %j", async (fields) => {
    expect(await reported(errorWith(fields))).toMatchObject({ message: "down", ...fields });
  });

  it("has nested errors, each with its own fields", async () => {
    const first = errorWith({ code: "A", cause: errorWith({ port: 1 }, "inner\ntext") });
    const cause = errorWith({ code: "C", errors: { email: errorWith({ code: "D" }) } });
    const error = await reported(new AggregateError([first, new TypeError("b")], "all", { cause }));
    expect(error).not.toHaveProperty("code");
    expect(error).toMatchObject({
      stack: expect.stringContaining("hook-truth"),
      errors: [{ code: "A", cause: { port: 1, message: "inner\ntext" } }, { name: "TypeError" }],
      cause: { code: "C", errors: { email: { code: "D" } } },
    });
  });

  it("has the fields of a thrown object", async () => {
    expect(await reported({ code: 7, status: 404 })).toMatchObject({ code: 7, status: 404 });
  });

  it("lacks what was omitted or truncated, and keeps the rest", async () => {
    const long = "x".repeat(9_000);
    const error = await reported({ message: long, apiKey: "t", size: 9, body: long, code: "E" });
    expect({ ...error }).toEqual({ name: "Error", code: "E", size: 9 });
  });
});

it("a lost worker is never called a node", async () => {
  const store = memoryStore(Date.now);
  const scheduler = createScheduler({ store });
  const jobTemplate = { work: "w", countsLost: true };
  await scheduler.apply({ name: "s", schedule: "0 0 1 1 *", jobTemplate });
  const id = await scheduler.trigger("s");
  await claimJobs(store, { works: ["w"], worker: "dead", limit: 1, leaseMs: 1_000 });
  const { work, told } = failing();
  const { events } = await started(work, { store });
  await waitUntil(() => told.errors.length > 0);
  expect(told.errors).toMatchObject([{ message: "the worker was lost", code: "leaseLost" }]);
  const seen = [events, await scheduler.job(id), await scheduler.jobs()];
  expect(JSON.stringify(seen)).not.toMatch(/\bnode\b/);
});

it.each([
  Object.assign(new Error("query failed\nCaused by: java.io.IOException: z"), { code: "UP" }),
  new Error("the child failed\n    at main (child.js:1)\n  code: 'ENOENT',\n|  at the bar"),
  { code: "23505", message: "a plain object" },
])("both hooks get the code of $message", async (thrown) => {
  const seen: (Error & { code?: unknown })[] = [];
  const note = ({ error }: { error: Error }) => seen.push(error);
  const a = { handler: () => Promise.reject(thrown), onError: note, onFailed: note };
  const test = createTestScheduler({ now: "2027-03-01T00:00Z", work: { a } });
  await test.enqueue({ work: "a" });
  await test.runDue();
  expect(seen.map(({ code }) => code)).toEqual(Array(2).fill(Reflect.get(thrown, "code")));
  expect([seen[1]?.message, seen[1]?.cause]).toEqual([thrown.message, undefined]);
});
