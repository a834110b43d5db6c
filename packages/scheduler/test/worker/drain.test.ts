import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import type { HandlerContext, JobContext, SchedulerEvent } from "../../src/index.ts";
import { intercept } from "../support/intercept.ts";
import { memoryStore } from "../support/internal-stores.ts";
import { gate, started } from "../support/started.ts";
import { waitUntil } from "../support/time.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

async function busy() {
  const end = gate();
  const codes: string[] = [];
  const w = ({ signal }: JobContext) =>
    new Promise((resolve, reject) => {
      void end.opened.then(resolve);
      signal.addEventListener("abort", () => {
        codes.push(signal.reason.code);
        reject(signal.reason);
      });
    });
  const service = await started({ w }, { leaseSeconds: 1 });
  await service.scheduler.enqueue({ work: "w", id: "a" });
  await service.reaches("a", "running");
  return { ...service, end, codes };
}

it("a drain claims nothing new, renews its leases, and ends with the last handler", async () => {
  const { scheduler, store, end, codes } = await busy();
  const stops = [scheduler.stop({ drainSeconds: 600 }), scheduler.stop({ drainSeconds: 600 })];
  await scheduler.enqueue({ work: "w", id: "b" });
  const ran: string[] = [];
  await started({ w: ({ runId }) => ran.push(runId) }, { store });
  await sleep(1_500);
  end.open();
  await Promise.all(stops);
  expect(await scheduler.job("a")).toMatchObject({ status: "succeeded", attempts: 1 });
  expect([ran, codes]).toEqual([["b"], []]);
});

it.each([[[]], [[{}]], [["SIGTERM", 15]], [[0]], [[new Event("abort")]]])(
  "stop(...%o) lets a handler finish, and returns when it has",
  async (given) => {
    const { scheduler, end, codes } = await busy();
    const since = Date.now();
    await Promise.all([scheduler.stop(...(given as [])), sleep(24_000).then(end.open)]);
    expect(Date.now() - since).toBeLessThan(25_000);
    expect(await scheduler.job("a")).toMatchObject({ status: "succeeded", attempts: 1 });
    expect(codes).toEqual([]);
  },
);

it.each([
  [{ drainSeconds: 0 }, 0],
  [{ drainSeconds: 3 }, 3],
  [undefined, 25],
  ["SIGTERM", 25],
  [{ signal: "SIGTERM" }, 25],
])("stop(%o) releases the Job after %i s, also during a longer drain", async (given, seconds) => {
  const since = Date.now();
  const { scheduler, codes } = await busy();
  await Promise.all([scheduler.stop({ drainSeconds: 600 }), scheduler.stop(given as never)]);
  expect([codes, Math.floor((Date.now() - since) / 1000)]).toEqual([["stopping"], seconds]);
  // Test runners pass `done` to a hook that declares a parameter.
  expect(scheduler.stop).toHaveLength(0);
  expect(await scheduler.job("a")).toMatchObject({ status: "pending", attempts: 0 });
});

describe("in the last third of a drain, a handler is handed over at its next step", () => {
  type Step = (name: string, seconds: number) => Promise<unknown>;
  const exclusively = async (step: Step) => {
    for (const name of ["a", "b", "c"]) await step(name, 20);
  };

  it.each<[string, (step: Step, context: HandlerContext) => Promise<unknown>]>([
    ["in turn", exclusively],
    [
      "in parallel",
      (step) => Promise.all([step("a", 20), step("b", 18).then(() => step("c", 60))]),
    ],
    ["that catches everything", (step) => exclusively((...call) => step(...call).catch(() => {}))],
    [
      "with a step inside a step",
      async (step, context) => {
        await context.step("outer", () => step("a", 10).then(() => step("b", 10)));
        await step("c", 60);
      },
    ],
  ])("%s", async (_, body) => {
    const calls: string[] = [];
    const release = (version: string) => ({
      w: (context: HandlerContext) =>
        body(
          (name, seconds) =>
            context.step(name, async () => {
              calls.push(`${name} ${version}`);
              await sleep(seconds * 1000, undefined, { signal: context.signal });
            }),
          context,
        ),
    });
    const old = await started(release("old"));
    await old.scheduler.enqueue({ work: "w", id: "j" });
    await waitUntil(() => calls.length > 0, "the first step");
    const next = await started(release("new"), { store: old.store });
    const since = Date.now();
    await old.scheduler.stop();
    expect(Date.now() - since).toBeLessThan(22_000);
    await sleep(90_000);
    expect(await next.scheduler.job("j")).toMatchObject({ status: "succeeded", attempts: 1 });
    expect(calls.map((call) => call[0]).sort()).toEqual(["a", "b", "c"]);
    expect(calls.at(-1)).toBe("c new");
  });
});

it.each([
  [16, "mail a b", "succeeded"],
  [17, "mail a", "pending"],
])("a step that is reached %i s into the drain leaves %j", async (seconds, expected, status) => {
  const calls: string[] = [];
  const w = async ({ step }: HandlerContext) => {
    calls.push("mail");
    await step("a", () => sleep(seconds * 1000, calls.push("a")));
    await step("b", () => calls.push("b")).catch(() => calls.push("catch"));
  };
  const { scheduler } = await started({ w });
  await scheduler.enqueue({ work: "w", id: "j" });
  await waitUntil(() => calls.length > 1, "the first step");
  await scheduler.stop();
  expect([calls.join(" "), (await scheduler.job("j"))?.status]).toEqual([expected, status]);
});

it("a handler that reaches its first step late in a drain repeats nothing", async () => {
  const calls: string[] = [];
  const w = async ({ step }: HandlerContext) => {
    calls.push("mail");
    await sleep(20_000);
    await step("note", () => calls.push("note"));
  };
  const { scheduler, reaches } = await started({ w });
  await scheduler.enqueue({ work: "w", id: "j" });
  await reaches("j", "running");
  await scheduler.stop();
  expect([calls, (await scheduler.job("j"))?.status]).toEqual([["mail", "note"], "succeeded"]);
});

it("a Job can be cancelled during a drain", async () => {
  const { scheduler, codes } = await busy();
  const stopped = scheduler.stop({ drainSeconds: 600 });
  await scheduler.cancel("a");
  await stopped;
  expect(codes).toEqual(["cancelled"]);
});

it.each([
  { drainSeconds: Infinity },
  { drainSeconds: Number.NaN },
  { drainSeconds: "5" },
  { drain: 5 },
])("stop(%o) is refused and stops nothing", async (given) => {
  const { scheduler, codes } = await busy();
  await expect(scheduler.stop(given as never)).rejects.toThrow(/drainSeconds/);
  expect(codes).toEqual([]);
});

it("a second start changes the concurrency", async () => {
  const { scheduler, reaches } = await started({ w: () => gate().opened }, { concurrency: 1 });
  for (const id of ["a", "b"]) await scheduler.enqueue({ work: "w", id });
  await reaches("a", "running");
  expect(await scheduler.job("b")).toMatchObject({ status: "pending" });
  await scheduler.start({ concurrency: 2 });
  await reaches("b", "running");
});

it("stop waits for an asynchronous listener, and for the calls that it causes", async () => {
  const heard: string[] = [];
  const onEvent = async ({ type }: SchedulerEvent) => {
    await sleep(3_000);
    if (type === "job.failed") await scheduler.cancel("b");
    heard.push(type);
    throw new Error("the listener failed");
  };
  const w = () => sleep(300).then(() => Promise.reject(new Error("failed")));
  const { scheduler, reaches } = await started({ w }, { onEvent, graceSeconds: 20 });
  await scheduler.enqueueMany([
    { work: "w", id: "a" },
    { work: "other", id: "b" },
  ]);
  await reaches("a", "running");
  await scheduler.stop({ drainSeconds: 20 });
  expect(heard).toEqual(["job.failed", "job.cancelled"]);
});

it("handlers and listeners share one grace period", async () => {
  let hasEnded = false;
  const onEvent = async () => {
    await sleep(15_000);
    hasEnded = true;
  };
  const w = () => sleep(10_000);
  const { scheduler, reaches } = await started({ w }, { onEvent, graceSeconds: 20 });
  await scheduler.enqueue({ work: "w", id: "a" });
  await reaches("a", "running");
  await scheduler.stop({ drainSeconds: 0 });
  expect(hasEnded).toBe(false);
});

it("a listener that calls stop does not wait for itself", async () => {
  const stopped = gate();
  const onEvent = () => scheduler.stop().then(stopped.open);
  const { scheduler } = await started({ w() {} }, { onEvent, graceSeconds: 600 });
  await scheduler.enqueue({ work: "w" });
  expect(await Promise.race([stopped.opened, sleep(5_000, "waiting")])).toBeUndefined();
});

it("a perProcess above the worker's slots warns, once for each number of slots", async () => {
  const limited = (perProcess: number) => ({ handler() {}, concurrency: { perProcess } });
  const { scheduler, events } = await started({ a: limited(25), b: limited(10) });
  for (const concurrency of [undefined, 10, 25, 5]) await scheduler.start({ concurrency });
  expect(events.map(({ work }) => work)).toEqual(["a", "a", "b"]);
  expect(events[0]).toMatchObject({
    type: "worker.warning",
    code: "perProcessAboveSlots",
    message:
      "a has concurrency.perProcess 25, but this worker's concurrency is 10 for all handlers: " +
      "pass { concurrency: 25 } or more to start or runDue",
  });
});

it("an override above the worker's slots warns once for each change", async () => {
  const inner = memoryStore(Date.now);
  const { flow } = inner;
  let reads = 0;
  const handlers: typeof flow.handlers = (...given) => {
    reads += 1;
    return flow.handlers(...given);
  };
  const store = intercept(inner, { flow: { handlers } });
  const work = { thumbnail: { handler() {}, concurrency: { perProcess: 3 } } };
  const { scheduler, events } = await started(work, { store, leaseSeconds: 3 });
  for (const perProcess of [24, 24, 30, 5, 30]) {
    await scheduler.setLimits("thumbnail", { concurrency: { perProcess } });
    const before = reads;
    await waitUntil(() => reads >= before + 3, "further reads of the limits");
  }
  expect(limitsWarnedOf(events)).toEqual(["thumbnail 24", "thumbnail 30", "thumbnail 30"]);
});

it("a starting worker checks the limits in force of its own queues", async () => {
  const limited = (perProcess: number) => ({ handler() {}, concurrency: { perProcess } });
  const work = { crop: { handler() {}, queue: "media" }, lowered: limited(25) };
  const queues = { media: {} };
  const { scheduler, store } = await started({ ...work, other: limited(25) }, { queues });
  await scheduler.setLimits("media", { concurrency: { perProcess: 24 } });
  await scheduler.setLimits("lowered", { concurrency: { perProcess: 2 } });
  const { events } = await started(work, { store, queues });
  expect(limitsWarnedOf(events)).toEqual(["media 24"]);
});

const limitsWarnedOf = (events: readonly SchedulerEvent[]): readonly string[] =>
  events
    .filter(({ code }) => code === "perProcessAboveSlots")
    .map(({ work, message }) => `${work} ${message.match(/perProcess (\d+)/)?.[1]}`);
