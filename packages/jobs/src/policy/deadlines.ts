import type { Instant } from "@mesh/input";
import {
  currentTask,
  isTerminalJob,
  isTerminalTask,
  type Job,
  type JobState,
} from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";

/** The instant of the Job's deadline, if it has one. Each retry budget has its own. */
export function deadlineOf(job: Job<JobPolicy>): Instant | undefined {
  const seconds = job.budget?.deadlineSeconds ?? job.spec.activeDeadlineSeconds;
  return seconds === undefined
    ? undefined
    : (job.budget?.startedAt ?? job.createdAt) + seconds * 1000;
}

/**
 * The instant of the current attempt's deadline. `undefined` if it has none, has not started yet,
 * or was asked to stop before.
 */
export function attemptDeadlineOf(state: JobState<JobPolicy>): Instant | undefined {
  const seconds = state.job.spec.attemptDeadlineSeconds;
  if (seconds === undefined) return undefined;
  const { startedAt, desiredStatus } = currentTask(state);
  if (startedAt === undefined || desiredStatus === "removed") return undefined;
  return startedAt + seconds * 1000;
}

/**
 * When `timeReached` is due, if it is. For an active Job that is the earlier of its two deadlines.
 * For one that has ended it is the instant at which its record is removed.
 */
export function wakeAt(state: JobState<JobPolicy>): Instant | undefined {
  const { job } = state;
  if (!isTerminalJob(job.status)) {
    const deadline = deadlineOf(job);
    const attemptDeadline = attemptDeadlineOf(state);
    if (deadline === undefined || attemptDeadline === undefined) return deadline ?? attemptDeadline;
    return Math.min(deadline, attemptDeadline);
  }
  const ttl = job.spec.ttlSecondsAfterFinished;
  if (ttl === undefined || job.completedAt === undefined) return undefined;
  if (!isTerminalTask(currentTask(state).actualStatus)) return undefined;
  return job.completedAt + ttl * 1000;
}
