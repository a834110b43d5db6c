import type { Instant } from "@mesh/input";
import type { JobEvent } from "../model/event.ts";
import { currentTask, isTerminalJob, type JobState, type Task } from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";
import { decideRetry } from "../policy/retry.ts";

/**
 * The event that completes a Job whose attempt `taskId` was declared lost and then succeeded after
 * all. It ends the current attempt as a success, because the work is done. `undefined` if that
 * attempt was not lost, the Job has ended, or the current attempt is past its deadline.
 */
export function lateSuccess(
  state: JobState<JobPolicy>,
  {
    taskId,
    at,
    isUnrecorded = false,
  }: {
    readonly taskId: string;
    readonly at: Instant;
    /** The attempt was never stored, so it could not be declared lost either. */
    readonly isUnrecorded?: boolean | undefined;
  },
): JobEvent | undefined {
  const lost = state.tasks.find(({ id }) => id === taskId);
  const { id, desiredStatus } = currentTask(state);
  if (lost === undefined || !(isUnrecorded || isLost(lost))) return undefined;
  if (isTerminalJob(state.job.status) || desiredStatus === "removed") return undefined;
  const message = `attempt ${lost.restartCount + 1} succeeded after its lease had expired`;
  return { type: "taskReported", taskId: id, at, status: "stopped", exitCode: 0, message };
}

/**
 * For how many milliseconds the current attempt should run apart from other suspects, because the
 * Job may be what crashes its worker; 0 if it is not a suspect. A suspect lost its last two
 * attempts, or lost the last one and would fail on another loss. It is cleared once it has run
 * twice as long as those attempts took.
 */
export function crashIsolationMs({ job, tasks }: JobState<JobPolicy>): number {
  const last = tasks.at(-2);
  if (!isLost(last)) return 0;
  const lost = [last, tasks.at(-3)].filter(isLost);
  if (lost.length < 2 && decideRetry(job, last, job.updatedAt).retry) return 0;
  const durations = lost.map((task) => task.updatedAt - (task.startedAt ?? task.createdAt));
  return 2 * Math.max(1, ...durations);
}

function isLost(task: Task | undefined): task is Task {
  return task?.failureReason === "nodeLost";
}
