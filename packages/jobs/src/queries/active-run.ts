import { checkOptions, checkWhen, type Instant, type When } from "@mesh/input";
import { checkState, currentTask, isTerminalTask, type JobState } from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";

/**
 * A run of a schedule that has not finished. Give it to `decideSchedule` of `@mesh/concurrency`.
 */
export interface ActiveRun {
  readonly id: string;
  /** `stopping` means that the Job has ended or is deleted, but its container may still run. */
  readonly status: "pending" | "running" | "stopping";
  readonly occurrenceAt?: Instant;
}

/** The Job as an active run, or `undefined` if none of its tasks is live. */
export function activeRun(
  state: JobState<JobPolicy>,
  options: { occurrenceAt?: When | null | undefined } = {},
): ActiveRun | undefined {
  checkState(state);
  const { occurrenceAt = null } = checkOptions(options, "occurrenceAt");
  const time = occurrenceAt !== null && { occurrenceAt: checkWhen(occurrenceAt, "occurrenceAt") };
  const { id, status } = state.job;
  if (isTerminalTask(currentTask(state).actualStatus)) return undefined;
  return {
    id,
    status: status === "pending" || status === "running" ? status : "stopping",
    ...time,
  };
}

/**
 * Whether the Job waits for the start of an attempt: for its turn, a worker or a retry, or on a
 * node that has not reported the start. A snoozed attempt has started.
 */
export function awaitsAttempt(state: JobState<JobPolicy>): boolean {
  const { startedAt, snoozedAt } = currentTask(state);
  return state.job.status === "pending" && startedAt === undefined && snoozedAt === undefined;
}
