import { readJobs } from "../jobs/maintenance.ts";
import { readJob } from "../jobs/record.ts";
import { sendEvents } from "../jobs/transitions.ts";
import { gather } from "../runtime/batcher.ts";
import type { Runtime } from "../runtime/context.ts";
import { startLoop } from "../runtime/loop.ts";
import { waitAtMost } from "../runtime/timers.ts";
import type { JobKey, JobRecord } from "../stores/records.ts";
import { keyText } from "../stores/records.ts";
import { abortAll, allStored, begin } from "./active-jobs.ts";
import { deferSuspects } from "./crash-isolation.ts";
import { abortExpired, currentLeaseMs, reclaimer, renewLeases } from "./leases.ts";
import { giveBack, givenBack } from "./report.ts";
import type { ClaimedJob, WorkerOptions, WorkerState } from "./state.ts";

/** Runs Jobs in this process. */
export interface Worker {
  /** Stores new Jobs; those that there is room for are claimed by that, and begin at once. */
  insert(jobs: readonly JobRecord[]): Promise<readonly JobKey[]>;
  /** Changes the number of slots. Running attempts finish. */
  resize(concurrency: number): void;
  /** Looks for due Jobs now. */
  look(): void;
  /** Asks about the Jobs that run here: some may have been cancelled. */
  check(): void;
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
    id: runtime.newId(),
    works: [...options.handlers.keys()],
    running: new Set(),
    send: gather((sendings) => sendEvents(runtime, sendings)),
    look: () => loop.look(),
    renewSoon: () => renewals.look(),
    busy: 0,
    isBehind: true,
    isStopped: false,
    progressAt: performance.now(),
    tickAt: performance.now(),
    extension: { ms: 0, until: 0 },
  };
  const loop = startLoop(runtime, () => claim(worker));
  const reclaims = startLoop(runtime, reclaimer(worker));
  const stalls = startLoop(runtime, stallWatcher(worker));
  const renewals = startLoop(runtime, () => renewLeases(worker));
  const heartbeat = setInterval(renewals.look, options.leaseMs / 3);
  // The store may be so slow that no renewal fails before the lease ends.
  const watch = setInterval(() => abortExpired(worker), options.leaseMs / 20);
  const shutDown = async (): Promise<void> => {
    await abortAll(worker).finally(() => {
      clearInterval(heartbeat);
      clearInterval(watch);
    });
    await renewals.stop();
  };
  let stopped: Promise<void> | undefined;
  let markAborted = (): void => undefined;
  const aborted = new Promise<void>((resolve) => {
    markAborted = resolve;
  });
  return {
    insert: (jobs) => insert(worker, jobs),
    resize(concurrency) {
      worker.concurrency = concurrency;
      worker.look();
    },
    look: worker.look,
    check: renewals.look,
    async stop(drainMs) {
      worker.isStopped = true;
      const idle = Promise.all([loop.stop(), reclaims.stop(), stalls.stop()]);
      if (drainMs > 0) await waitAtMost(Promise.race([allStored(worker), aborted]), drainMs);
      markAborted();
      stopped ??= shutDown();
      await Promise.all([stopped, idle]);
    },
  };
}

/** When to look again after a claim that found less than there was room for. */
const SOON_MS = 10;
/** When to look again for a Job that is due, but locked by somebody. */
const LOCKED_MS = 50;
/** How long the store may take while places are kept for what it answers. */
const LATE_MS = 1_000;

/** Claims as many Jobs as there is room for. Answers when the next is due. */
async function claim(worker: WorkerState): Promise<number | undefined> {
  const { runtime, works, concurrency } = worker;
  const { store } = runtime;
  if (works.length === 0 || worker.isStopped) return undefined;
  const limit = concurrency - worker.busy;
  // Without room, the next end of a handler looks again.
  worker.isBehind = true;
  if (limit <= 0) return undefined;
  const claimedAt = store.now();
  const give = take(worker, limit);
  const request = { works, worker: worker.id, limit, leaseMs: currentLeaseMs(worker) };
  const claimed = await store.claimJobs(request).finally(give);
  worker.isBehind = claimed.length === limit;
  const readable = await readJobs(runtime, claimed, givenBack);
  await beginAll(worker, await deferSuspects(worker, readable), claimedAt);
  if (worker.isBehind) return worker.busy < concurrency ? store.now() : undefined;
  if (claimed.length > 0) return store.now() + SOON_MS;
  const dueAt = await store.nextDueAt(works, "waiting");
  return dueAt === undefined ? undefined : Math.max(dueAt, store.now() + LOCKED_MS);
}

/**
 * Takes places for Jobs that are still to come from the store, and answers how to give them back.
 * A store that takes long, as behind somebody's lock, keeps no place.
 */
function take(worker: WorkerState, places: number): () => void {
  let taken = places;
  worker.busy += places;
  const give = (): void => {
    clearTimeout(late);
    worker.busy -= taken;
    taken = 0;
  };
  const late = setTimeout(() => {
    give();
    worker.look();
  }, LATE_MS);
  return give;
}

async function insert(worker: WorkerState, jobs: readonly JobRecord[]): Promise<readonly JobKey[]> {
  const { runtime, handlers, id, concurrency } = worker;
  const { store } = runtime;
  const room = worker.isBehind || worker.isStopped ? 0 : concurrency - worker.busy;
  const claimedAt = store.now();
  const dueAt = claimedAt + currentLeaseMs(worker);
  const mine: JobRecord[] = [];
  const records = jobs.map((job) => {
    const canBegin = mine.length < room && handlers.has(job.work) && (job.dueAt ?? 0) <= claimedAt;
    if (!canBegin) return job;
    const claimed = { ...job, status: "running", worker: id, claimedAt, dueAt };
    mine.push(claimed);
    return claimed;
  });
  const give = take(worker, mine.length);
  let added: readonly JobKey[] = [];
  try {
    added = await store.insertJobs(records);
  } finally {
    give();
    // Places are free again where Jobs were there already, or were refused.
    if (added.length < records.length && worker.isBehind) worker.look();
  }
  const isNew = new Set(added.map(keyText));
  const begun = mine.filter((record) => isNew.has(keyText(record)));
  const ones = begun.map((record) => ({ record, state: readJob(record) }));
  await beginAll(worker, ones, claimedAt);
  return added;
}

/** Begins claimed Jobs; gives back those without a place, and all when the claim is long ago. */
async function beginAll(
  worker: WorkerState,
  ones: readonly ClaimedJob[],
  claimedAt: number,
): Promise<void> {
  const { runtime, concurrency, leaseMs } = worker;
  const canBegin = (): boolean =>
    !worker.isStopped &&
    worker.busy < concurrency &&
    runtime.store.now() - claimedAt <= leaseMs / 3;
  // Each handler can keep the process busy for a while before the next one begins.
  let begun = 0;
  for (const one of ones) {
    if (!canBegin()) break;
    begin(worker, one);
    begun += 1;
  }
  if (begun === ones.length) return;
  worker.isBehind = true;
  await giveBack(worker, ones.slice(begun));
}

/** After how many leases without a free slot a worker counts as stalled. */
const STALL_LEASES = 10;

/** A pass that reports once when handlers hold every slot for long while Jobs are waiting. */
function stallWatcher(worker: WorkerState): () => Promise<number> {
  const { runtime, works, leaseMs } = worker;
  const { store, emit } = runtime;
  let reportedFor: number | undefined;
  return async () => {
    const { progressAt, busy, running, concurrency } = worker;
    const at = store.now();
    const stalledMs = performance.now() - progressAt;
    const isFull = Math.min(busy, running.size) >= concurrency;
    if (!isFull || stalledMs < STALL_LEASES * leaseMs || reportedFor === progressAt) {
      return at + leaseMs;
    }
    const ids = Array.from(running, ({ record }) => `${record.id} (${record.work})`).slice(0, 5);
    if (((await store.nextDueAt(works, "waiting")) ?? Infinity) <= at) {
      reportedFor = progressAt;
      const message =
        `Jobs are waiting, and every slot has been busy for ${Math.round(stalledMs / 1000)} s: ` +
        `${ids.join(", ")}\nhelp: set attemptDeadlineSeconds on Jobs that can hang, or raise ` +
        `concurrency (${concurrency})`;
      emit({ type: "worker.stalled", at, message });
    }
    return at + leaseMs;
  };
}
