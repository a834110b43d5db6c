import { argumentRangeError } from "@mesh/input";
import {
  type ArchivedTasks,
  checkState,
  checkTask,
  firstStartsOf,
  type JobState,
  type Task,
} from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";

/** The fewest tasks that a state keeps: `crashIsolationMs` reads the newest three. */
const MIN_KEPT = 3;

/**
 * Takes the oldest tasks out of a state, to bound the size of a Job that is tried thousands of
 * times. Returns the state with only its newest `keep` tasks (at least 3), and the older tasks for
 * you to store elsewhere. Archiving does not change the effect of later events, except that the id
 * of an archived task is unknown to them.
 */
export function archiveTasks<S extends JobPolicy>(
  state: JobState<S>,
  keep: number,
): { readonly state: JobState<S>; readonly tasks: readonly Task[] } {
  checkState(state);
  if (!Number.isInteger(keep) || keep < MIN_KEPT) {
    throw argumentRangeError(`keep must be a whole number of at least ${MIN_KEPT}, found ${keep}`);
  }
  const tasks = state.tasks.slice(0, -keep);
  if (tasks.length === 0) return { state, tasks };
  tasks.forEach(checkTask);
  const before = state.job.archived;
  const started = tasks.filter(({ startedAt }) => startedAt !== undefined);
  const firstStartedAt = before?.firstStartedAt ?? firstStartsOf(tasks)[0];
  const archived: ArchivedTasks = {
    count: (before?.count ?? 0) + tasks.length,
    started: (before?.started ?? 0) + started.length,
    ...(firstStartedAt !== undefined && { firstStartedAt }),
  };
  const job = { ...state.job, taskIds: state.job.taskIds.slice(-keep), archived };
  return { state: { v: 1, job, tasks: state.tasks.slice(-keep) }, tasks };
}
