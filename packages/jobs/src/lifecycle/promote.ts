import { checkInstant, checkWhen, type When } from "@mesh/input";
import {
  assignableAt,
  checkState,
  copyJob,
  copyLiveTask,
  currentTask,
  type JobState,
  withTask,
} from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";
import { floorTime } from "../parse/bounds.ts";

/**
 * Ends a Job's backoff or snooze early, so that its task may start at `at`. Returns the new state,
 * or `undefined` if the Job waits for neither. Its attempts and deadlines do not change.
 */
export function promoteJob<S extends JobPolicy>(
  state: JobState<S>,
  at: When,
): JobState<S> | undefined {
  checkState(state);
  const now = floorTime(Math.max(checkWhen(at, "at"), state.job.updatedAt));
  if ((assignableAt(state) ?? now) <= now) return undefined;
  const job = copyJob(state.job);
  job.updatedAt = checkInstant(now, "at");
  const task = copyLiveTask(currentTask(state));
  task.notBefore = now;
  task.updatedAt = now;
  return withTask(state, job, task);
}
