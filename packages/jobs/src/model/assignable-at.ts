import type { Instant } from "@mesh/input";
import { currentTask, isTerminalJob, type JobState } from "./job.ts";
import type { JobPolicy } from "./spec.ts";

/**
 * The instant from which the current task may be assigned to a node: its `notBefore`, or else the
 * time of its creation. `undefined` if it may not be assigned, because it already was, or because
 * the Job is suspended or has ended. The result depends on the state alone, so you can store it
 * with the state and sort a queue by it.
 */
export function assignableAt(state: JobState<JobPolicy>): Instant | undefined {
  const { actualStatus, notBefore, createdAt } = currentTask(state);
  const { status, suspendedAt } = state.job;
  if (actualStatus !== "pending" || suspendedAt !== undefined) return undefined;
  return isTerminalJob(status) ? undefined : (notBefore ?? createdAt);
}
