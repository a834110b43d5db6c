import type { Instant } from "@mesh/input";
import type { IgnoredReason } from "../model/event.ts";
import type { Job, JobState } from "../model/job.ts";
import type { JobPolicy, JobSpec } from "../model/spec.ts";
import { wakeAt } from "../policy/deadlines.ts";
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
