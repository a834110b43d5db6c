import type { Instant } from "@mesh/input";
import { deadlineOf } from "@mesh/jobs";
import { decideStart } from "@mesh/jobs/internal";
import type { Execution } from "../handlers/execution/execution.ts";
import { awaitsDefaults } from "../jobs/late-defaults.ts";
import { isChild, notesOf, readJob } from "../model/job-state.ts";
import { byKeyText, type JobRecord, type JobWrite, keyText } from "../model/records.ts";
import { parseSpec } from "../model/spec.ts";
import { withNotes } from "../model/writes.ts";
import type { ReservedJob } from "../stores/exchange.ts";
import type { WriteStore } from "../stores/store.ts";
import { countHeld, type WorkerState } from "./state.ts";

// Decides whether a reserved or claimed Job may start, and builds the records to start or release
// it.

/** The most results that may wait to be stored, and so the most finished Jobs a crash repeats. */
const MAX_UNSTORED = 1_000;

/** Whether so many results wait to be stored that no more Jobs start. */
export const hasTooManyUnstored = (worker: WorkerState): boolean =>
  countHeld(worker) - worker.busy >= MAX_UNSTORED;

/**
 * Decides whether a claimed or prefetched Job starts, fails at its deadline, or is released because
 * too little of its lease is left.
 */
export function checkStart(
  { record, spec }: Pick<Execution, "record" | "spec">,
  leaseMs: number,
  now: Instant,
): ReturnType<typeof decideStart> {
  const deadlineAt = spec.activeDeadlineSeconds && deadlineOf(readJob(record).job);
  return decideStart({ deadlineAt, heldUntil: record.leaseExpiresAt as Instant, leaseMs, now });
}

/**
 * Returns a reserved Job in the form in which it can start without a write. Returns undefined if
 * the start must be stored first: a lost attempt would have to be counted, a schedule or a deadline
 * depends on the start, or the Job still lacks its handler's defaults.
 */
export function unrecordedStart(
  worker: WorkerState,
  { record: reserved, wasAbandoned }: ReservedJob,
): Pick<Execution, "record" | "spec"> | undefined {
  const { history, scheduleUid, deadlineAt } = reserved;
  if (wasAbandoned || (history ?? scheduleUid ?? deadlineAt) !== undefined) return undefined;
  if (awaitsDefaults(worker.runtime, reserved)) return undefined;
  const record = claimedRecord(worker, reserved, reserved.version);
  try {
    const spec = parseSpec(record);
    return spec.countsLost || spec.failurePolicy ? undefined : { record, spec };
  } catch {
    // Invalid JSON: the Job takes the path with a stored start, which reports the error.
    return undefined;
  }
}

/** The record of a reserved Job as running in this worker, with its reservation as its lease. */
export function claimedRecord(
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
    phase: "leased",
    dueAt: undefined,
    leaseExpiresAt: reserved.reservedUntil as Instant,
  };
}

/**
 * The write that releases a reserved Job. Any write ends a reservation, so only the version
 * changes, and the Job keeps its place in the queue.
 */
export function releaseOf({ record }: Pick<ReservedJob, "record">): JobWrite {
  return { before: record, next: { ...record, version: record.version + 1 } };
}

/**
 * Releases reserved Jobs that have not started. A child that was cancelled meanwhile loses its note
 * of this reservation, so that the retry of its parent need not wait for a result.
 */
export async function releaseUnstarted(
  store: WriteStore,
  jobs: readonly Pick<ReservedJob, "record">[],
): Promise<void> {
  const saved = byKeyText(await store.saveJobs(jobs.map(releaseOf)));
  const changed = jobs.flatMap(({ record }) =>
    isChild(record) && !saved.has(keyText(record)) ? record : [],
  );
  if (changed.length === 0) return;
  const known = byKeyText(changed);
  const noted = (await store.loadJobs(changed)).filter(
    (job) => notesOf(job).reservedUntil === known.get(keyText(job))?.reservedUntil,
  );
  const writes = noted.map((record) => withNotes(releaseOf({ record }), {}));
  if (writes.length > 0) await store.saveJobs(writes);
}
