import type { Instant } from "@mesh/input";
import {
  currentTask,
  isTerminalJob,
  isTerminalTask,
  type Job,
  type JobState,
} from "../model/job.ts";
import type { IgnoredReason } from "../model/reason.ts";
import type { JobPolicy, JobSpec } from "../model/spec.ts";
import { attemptDeadlineOf, deadlineOf } from "../policy/retry.ts";
import { type JobEffect, removalEffects } from "./effect.ts";

/** The result of an event. First store `state`, then perform the `effects`. */
export interface Transition<S extends JobPolicy = JobSpec> {
  /**
   * Absent if the Job's record must be removed. Then perform the `effects` in the same transaction.
   */
  readonly state?: JobState<S>;
  readonly effects: readonly JobEffect[];
  /** When to send the event `timeReached`. An instant in the past means immediately. */
  readonly wake?: { readonly at: Instant };
  readonly outcome: "advanced" | "ignored";
  readonly reason?: IgnoredReason;
}

const none: readonly JobEffect[] = [];

export function advanced<S extends JobPolicy>(
  state: JobState<S>,
  effects: readonly JobEffect[] = none,
): Transition<S> {
  const at = wakeAt(state);
  if (at === undefined) return { state, effects, outcome: "advanced" };
  return { state, effects, wake: { at }, outcome: "advanced" };
}

export function ignored<S extends JobPolicy>(
  state: JobState<S>,
  reason: IgnoredReason,
): Transition<S> {
  const at = wakeAt(state);
  if (at === undefined) return { state, effects: none, outcome: "ignored", reason };
  return { state, effects: none, wake: { at }, outcome: "ignored", reason };
}

/** The Job's record is removed, and its volumes are released in the same transaction. */
export function removed(job: Job<JobPolicy>): Transition<never> {
  return { effects: removalEffects(job), outcome: "advanced" };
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
