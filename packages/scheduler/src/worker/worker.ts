import { setTimeout as sleep } from "node:timers/promises";
import type { Instant } from "@mesh/input";
import { sendEvents } from "../jobs/transitions.ts";
import { startFlushing } from "../monitor/recorder.ts";
import { batched } from "../runtime/batcher.ts";
import type { Runtime } from "../runtime/context.ts";
import { startLoop } from "../runtime/loop.ts";
import { waitAtMost } from "../runtime/timers.ts";
import { type JobKey, type JobRecord, keyText } from "../stores/records.ts";
import type { ClaimRequest, InsertOptions } from "../stores/store.ts";
import { abortAll, afterSuccess, allStored } from "./active-jobs.ts";
import {
  abortExpired,
  currentLeaseMs,
  followsOutage,
  reclaimer,
  renewLeases,
  watchingForOutage,
} from "./leases.ts";
import { isShort, MAX_PREFETCH, newPace } from "./pace.ts";
import { createPrefetch, type Prefetch } from "./prefetch.ts";
import { presenceOf } from "./presence.ts";
import { claimAndStart } from "./slots.ts";
import { stallWatcher } from "./stalls.ts";
import type { WorkerOptions, WorkerState } from "./state.ts";
import { successWriter } from "./successes.ts";

/** Runs Jobs in this process. */
export interface Worker {
  /** Stores new Jobs; those with a free slot start at once. */
  insert(jobs: readonly JobRecord[], options: InsertOptions): Promise<readonly JobKey[]>;
  /** Changes the number of slots. Running attempts finish. */
  resize(concurrency: number): void;
  /** Polls for due Jobs now. */
  wake(): void;
  /** Renews the leases now, which also finds cancelled Jobs. */
  renewSoon(): void;
  /** Resolves when `workers()` lists this one, or the first attempt to store that has failed. */
  readonly listed: Promise<unknown>;
  /** Resolves when nothing runs here and no Job may start. Rejects if a claim fails. */
  idle(): Promise<void>;
  countStarted(): number;
  isStopped(): boolean;
  /**
   * Claims nothing more, lets handlers run for `drainMs`, then aborts them. Of several calls, the
   * one whose time is up first decides.
   */
  stop(drainMs: number): Promise<void>;
}

export function startWorker(runtime: Runtime, options: WorkerOptions): Worker {
  const worker: WorkerState = {
    ...options,
    runtime,
    works: [...options.handlers.keys()],
    running: new Set(),
    send: batched((sendings) => sendEvents(runtime, sendings)),
    succeed: successWriter(runtime, (attempt, isStored) => afterSuccess(worker, attempt, isStored)),
    wake: () => loop.wake(),
    onFreeSlot() {
      prefetch.fillSlots();
      if (worker.isBehind) loop.wake();
    },
    idleListeners: [],
    controlled: new Set(),
    countStarted: 0,
    pace: newPace(),
    outageAt: -Infinity,
    notifiedAt: -Infinity,
    renewSoon: () => renewals.wake(),
    busy: 0,
    isBehind: true,
    isStopped: false,
    progressAt: performance.now(),
    tickAt: performance.now(),
    extension: { ms: 0, until: 0 },
  };
  const prefetch = createPrefetch(worker);
  const claim = claimer(worker, prefetch);
  const observers: ((pass: Promise<Instant | undefined>) => void)[] = [];
  let isListed = false;
  const loop = startLoop(runtime, async () => {
    // `start()` waits for the listing, and no handler may run before it has resolved.
    if (!isListed) return undefined;
    const pass = watchingForOutage(worker, claim);
    for (const observe of observers.splice(0)) observe(pass);
    return pass;
  });
  const presence = presenceOf(runtime.store, worker);
  const listed = presence
    .beat()
    .catch(() => undefined)
    .then(() => {
      isListed = true;
      loop.wake();
    });
  const beats = startLoop(runtime, () => listed.then(presence.beat));
  const rollups = startFlushing(runtime);
  const reclaims = startLoop(runtime, reclaimer(worker));
  const stalls = startLoop(runtime, stallWatcher(worker));
  const renewals = startLoop(runtime, () => renewLeases(worker));
  const heartbeat = setInterval(renewals.wake, options.leaseMs / 3);
  // The store may be so slow that no renewal fails before the lease ends.
  const watch = setInterval(() => abortExpired(worker), options.leaseMs / 20);
  const shutDown = async (): Promise<void> => {
    await abortAll(worker).finally(() => {
      clearInterval(heartbeat);
      clearInterval(watch);
    });
    await Promise.all([renewals.stop(), beats.stop().then(presence.leave), rollups.stop()]);
  };
  let stopped: Promise<void> | undefined;
  let markAborted = (): void => undefined;
  const aborted = new Promise<void>((resolve) => {
    markAborted = resolve;
  });
  return {
    insert: (jobs, how) => insert(worker, jobs, how),
    resize(concurrency) {
      worker.concurrency = concurrency;
      worker.wake();
      beats.wake();
    },
    listed,
    async idle() {
      await reclaimer(worker)();
      while (!worker.isStopped) {
        await allStored(worker);
        const before = worker.countStarted;
        loop.wake();
        await Promise.race([new Promise((resolve) => observers.push(resolve)), aborted]);
        if (worker.isStopped) return;
        if (worker.countStarted > before || prefetch.size() > 0 || worker.busy > 0) continue;
        const { store } = runtime;
        if (((await store.nextDueAt(worker.works, "waiting")) ?? Infinity) > store.now()) return;
        await sleep(SOON_MS);
      }
    },
    isStopped: () => worker.isStopped,
    countStarted: () => worker.countStarted,
    wake() {
      worker.notifiedAt = performance.now();
      worker.wake();
    },
    renewSoon: renewals.wake,
    async stop(drainMs) {
      worker.isStopped = true;
      const idle = Promise.all([
        prefetch.stop(),
        loop.stop().then(prefetch.stop),
        reclaims.stop(),
        stalls.stop(),
      ]);
      if (drainMs > 0) await waitAtMost(Promise.race([allStored(worker), aborted]), drainMs);
      markAborted();
      stopped ??= shutDown();
      await Promise.all([stopped, idle]);
    },
  };
}

/** When to poll again after a claim that left slots free. */
const SOON_MS = 10;
/** When to poll again for a Job that is due, but locked. */
const LOCKED_MS = 50;
/** One more poll after a notification finds the Jobs of a producer that exited before its next. */
const FOLLOW_UP_MS = 500;
/** Claims pause while this many results wait to be stored. */
const MAX_UNSTORED = 2 * MAX_PREFETCH;

/** A pass that fills the free slots. It returns when to run again, unless a free slot wakes it. */
function claimer(worker: WorkerState, prefetch: Prefetch): () => Promise<Instant | undefined> {
  const { runtime, works, pace } = worker;
  const { store } = runtime;
  let hasBacklog = false;
  const request = (limit: number): ClaimRequest => ({
    works,
    worker: worker.id,
    limit,
    leaseMs: currentLeaseMs(worker),
    keepsReservations: followsOutage(worker),
    countRunning: (work) =>
      [...worker.running].filter(({ record, ending }) => record.work === work && !ending).length,
    onControlled: (work) => worker.controlled.add(work),
  });
  return async () => {
    if (works.length === 0 || worker.isStopped) return undefined;
    worker.isBehind = true;
    if (worker.running.size - worker.busy >= MAX_UNSTORED) return undefined;
    const target = hasBacklog ? prefetch.target() : 0;
    if (target > 0 && store.reserveJobs && prefetch.size() <= target / 2) {
      const limit = Math.max(0, worker.concurrency - worker.busy) + target - prefetch.size();
      const reserved = await store.reserveJobs(request(limit), (work) => isShort(pace, work));
      hasBacklog = reserved.length === limit;
      prefetch.add(reserved);
      if (hasBacklog) return store.now();
    }
    const limit = worker.concurrency - worker.busy;
    if (limit <= 0 || prefetch.size() > 0 || worker.isStopped) return undefined;
    const count = await claimAndStart(worker, limit, async () => {
      const claimed = await store.claimJobs(request(limit));
      hasBacklog = claimed.length === limit;
      worker.isBehind = hasBacklog;
      return claimed;
    });
    if (worker.isBehind) return worker.busy < worker.concurrency ? store.now() : undefined;
    if (count > 0) return store.now() + SOON_MS;
    const dueAt = (await store.nextDueAt(works, "waiting")) ?? Infinity;
    const pollAt =
      performance.now() < worker.notifiedAt + FOLLOW_UP_MS ? store.now() + FOLLOW_UP_MS : Infinity;
    return Math.max(Math.min(dueAt, pollAt), store.now() + LOCKED_MS);
  };
}

/** While no older Job waits, the insert itself claims as many Jobs as there are free slots. */
async function insert(
  worker: WorkerState,
  jobs: readonly JobRecord[],
  options: InsertOptions,
): Promise<readonly JobKey[]> {
  const { runtime, handlers, id, concurrency } = worker;
  const { store } = runtime;
  const free = worker.isBehind || worker.isStopped ? 0 : concurrency - worker.busy;
  const claimedAt = store.now();
  const dueAt = claimedAt + currentLeaseMs(worker);
  const own: JobRecord[] = [];
  const records = jobs.map((job) => {
    const canStart = own.length < free && handlers.has(job.work) && (job.dueAt ?? 0) <= claimedAt;
    if (!canStart || job.flow !== undefined || worker.controlled.has(job.work)) return job;
    const claimed = { ...job, status: "running", worker: id, claimedAt, dueAt };
    own.push(claimed);
    return claimed;
  });
  if (own.length === 0) return store.insertJobs(records, undefined, options);
  let added: readonly JobKey[] = [];
  try {
    await claimAndStart(worker, own.length, async () => {
      added = await store.insertJobs(records);
      if (added.length === records.length) return own;
      const isNew = new Set(added.map(keyText));
      return own.filter((record) => isNew.has(keyText(record)));
    });
  } finally {
    if (added.length < records.length) worker.onFreeSlot();
  }
  if (added.length === records.length) return added;
  // The store also leaves out a leased Job whose handler has limits or pauses.
  const isStored = new Set(added.map(keyText));
  const refused = jobs.filter((job, i) => job !== records[i] && !isStored.has(keyText(job)));
  return refused.length === 0 ? added : added.concat(await store.insertJobs(refused));
}
