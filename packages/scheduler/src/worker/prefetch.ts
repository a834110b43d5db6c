import { setImmediate } from "node:timers/promises";
import type { WorkSpec } from "../jobs/record.ts";
import type { JobRecord, JobWrite } from "../stores/records.ts";
import { keyText } from "../stores/records.ts";
import type { ReservedJob } from "../stores/store.ts";
import { startAttempt } from "./active-jobs.ts";
import { prefetchCount } from "./pace.ts";
import { claimAndStart } from "./slots.ts";
import type { StartingJob, WorkerState } from "./state.ts";

// On a backlog of short Jobs a worker reserves some ahead of its free slots. A reserved Job stays
// pending in the store, so one that never starts is charged nothing, even after a crash. Most run
// and finish under their reservation, with one write for the whole attempt.

/** A prefetched Job starts within this time, or is released for other workers. */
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
  const { store } = worker.runtime;
  const batches: Batch[] = [];
  const writes = new Set<Promise<unknown>>();
  let size = 0;
  let sliceEndsAt: number | undefined;
  let timer: ReturnType<typeof setTimeout> | undefined;

  const warn = (error: Error): void => {
    const message = `prefetched Jobs wait for their lease to end, because ${error.message}`;
    worker.runtime.emit({
      type: "store.warning",
      at: store.now(),
      code: "prefetchFailed",
      message,
    });
  };
  const track = (write: Promise<unknown>): void => {
    const settled = write.catch(warn).finally(() => writes.delete(settled));
    writes.add(settled);
  };
  const releaseAll = (): void => {
    const left = batches.splice(0).flatMap(({ jobs, next }) => jobs.slice(next));
    size = 0;
    worker.pace.streak = 0;
    if (left.length > 0) track(store.saveJobs(left.map(releaseOf)));
  };
  const watch = (): void => {
    const now = performance.now();
    if (now > (batches[0]?.startBy ?? Infinity)) releaseAll();
    const unrecorded = [...worker.running].find((one) => !one.isRecorded && !one.ending);
    if (unrecorded && now - unrecorded.startedAt >= RECORD_MS) worker.renewSoon();
    timer = size > 0 || unrecorded ? setTimeout(watch, RECORD_MS).unref() : undefined;
  };
  const startSlice = (now: number): number => {
    void setImmediate().then(() => {
      sliceEndsAt = undefined;
      worker.onFreeSlot();
    });
    return now + SLICE_MS;
  };
  const fillSlots = (): void => {
    let toRecord: JobRecord[] | undefined;
    while (size > 0 && worker.busy + (toRecord?.length ?? 0) < worker.concurrency) {
      const batch = batches[0] as Batch;
      const now = performance.now();
      sliceEndsAt ??= startSlice(now);
      if (worker.isStopped || now > batch.startBy) releaseAll();
      if (size === 0 || now > sliceEndsAt) break;
      const reserved = batch.jobs[batch.next++] as ReservedJob;
      size -= 1;
      if (batch.next === batch.jobs.length) batches.shift();
      const job = unrecordedStart(worker, reserved);
      if (job !== undefined) startAttempt(worker, job, { since: now, isRecorded: false });
      else if (toRecord === undefined) toRecord = [reserved.record];
      else toRecord.push(reserved.record);
    }
    if (toRecord !== undefined) track(recordAndStart(worker, toRecord).finally(worker.onFreeSlot));
  };
  return {
    size: () => size,
    target: () => prefetchCount(worker.pace, worker.concurrency - countLongRunning(worker)),
    add(jobs) {
      if (jobs[0] === undefined) return;
      // After a slow response, too little of the reservation may be left to start under it.
      const spareMs = (jobs[0].record.reservedUntil ?? 0) - store.now() - (worker.leaseMs * 2) / 3;
      batches.push({ jobs, startBy: performance.now() + Math.min(HOLD_MS, spareMs), next: 0 });
      size += jobs.length;
      timer ??= setTimeout(watch, RECORD_MS).unref();
      fillSlots();
    },
    fillSlots,
    async stop() {
      clearTimeout(timer);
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

function recordAndStart(worker: WorkerState, reserved: readonly JobRecord[]): Promise<unknown> {
  return claimAndStart(worker, reserved.length, async () => {
    const writes = reserved.map((before) => ({
      before,
      next: claimedRecord(worker, before, before.version + 1),
    }));
    const written = new Set((await worker.runtime.store.saveJobs(writes)).map(keyText));
    return writes.flatMap(({ next }) => (written.has(keyText(next)) ? [next] : []));
  });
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
function countLongRunning({ running }: WorkerState): number {
  const before = performance.now() - RECORD_MS;
  let count = 0;
  for (const { startedAt, ending } of running) {
    if (startedAt > before) break;
    if (ending === undefined) count += 1;
  }
  return count;
}
