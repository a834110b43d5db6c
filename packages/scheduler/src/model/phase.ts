// A `JobRecord`'s `dueAt` is a due time, the end of a lease, one of two marks for remote workers,
// or absent. Other code asks this file which of these it is.

import type { Instant } from "@mesh/input";
import { factsOf, storedState, type WorkState } from "./job-state.ts";
import type { JobRecord } from "./records.ts";

/**
 * Where a Job is, which its status does not tell: a cancelled Job is leased until it has stopped.
 *
 * - `blocked`: it waits for its dependencies or for other runs of its schedule.
 * - `queued`: a worker may claim it, now or from its due time on.
 * - `leased`: a worker of this library runs it, and renews its lease.
 * - `assigned`: a remote worker has it, without a lease.
 * - `stopping`: its remote worker must stop it.
 * - `finished`: it has ended, and no worker has it.
 */
export type Phase = "blocked" | "queued" | "leased" | "assigned" | "stopping" | "finished";

const ASSIGNED: Instant = 8.64e15;
const STOPPING: Instant = ASSIGNED - 1;

export function phaseOf({ status, worker, dueAt }: JobRecord): Phase {
  if (dueAt === undefined) return status === "pending" ? "blocked" : "finished";
  if (worker === undefined) return "queued";
  if (dueAt < STOPPING) return "leased";
  return dueAt === STOPPING ? "stopping" : "assigned";
}

export const isBlocked = (job: JobRecord): boolean => phaseOf(job) === "blocked";
export const isQueued = (job: JobRecord): boolean => phaseOf(job) === "queued";
export const isLeased = (job: JobRecord): boolean => phaseOf(job) === "leased";
export const isFinished = (job: JobRecord): boolean => phaseOf(job) === "finished";

/** Queued, or on a worker. */
export const isActive = (job: JobRecord): boolean => job.dueAt !== undefined;
/** On a local or a remote worker. */
export const isClaimed = (job: JobRecord): boolean => isActive(job) && !isQueued(job);
export const isRemote = (job: JobRecord): boolean => isClaimed(job) && !isLeased(job);
/** The remote worker that has the Job, or an empty string. */
export const nodeOf = (job: JobRecord): string => (isRemote(job) ? (job.worker ?? "") : "");

/** Whether a worker has prefetched the Job, which may have run although it is stored as queued. */
export const isReserved = ({ reservedUntil = -Infinity }: JobRecord, now: Instant): boolean =>
  reservedUntil > now;

/** When a queued Job may start. */
export const dueAtOf = (job: JobRecord): Instant | undefined =>
  isQueued(job) ? job.dueAt : undefined;

export const isDue = (job: JobRecord, now: Instant): boolean => (dueAtOf(job) ?? Infinity) <= now;

/** When the lease of a leased Job ends. */
export const leaseEndOf = (job: JobRecord): Instant | undefined =>
  isLeased(job) ? job.dueAt : undefined;

/** When the Job's lease expired, if it has: its worker is then presumed lost. */
export function leaseExpiredAt(job: JobRecord, now: Instant): Instant | undefined {
  const end = leaseEndOf(job);
  return end !== undefined && end <= now ? end : undefined;
}

/** The `dueAt` of a Job on a remote worker. */
export const remoteMark = (phase: "assigned" | "stopping"): Instant =>
  phase === "assigned" ? ASSIGNED : STOPPING;

/** The Job in the phase `blocked`, in which its deadline does not run. */
export const asBlocked = (job: JobRecord): JobRecord => ({
  ...job,
  dueAt: undefined,
  wakeAt: undefined,
});

/** Whether a blocked run is a trigger, backfill, rerun or retry. `RUN_RANK` does this in SQL. */
export const isRequestedRun = (run: JobRecord): boolean =>
  run.history !== undefined || factsOf(run).origin !== "schedule";

/** Why a queued Job got its due time. */
export function delayOf(
  job: JobRecord,
  state: Partial<WorkState> = storedState(job),
): "snoozed" | "backoff" | "debounced" | "delayed" {
  const { snoozedAt, restartCount = 0 } = state.tasks?.at(-1) ?? {};
  if (snoozedAt !== undefined) return "snoozed";
  if (restartCount > 0) return "backoff";
  return factsOf(job).debounce ? "debounced" : "delayed";
}

/** Queued again after a failed attempt, whether or not its backoff has ended. */
export const isRetrying = (job: JobRecord): boolean => isQueued(job) && delayOf(job) === "backoff";

/** What a pending Job's own record tells about why it waits. `queuedColumns` does this in SQL. */
export function queuedStateOf(
  job: JobRecord,
  now: Instant,
): ReturnType<typeof delayOf> | "dependency" | "ordered" | "due" {
  if (!isActive(job)) return job.scheduleUid === undefined ? "dependency" : "ordered";
  return isDue(job, now) ? "due" : delayOf(job);
}
