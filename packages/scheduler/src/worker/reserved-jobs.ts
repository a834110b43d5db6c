import type { Instant } from "@mesh/input";
import { deadlineOf, decideStart } from "@mesh/jobs";
import { awaitsDefaults } from "../jobs/late-defaults.ts";
import { readJob, type WorkSpec } from "../model/job-state.ts";
import { leaseEndOf } from "../model/phase.ts";
import type { JobRecord, JobWrite } from "../model/records.ts";
import type { ReservedJob } from "../stores/exchange.ts";
import type { StartingJob, WorkerState } from "./state.ts";

// What can become of a Job that a worker has reserved or claimed, and has not started.

/** This bounds the finished Jobs that a crash repeats. */
const MAX_UNSTORED = 1_000;

/** Whether so many results wait to be stored that no more Jobs start. */
export const hasTooManyUnstored = ({ running, busy }: WorkerState): boolean =>
  running.size - busy >= MAX_UNSTORED;

/** The one check before a handler is called, whichever way its Job arrived. */
export function checkStart(
  { record, spec }: StartingJob,
  leaseMs: number,
  now: Instant,
): ReturnType<typeof decideStart> {
  const deadlineAt = spec.activeDeadlineSeconds && deadlineOf(readJob(record).job);
  return decideStart({ deadlineAt, heldUntil: leaseEndOf(record) as Instant, leaseMs, now });
}

/**
 * The Job as if it were claimed, or undefined if its start must be stored first: where a lost
 * attempt has to be counted, a schedule or a deadline depends on whether it runs, or it awaits
 * defaults.
 */
export function unrecordedStart(
  worker: WorkerState,
  { record: reserved, wasAbandoned }: ReservedJob,
): StartingJob | undefined {
  const { history, scheduleUid, wakeAt } = reserved;
  if (wasAbandoned || (history ?? scheduleUid ?? wakeAt) !== undefined) return undefined;
  if (awaitsDefaults(worker.runtime, reserved)) return undefined;
  const record = claimedRecord(worker, reserved, reserved.version);
  try {
    const spec = JSON.parse(record.spec) as WorkSpec;
    return spec.countsLost || spec.failurePolicy ? undefined : { record, spec };
  } catch {
    // The recorded start reports why it cannot be read.
    return undefined;
  }
}

/** The Job as it runs under its reservation. */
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
    dueAt: reserved.reservedUntil,
  };
}

/** The Job keeps its place in the queue. */
export function releaseOf({ record }: Pick<ReservedJob, "record">): JobWrite {
  return { before: record, next: { ...record, version: record.version + 1 } };
}
