import { currentTask, type JobState } from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";

/**
 * Identifies the span between two failures or snoozes of a Job's handler. Within one round, every
 * replay takes the same path.
 */
export interface Round {
  readonly restartCount: number;
  readonly snoozes: number;
}

export const roundOf = (state: JobState<JobPolicy>): Round => ({
  restartCount: currentTask(state).restartCount,
  snoozes: state.job.snooze?.count ?? 0,
});

/** The number of attempts before the Job's last manual retry, which identifies that retry. */
export const budgetOf = ({ job }: JobState<JobPolicy>): number => job.budget?.earlierTasks ?? 0;

/**
 * Whether the handler has not failed, snoozed or been retried manually since `round`. An attempt
 * that was lost with its worker does not count, because the handler did not ask for another try.
 */
export function isCurrentRound(state: JobState<JobPolicy>, round: Round): boolean {
  const current = roundOf(state);
  if (budgetOf(state) > round.restartCount || current.snoozes !== round.snoozes) return false;
  const lost = state.tasks
    .slice(0, -1)
    .filter((task) => task.restartCount >= round.restartCount && task.failureReason === "nodeLost");
  return round.restartCount + lost.length >= current.restartCount;
}
