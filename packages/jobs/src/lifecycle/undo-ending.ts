// A report can show that a Job which has ended went on after all.
import { copyLiveTask, currentTask, isLost, type JobState, withTask } from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";
import { advanced, type Transition } from "./outcome.ts";

/**
 * The state to which a success is applied if it overrules the Job's cancellation: the Job runs its
 * current attempt again. Any Job that is not cancelled, or is deleted, is returned unchanged.
 */
export function withoutCancellation<S extends JobPolicy>(state: JobState<S>): JobState<S> {
  if (state.job.status !== "cancelled" || state.job.deletedAt !== undefined) return state;
  const { completedAt: _completedAt, ...job } = state.job;
  const task = copyLiveTask(currentTask(state));
  task.actualStatus = "running";
  task.desiredStatus = "running";
  return withTask(state, { ...job, status: "running" }, task);
}

/**
 * Undoes the failure of a Job whose last attempt was declared lost, and went on after all. The Job
 * is as it was before the loss. `undefined` if the Job has ended in another way, or is deleted.
 * An attempt that a restore has failed without knowing its node counts as lost, and gets `nodeId`.
 */
export function withoutLoss<S extends JobPolicy>(
  state: JobState<S>,
  nodeId: string,
): Transition<S> | undefined {
  const { reason: _reason, completedAt: _completedAt, lastExitCode: _code, ...job } = state.job;
  const lost = currentTask(state);
  const mayResume = job.status === "failed" && job.deletedAt === undefined;
  const isUnplaced = lost.failureReason === "unknown" && lost.nodeId === undefined;
  if (!mayResume || !(isUnplaced || isLost(lost)) || lost.desiredStatus === "removed")
    return undefined;
  const hasStarted = lost.startedAt !== undefined;
  const updatedAt = lost.startedAt ?? lost.createdAt;
  const task = copyLiveTask(lost);
  task.actualStatus = hasStarted ? "running" : "assigned";
  task.nodeId = nodeId;
  task.updatedAt = updatedAt;
  const lastExitCode = state.tasks.at(-2)?.exitCode;
  const before = { updatedAt, ...(lastExitCode !== undefined && { lastExitCode }) };
  const status = hasStarted ? "running" : "pending";
  return advanced(withTask(state, { ...job, ...before, status }, task));
}
