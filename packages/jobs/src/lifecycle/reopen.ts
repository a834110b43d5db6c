import type { Instant } from "@mesh/input";
import type { RetryEvent } from "../model/event.ts";
import {
  currentTask,
  isTerminalJob,
  isTerminalTask,
  type Job,
  type JobState,
} from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";
import { startEffect } from "./effect.ts";
import { advanced, ignored, type Transition } from "./outcome.ts";
import { retryTask } from "./report.ts";

/** Gives a failed Job a new task and a fresh retry budget. Its earlier tasks stay unchanged. */
export function reopen<S extends JobPolicy>(
  state: JobState<S>,
  { deadlineSeconds }: RetryEvent,
  acceptedAt: Instant,
  nextTaskId: string | undefined,
): Transition<S> {
  const {
    reason: _reason,
    completedAt: _completedAt,
    suspendedAt: _suspendedAt,
    ...job
  } = state.job;
  const last = currentTask(state);
  if (job.deletedAt !== undefined) return ignored(state, "alreadyDeleted");
  if (!isTerminalJob(job.status)) return ignored(state, "notForward");
  if (job.status !== "failed") return ignored(state, "jobEnded");
  // A Job fails at its deadline while its attempt is still stopping. Attempts must not overlap.
  if (!isTerminalTask(last.actualStatus)) return ignored(state, "tooEarly");
  const at = Math.max(acceptedAt, last.updatedAt);
  const task = retryTask(state, false, at, nextTaskId);
  const budget = { startedAt: at, earlierTasks: task.restartCount };
  const reopened: Job<S> = {
    ...job,
    status: "pending",
    attempts: 1,
    ignoredFailures: 0,
    taskIds: [...job.taskIds, task.id],
    budget: deadlineSeconds === undefined ? budget : { ...budget, deadlineSeconds },
    updatedAt: at,
  };
  return advanced({ v: 1, job: reopened, tasks: [...state.tasks, task] }, [startEffect(task)]);
}
