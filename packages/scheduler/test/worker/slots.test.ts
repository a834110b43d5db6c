import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type Handlers, type SchedulerOptions } from "../../src/index.ts";
import { interceptAll } from "../support/intercept.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

import { waitUntil } from "../support/time.ts";
import { blockEventLoop, useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

async function started<W extends Handlers>(
  work: W,
  { concurrency, ...options }: Partial<SchedulerOptions<W>> & { concurrency?: number } = {},
) {
  const scheduler = createScheduler({ store: memoryStore(Date.now), work, ...options });
  onTestFinished(() => scheduler.stop());
  await scheduler.start({ concurrency });
  // The first claim is over, so that only a notification starts what is enqueued next.
  await sleep(50);
  return scheduler;
}

/** A store whose calls are counted, and whose inserts are slow. */
function slowStore(insertMs = 0) {
  const calls: string[] = [];
  const store = interceptAll(memoryStore(Date.now), (name, proceed) => {
    // These return at once, without a statement.
    if (!/^(now|clock\.isStale|requests\.wereSeen)$/.test(name)) calls.push(name);
    return name === "insertJobs" ? sleep(insertMs).then(proceed) : proceed();
  });
  return { calls, store };
}

it("an idle scheduler makes no store calls between polls", async () => {
  const { calls, store } = slowStore();
  const done: string[] = [];
  const scheduler = await started({ a: ({ runId }) => done.push(runId) }, { store });
  await scheduler.enqueue({ work: "a" });
  await scheduler.enqueue({ work: "a", startAt: Date.now() + 3_600_000 });
  await waitUntil(() => done.length === 1);
  // The passes that follow the start and the end of the Job are over by then.
  await sleep(1_500);
  expect(calls).toEqual(expect.arrayContaining(["exchange", "flow.saveWorker"]));
  calls.length = 0;
  await sleep(2_000);
  expect(calls).toEqual([]);
});

it("a delayed Job takes no slot from a due one", async () => {
  const done: string[] = [];
  const scheduler = await started({ a: ({ runId }) => done.push(runId) }, { concurrency: 1 });
  await scheduler.enqueue({ work: "a", id: "later", startAt: Date.now() + 3_600_000 });
  for (const id of ["one", "two"]) await scheduler.enqueue({ work: "a", id });
  await waitUntil(() => done.length === 2);
});

it("no handler starts once the scheduler has stopped, whatever the store was doing", async () => {
  const { store } = slowStore(100);
  const done: string[] = [];
  const scheduler = await started({ a: ({ runId }) => done.push(runId) }, { store });
  const enqueued = scheduler.enqueue({ work: "a", id: "one" });
  await sleep(50);
  await scheduler.stop();
  await enqueued;
  await sleep(50);
  expect(done).toEqual([]);
  expect(await store.loadJobs([{ namespace: "default", id: "one" }])).toMatchObject([
    { status: "pending", worker: undefined },
  ]);
});

it("a handler that outlives its scheduler no longer decides its Job", async () => {
  const store = memoryStore(Date.now);
  const ends: ((result: string) => void)[] = [];
  const slow = () => new Promise<string>((resolve) => ends.push(resolve));
  const first = await started({ slow }, { store, graceSeconds: 0.05 });
  await first.enqueue({ work: "slow", id: "one" });
  await waitUntil(() => ends.length === 1);
  await first.stop();
  const second = await started({ slow }, { store });
  await waitUntil(() => ends.length === 2);
  ends[0]?.("first");
  await sleep(50);
  expect(await second.job("one")).toMatchObject({ status: "running" });
  ends[1]?.("second");
  await waitUntil(async () => (await second.job("one"))?.status === "succeeded");
});

it("a handler that blocks its process for longer than the lease does not fail its Job", async () => {
  let calls = 0;
  const block = async ({ signal }: { signal: AbortSignal }) => {
    calls += 1;
    if (calls > 1) return;
    blockEventLoop(400);
    await sleep(100);
    signal.throwIfAborted();
  };
  const scheduler = await started({ block }, { leaseSeconds: 0.2 });
  await scheduler.enqueue({ work: "block", id: "one", backoffLimit: 0 });
  await waitUntil(async () => (await scheduler.job("one"))?.endedAt);
  expect(await scheduler.job("one")).toMatchObject({ status: "succeeded" });
});

it("after a clock that was ahead, Jobs start at once, unless they have a startAt", async () => {
  const start = Date.now();
  let ahead = 3_600_000;
  const now = () => Date.now() + ahead;
  for (const store of [memoryStore(now), sqliteStore(":memory:", { now })]) {
    ahead = 3_600_000;
    const done: string[] = [];
    const scheduler = createScheduler({ store, work: { a: ({ runId }) => done.push(runId) } });
    onTestFinished(() => scheduler.stop());
    await scheduler.enqueue({ work: "a", id: "now" });
    await scheduler.enqueue({ work: "a", id: "later", startAt: start + 2 * 3_600_000 });
    ahead = 0;
    await scheduler.start();
    await waitUntil(() => done.length > 0);
    await sleep(50);
    expect(done).toEqual(["now"]);
  }
});
