import {
  assignableAt,
  currentTask,
  isTerminalTask,
  type JobState,
  type Task,
} from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";

/**
 * A side effect to perform after you have stored the new state, such as starting a task. After a
 * crash you may get the same effect again, with the same `id`: its handler must be idempotent.
 */
export type JobEffect = { readonly id: string } & (
  | { readonly type: "startTask"; readonly task: Task }
  | { readonly type: "stopTask"; readonly taskId: string }
  | { readonly type: "releaseVolumes"; readonly taskIds: readonly string[] }
  | { readonly type: "deleteJob"; readonly jobId: string }
);

const none: readonly JobEffect[] = [];

/**
 * The effects that this state still needs: start its pending task, or stop a task that must be
 * removed. Perform them after a restart, because the process may have crashed after it stored the
 * state and before it performed the effects. `releaseVolumes` and `deleteJob` are never among them:
 * do those two in the transaction that removes the Job's record.
 */
export function pendingEffects(state: JobState<JobPolicy>): readonly JobEffect[] {
  const task = currentTask(state);
  if (isTerminalTask(task.actualStatus)) return none;
  if (task.desiredStatus === "removed") return [stopEffect(task)];
  return assignableAt(state) === undefined ? none : [startEffect(task)];
}

/**
 * The effect that starts a task. Resuming a Job starts the same task again, so the effect's id
 * includes `updatedAt`. Otherwise the second start would be dropped as a duplicate.
 */
export function startEffect(task: Task): JobEffect {
  return { id: `start/${task.id}/${task.updatedAt}`, type: "startTask", task };
}

export function stopEffect(task: Task): JobEffect {
  return { id: `stop/${task.id}`, type: "stopTask", taskId: task.id };
}

/** The last effects of a deleted Job, when none of its tasks is live any more. */
export function removalEffects({
  id,
  taskIds,
}: {
  id: string;
  taskIds: readonly string[];
}): readonly JobEffect[] {
  return [
    { id: `release/${id}`, type: "releaseVolumes", taskIds },
    { id: `delete/${id}`, type: "deleteJob", jobId: id },
  ];
}
