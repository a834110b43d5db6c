import type { Instant } from "@mesh/input";
import type { WorkSpec } from "../jobs/record.ts";
import type { Cancel } from "../runtime/clock.ts";
import type { ReservedJob } from "../stores/exchange.ts";
import type { JobRecord, JobWrite } from "../stores/records.ts";
import { startAttempt } from "./active-jobs.ts";
import { horizonMs, prefetchCount } from "./pace.ts";
import type { Queue } from "./queues.ts";
import { checkStart, startLeased } from "./start.ts";
import type { StartingJob, WorkerState } from "./state.ts";

// On a backlog of short Jobs a worker reserves some ahead of its free slots. A reserved Job stays
// pending in the store, so one that never starts is charged nothing, even after a crash. Most run
// and finish under their reservation, with one write for the whole attempt.

/** A prefetched Job that waits this much longer than expected is released for other workers. */
const HOLD_MS = 100;
/** An attempt that runs this long is recorded as running. */
const RECORD_MS = 50;
/** Handlers that never wait for I/O yield to the event loop this often. */
const SLICE_MS = 4;

interface Batch {
  readonly jobs: readonly ReservedJob[];
  /** On the monotonic clock. */
  readonly startBy: number;
  next: number;
}

/** The Jobs that a worker has reserved and not yet started. */
export interface Prefetch {
  size(): number;
  /** How many Jobs the worker should hold now. */
  target(): number;
  add(jobs: readonly ReservedJob[]): void;
  /** Starts Jobs in the free slots. */
  fillSlots(): void;
  /** Releases all Jobs, and resolves when every write is stored or has failed. */
  stop(): Promise<void>;
}

export function createPrefetch(worker: WorkerState): Prefetch {
  const { runtime, clock, pace } = worker;
  const { store } = runtime;
  const batches: Batch[] = [];
  const writes = new Set<Promise<unknown>>();
  let size = 0;
  let sliceEndsAt: number | undefined;
  let cancelWatch: Cancel | undefined;

  const count = ({ record }: ReservedJob, change: number): void => {
    (worker.queues.all.get(record.work) as Queue).reserved += change;
    size += change;
  };
  const warn = (error: Error): void => {
    const message = `prefetched Jobs wait for their lease to end, because ${error.message}`;
    runtime.emit({ type: "store.warning", at: store.now(), code: "prefetchFailed", message });
  };
  const track = (write: Promise<unknown>): void => {
    const settled = write.catch(warn).finally(() => writes.delete(settled));
    writes.add(settled);
  };
  const releaseAll = (): void => {
    const left = batches.splice(0).flatMap(({ jobs, next }) => jobs.slice(next));
    for (const job of left) count(job, -1);
    pace.streak = 0;
    if (left.length === 0) return;
    const rewind = (): void => {
      for (const { record } of left) worker.wakeQueue(record.work, true);
    };
    track(store.saveJobs(left.map(releaseOf)).then(rewind));
  };
  const watch = (): void => {
    const now = clock.elapsed();
    if (now > (batches[0]?.startBy ?? Infinity)) releaseAll();
    const unrecorded = [...worker.running].find((one) => !one.isRecorded && !one.ending);
    if (unrecorded && now - unrecorded.startedAt >= RECORD_MS) worker.renewSoon();
    cancelWatch = size > 0 || unrecorded ? clock.after(RECORD_MS, watch) : undefined;
  };
  const startSlice = (now: number): number => {
    void clock.yield().then(() => {
      sliceEndsAt = undefined;
      worker.onFreeSlot();
    });
    return now + SLICE_MS;
  };
  const fillSlots = (): void => {
    const toRecord: JobRecord[] = [];
    while (size > 0 && worker.busy + worker.withheld + toRecord.length < worker.concurrency) {
      const batch = batches[0] as Batch;
      const now = clock.elapsed();
      sliceEndsAt ??= startSlice(now);
      if (worker.isStopped || !worker.prefetches || now > batch.startBy) releaseAll();
      if (size === 0 || now > sliceEndsAt) break;
      const reserved = batch.jobs[batch.next] as ReservedJob;
      const job = unrecordedStart(worker, reserved);
      // After a slow response, too little of the reservation may be left to start under it.
      if (job && checkStart(job, worker.leaseMs, job.record.claimedAt as Instant) !== "start") {
        releaseAll();
        break;
      }
      count(reserved, -1);
      if (++batch.next === batch.jobs.length) batches.shift();
      if (job === undefined) toRecord.push(reserved.record);
      else startAttempt(worker, job, { since: now, isRecorded: false });
    }
    if (toRecord.length > 0) track(recordAndStart(worker, toRecord).finally(worker.onFreeSlot));
  };
  return {
    size: () => size,
    target: () =>
      worker.prefetches && store.reserveJobs
        ? prefetchCount(pace, worker.concurrency - countLongRunning(worker))
        : 0,
    add(jobs) {
      if (jobs.length === 0) return;
      const startBy = clock.elapsed() + horizonMs(pace) + pace.meanMs + HOLD_MS;
      batches.push({ jobs, startBy, next: 0 });
      for (const job of jobs) count(job, 1);
      if (worker.isStopped) releaseAll();
      else cancelWatch ??= clock.after(RECORD_MS, watch);
    },
    fillSlots,
    async stop() {
      cancelWatch?.();
      worker.renewSoon();
      releaseAll();
      await Promise.all(writes);
    },
  };
}

/**
 * The Job as if it were claimed, or undefined if its start must be stored first: where a lost
 * attempt has to be counted, or a schedule or a deadline depends on whether it runs.
 */
function unrecordedStart(
  worker: WorkerState,
  { record: reserved, wasAbandoned }: ReservedJob,
): StartingJob | undefined {
  const { history, scheduleUid, wakeAt } = reserved;
  if (wasAbandoned || (history ?? scheduleUid ?? wakeAt) !== undefined) return undefined;
  const record = claimedRecord(worker, reserved, reserved.version);
  try {
    const spec = JSON.parse(record.spec) as WorkSpec;
    return spec.countsLost || spec.failurePolicy ? undefined : { record, spec };
  } catch {
    // The recorded start reports why it cannot be read.
    return undefined;
  }
}

/** Keeps a slot for each Job while an exchange stores its start. */
async function recordAndStart(worker: WorkerState, reserved: readonly JobRecord[]): Promise<void> {
  // Storing the start of a prefetched Job is part of its pace; an ordinary claim is not.
  const since = worker.clock.elapsed();
  let kept = reserved.length;
  worker.busy += kept;
  const freeSlots = (): void => {
    worker.busy -= kept;
    kept = 0;
  };
  const record = (before: JobRecord): Promise<readonly JobRecord[]> =>
    new Promise((resolve) => {
      const next = claimedRecord(worker, before, before.version + 1);
      const settle = (isStored: boolean): void => resolve(isStored ? [next] : []);
      worker.write({ write: { before, next }, endsAttempt: false, settle });
    });
  const leased = await Promise.all(reserved.map(record));
  await startLeased(worker, leased.flat(), freeSlots, since).finally(freeSlots);
}

/** The first lease ends with the reservation. */
function claimedRecord(
  { id, runtime }: WorkerState,
  reserved: JobRecord,
  version: number,
): JobRecord {
  const claimedAt = runtime.store.now();
  return {
    ...reserved,
    version,
    status: "running",
    worker: id,
    claimedAt,
    dueAt: reserved.reservedUntil,
  };
}

/** The Job keeps its place in the queue. */
function releaseOf({ record }: ReservedJob): JobWrite {
  return { before: record, next: { ...record, version: record.version + 1 } };
}

/** Attempts are in the order of their start, so this reads only the old ones. */
function countLongRunning({ running, clock, pace }: WorkerState): number {
  const before = clock.elapsed() - RECORD_MS - pace.meanMs;
  let count = 0;
  for (const { startedAt, ending } of running) {
    if (startedAt > before) break;
    if (ending === undefined) count += 1;
  }
  return count;
}
