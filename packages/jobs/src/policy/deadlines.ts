import { checkObject, checkTime, type Instant } from "@mesh/input";
import {
  hasJobEnded,
  hasTaskEnded,
  type Job,
  type JobState,
  type JobStatus,
  lastTask,
  type TaskStatus,
} from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";

/** The instant of the Job's deadline, if it has one. `retryRequested` restarts the deadline. */
export function deadlineOf(job: Job<JobPolicy>): Instant | undefined {
  checkObject(job?.spec, "job.spec");
  if (job.budget) checkTime(job.budget.startedAt, "job.budget.startedAt");
  else checkTime(job.createdAt, "job.createdAt");
  return jobDeadlineOf(job);
}

/** `deadlineOf` without the argument checks, for a Job that was validated before. */
export function jobDeadlineOf({ spec, budget, createdAt }: Job<JobPolicy>): Instant | undefined {
  const seconds = budget?.deadlineSeconds ?? spec.activeDeadlineSeconds;
  return seconds === undefined ? undefined : (budget?.startedAt ?? createdAt) + seconds * 1000;
}

/**
 * The instant of the current attempt's deadline. `undefined` if it has none, has not started yet,
 * or was asked to stop before.
 */
export function attemptDeadlineOf(state: JobState<JobPolicy>): Instant | undefined {
  const seconds = state.job.spec.attemptDeadlineSeconds;
  if (seconds === undefined) return undefined;
  const { startedAt, desiredStatus } = lastTask(state);
  if (startedAt === undefined || desiredStatus === "removed") return undefined;
  return startedAt + seconds * 1000;
}

/** The spec of a Job that a schedule created. Only the server sets `startWithinSeconds`. */
interface RunPolicy extends JobPolicy {
  /** How long after its creation the run may still be given to a node. */
  readonly startWithinSeconds?: number | undefined;
}

/**
 * The `startWithinSeconds` that a schedule adds to the spec of each run, if any. With
 * `missed: "None"`, the starting deadline also limits the wait for a node. Otherwise the runs that
 * piled up during a node's outage would all start late, which that setting forbids.
 */
export function startLimitOf(schedule: {
  readonly missed?: string | undefined;
  readonly startingDeadlineSeconds?: number | undefined;
}): Pick<RunPolicy, "startWithinSeconds"> {
  const { missed, startingDeadlineSeconds } = schedule;
  if (missed !== "None" || startingDeadlineSeconds === undefined) return {};
  // `activeDeadlineSeconds` cannot serve as this limit, because it also stops a run that has
  // started.
  return { startWithinSeconds: Math.max(1, startingDeadlineSeconds) };
}

/**
 * The instant at which a scheduled run is cancelled if it is still not assigned to a node.
 * `undefined` while the run is assigned, and once any attempt may have executed. An attempt that
 * failed with `engineError` and never started is known not to have executed.
 */
export function startDeadlineOf(state: JobState<RunPolicy>): Instant | undefined {
  return startDeadlineWhile("pending", state);
}

/**
 * Whether a scheduled run is assigned to a node, has not started, and is past its start deadline.
 */
export function isPastStartDeadline(state: JobState<RunPolicy>, now: Instant): boolean {
  return now >= (startDeadlineWhile("assigned", state) ?? Infinity);
}

function startDeadlineWhile(status: TaskStatus, state: JobState<RunPolicy>): Instant | undefined {
  const { spec, budget, archived, createdAt } = state.job;
  if (spec.startWithinSeconds === undefined || budget || archived) return undefined;
  const hasNeverRun = state.tasks.every(
    ({ actualStatus, failureReason, startedAt }) =>
      startedAt === undefined && (actualStatus === status || failureReason === "engineError"),
  );
  return hasNeverRun ? createdAt + spec.startWithinSeconds * 1000 : undefined;
}

/**
 * For how many milliseconds a waiting attempt can start: from the end of its backoff or snooze to
 * the Job's deadline. 0 if it never can, or the Job has ended.
 */
export function startWindowMs(state: JobState<JobPolicy>): number {
  if (hasJobEnded(state.job.status)) return 0;
  const { createdAt, notBefore = createdAt } = lastTask(state);
  return Math.max(0, (deadlineOf(state.job) ?? Infinity) - notBefore);
}

/** How long a Job is kept after it has ended with this status. The more specific field wins. */
export function ttlSecondsOf(spec: JobPolicy, status: JobStatus): number | undefined {
  const { ttlSecondsAfterFinished, ttlSecondsAfterSucceeded, ttlSecondsAfterFailed } = spec;
  if (status === "succeeded") return ttlSecondsAfterSucceeded ?? ttlSecondsAfterFinished;
  if (status === "failed") return ttlSecondsAfterFailed ?? ttlSecondsAfterFinished;
  return ttlSecondsAfterFinished;
}

/**
 * When `timeReached` is due, if it is. For an active Job that is the earliest of its deadlines.
 * For one that has ended it is the instant at which its record is removed.
 */
export function wakeAt(state: JobState<JobPolicy>): Instant | undefined {
  const { job } = state;
  if (!hasJobEnded(job.status)) {
    const deadline = jobDeadlineOf(job);
    // The attempt deadline applies only after a start, and the start deadline only before one.
    const attemptDeadline = attemptDeadlineOf(state) ?? startDeadlineOf(state);
    if (deadline === undefined || attemptDeadline === undefined) return deadline ?? attemptDeadline;
    return Math.min(deadline, attemptDeadline);
  }
  const ttl = ttlSecondsOf(job.spec, job.status);
  if (ttl === undefined || job.completedAt === undefined) return undefined;
  if (!hasTaskEnded(lastTask(state).actualStatus)) return undefined;
  return job.completedAt + ttl * 1000;
}

// `activeDeadlineSeconds` counts from a Job's creation. For a Job that starts later, a queue stores
// the requested deadline plus that delay, so that waiting for the start does not use it up.

/** When a Job was created, and when it may start if that is later. */
export interface StartTimes {
  readonly createdAt: Instant;
  readonly startAt?: Instant | undefined;
}

const delaySecondsOf = ({ createdAt, startAt = createdAt }: StartTimes): number =>
  Math.max(0, Math.ceil((startAt - createdAt) / 1000));

/**
 * The `activeDeadlineSeconds` to store: the requested seconds plus the delay before the Job's
 * start. An invalid value stays unchanged, so that `createJob` refuses it.
 */
export const deadlineWithDelay = (seconds: number, times: StartTimes): number =>
  seconds > 0 ? seconds + delaySecondsOf(times) : seconds;

/** The inverse of `deadlineWithDelay`: the requested seconds. `undefined` if no delay was added. */
export function deadlineWithoutDelay(stored: number, times: StartTimes): number | undefined {
  const delaySeconds = delaySecondsOf(times);
  const seconds = Math.ceil(stored) - delaySeconds;
  return delaySeconds > 0 && seconds > 0 ? seconds : undefined;
}

/** The `activeDeadlineSeconds` that leaves a postponed Job `allowedMs` after its new `startAt`. */
export const postponedDeadline = (
  allowedMs: number,
  { createdAt, startAt = createdAt }: StartTimes,
): number => Math.max(1, Math.ceil((startAt + allowedMs - createdAt) / 1000));

/**
 * The new `createdAt` of a Job that was blocked until `now`, so that the time it was blocked does
 * not count against its deadline. The stored deadline already includes the delay before the Job's
 * start, so that delay is subtracted.
 */
export const deadlineStartAt = (times: StartTimes, now: Instant): Instant =>
  Math.max(times.createdAt, now - delaySecondsOf(times) * 1000);

/** When an attempt that started at `startedAt` must end, and how long it can last at most. */
export function attemptLimits(
  job: Job<JobPolicy>,
  startedAt: Instant,
): { readonly endsAt: Instant; readonly maxMs: number } {
  const { activeDeadlineSeconds = Infinity, attemptDeadlineSeconds = Infinity } = job.spec;
  return {
    endsAt: Math.min(deadlineOf(job) ?? Infinity, startedAt + attemptDeadlineSeconds * 1000),
    maxMs: Math.min(activeDeadlineSeconds, attemptDeadlineSeconds) * 1000,
  };
}
