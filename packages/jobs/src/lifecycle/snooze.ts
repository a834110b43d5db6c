import type { Instant } from "@mesh/input";
import type { SnoozeEvent } from "../model/event.ts";
import { copyJob, currentTask, type JobState, withTask } from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";
import { newTask } from "./create.ts";
import { startEffect } from "./effect.ts";
import { advanced, ignored, type Transition } from "./outcome.ts";
import { receive } from "./report.ts";

/** Makes the current task pending again. No task is added, so snoozes cost no attempt or space. */
export function snooze<S extends JobPolicy>(
  state: JobState<S>,
  { until }: SnoozeEvent,
  at: Instant,
  nextTaskId: string | undefined,
): Transition<S> {
  const { id, jobId, restartCount, createdAt, actualStatus, desiredStatus } = currentTask(state);
  if (actualStatus === "pending") return ignored(state, "notForward");
  // A task that was asked to stop cannot escape its cancellation or deadline.
  if (desiredStatus === "removed") return receive(state, { status: "removed" }, at, nextTaskId);
  const task = {
    ...newTask({ id, jobId, restartCount, now: at, notBefore: Math.max(until, at) }),
    createdAt,
    snoozedAt: at,
  };
  const job = copyJob(state.job);
  job.status = "pending";
  job.updatedAt = at;
  return advanced(
    withTask(state, job, task),
    job.suspendedAt === undefined ? [startEffect(task)] : undefined,
  );
}
