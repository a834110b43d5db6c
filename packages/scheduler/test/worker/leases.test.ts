import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type Handlers } from "../../src/index.ts";
import type { ExchangeRequest } from "../../src/stores/exchange.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { intercept, interceptAll } from "../support/intercept.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";
import { newFile } from "../support/sqlite.ts";
import { waitUntil } from "../support/time.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

/** A memory store, and one process's view of it, in which the `broken` calls fail. */
function sharedStore() {
  const store = memoryStore(Date.now);
  const broken = new Set<string>();
  const seen = interceptAll(store, (name, proceed, [request]) => {
    // A result is stored by an exchange, and by `saveJobs` if that has failed.
    const isSave = name === "exchange" && (request as ExchangeRequest).writes.length > 0;
    if (!isSave && !/^(keepJobs|saveJobs|insertJobs)$/.test(name)) return proceed();
    return sleep(5).then(() => {
      if (broken.has(isSave ? "saveJobs" : name)) throw new Error("unreachable");
      return proceed();
    });
  });
  return { store, broken, seen };
}

function schedulerOf<W extends Handlers>(
  store: InternalStore,
  work: W,
  options: { leaseSeconds?: number; graceSeconds?: number } = {},
) {
  const eventTypes: string[] = [];
  const onEvent = ({ type }: { type: string }) => void eventTypes.push(type);
  const scheduler = createScheduler({ store, work, onEvent, ...options });
  onTestFinished(() => scheduler.stop());
  return { scheduler, eventTypes };
}

it.each(["succeeds", "fails"])(
  "a handler that %s after another process has reclaimed its Job changes nothing",
  async (end) => {
    const { store, broken, seen } = sharedStore();
    const codes: string[] = [];
    const attempts: number[] = [];
    const stale = async ({ attempt, signal }: { attempt: number; signal: AbortSignal }) => {
      attempts.push(attempt);
      signal.addEventListener("abort", () => codes.push(signal.reason.code));
      await sleep(1_300);
      if (end === "fails") throw new Error("too late");
    };
    const options = { leaseSeconds: 0.5 };
    const first = schedulerOf(seen, { a: stale }, options).scheduler;
    await first.start({ concurrency: 1 });
    await sleep(50);
    broken.add("keepJobs");
    // The deadline passes while the other process has the Job.
    await first.enqueue({ work: "a", id: "one", attemptDeadlineSeconds: 1 });
    await waitUntil(() => attempts.length > 0);
    const fresh = async ({ attempt }: { attempt: number }) => {
      attempts.push(attempt);
      await sleep(900);
    };
    const second = schedulerOf(store, { a: fresh }, options).scheduler;
    await second.start();
    await sleep(1_350);
    expect(codes).toEqual(["leaseLost"]);
    expect(await second.job("one")).toMatchObject({ status: "running" });
    await waitUntil(async () => (await second.job("one"))?.endedAt);
    expect(attempts).toEqual([1, 2]);
  },
);

it("a result from an outage is stored during the grace period of a stop", async () => {
  const { store, broken, seen } = sharedStore();
  const first = schedulerOf(seen, { a: () => sleep(20) }, { graceSeconds: 0.5 });
  await first.scheduler.start();
  await sleep(50);
  await first.scheduler.enqueue({ work: "a", id: "one" });
  broken.add("saveJobs");
  await sleep(100);
  setTimeout(() => broken.clear(), 460);
  await first.scheduler.stop();
  const second = schedulerOf(store, {}).scheduler;
  expect(await second.job("one")).toMatchObject({ status: "succeeded" });
  expect(first.eventTypes).not.toContain("job.notStopping");
});

it("a clock that steps forward, as after a sleep, expires no lease of a live process", async () => {
  let ahead = 0;
  const store = sqliteStore(newFile(), { now: () => Date.now() + ahead });
  const attempts: number[] = [];
  const isStopped: boolean[] = [];
  const slow = async ({ attempt, signal }: { attempt: number; signal: AbortSignal }) => {
    attempts.push(attempt);
    await sleep(1_500);
    isStopped.push(signal.aborted);
  };
  const { scheduler } = schedulerOf(store, { slow }, { leaseSeconds: 1.5 });
  await scheduler.start();
  await scheduler.enqueue({ work: "slow", id: "one" });
  await sleep(100);
  ahead = 60_000;
  await waitUntil(async () => (await scheduler.job("one"))?.endedAt);
  expect([attempts, isStopped]).toEqual([[1], [false]]);
});

it("a cancellation by another process aborts the handler at once", async () => {
  const store = memoryStore(Date.now);
  let isAborted = false;
  const { scheduler } = schedulerOf(store, {
    wait: ({ signal }: { signal: AbortSignal }) =>
      new Promise<void>((done) => {
        signal.addEventListener("abort", () => {
          isAborted = true;
          done();
        });
      }),
  });
  await scheduler.start();
  await scheduler.enqueue({ work: "wait", id: "one" });
  await waitUntil(async () => (await scheduler.job("one"))?.status === "running");
  await createScheduler({ store }).cancel("one");
  await sleep(50);
  expect(isAborted).toBe(true);
});

it("the slot reserved for a failed insert is freed at once", async () => {
  const { store, broken, seen } = sharedStore();
  const done: string[] = [];
  const { scheduler } = schedulerOf(seen, { a: ({ runId }) => done.push(runId) });
  await scheduler.start({ concurrency: 1 });
  await sleep(50);
  broken.add("insertJobs");
  const refused = scheduler.enqueue({ work: "a", id: "refused" });
  await createScheduler({ store }).enqueue({ work: "a", id: "other" });
  await expect(refused).rejects.toThrow("unreachable");
  await sleep(100);
  expect(done).toEqual(["other"]);
});

it("a stop releases the SQLite file, even with a call in progress", async () => {
  const file = newFile();
  const first = schedulerOf(sqliteStore(file), { a: () => undefined }).scheduler;
  const enqueued = first.enqueue({ work: "a" }).catch(() => undefined);
  await first.stop();
  await enqueued;
  expect(await schedulerOf(sqliteStore(file), {}).scheduler.schedules()).toEqual([]);
});

it("a scheduler whose store opens only after it was stopped does not start", async () => {
  const store = memoryStore(Date.now);
  await createScheduler({ store }).enqueue({ work: "a", id: "one" });
  const late: InternalStore = intercept(store, { open: () => sleep(5_500).then(() => undefined) });
  const done: string[] = [];
  const work = { a: ({ runId }: { runId: string }) => done.push(runId) };
  const { scheduler } = schedulerOf(late, work, { graceSeconds: 0 });
  const started = scheduler.start();
  await sleep(50);
  await scheduler.stop();
  await started;
  await sleep(100);
  expect(done).toEqual([]);
});
