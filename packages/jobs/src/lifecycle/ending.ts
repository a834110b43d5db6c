import type { Instant } from "@mesh/input";
import type { TaskEnding } from "../model/event.ts";
import {
  copyJob,
  copyLiveTask,
  hasJobEnded,
  hasTaskEnded,
  type Job,
  type JobReason,
  type JobState,
  lastTask,
  type Mutable,
  type Task,
  withJob,
  withTask,
} from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";
import { fitExitCode, fitText } from "../parse/bounds.ts";
import { deadlineOf, startDeadlineOf, ttlSecondsOf, wakeAt } from "../policy/deadlines.ts";
import { stopEffect } from "./effect.ts";
import { advanced, ignored, removed, type Transition } from "./outcome.ts";

/** Cancels the Job. A cancelled Job is not retried automatically. */
export function cancel<S extends JobPolicy>(
  state: JobState<S>,
  at: Instant,
  message?: string,
): Transition<S> {
  if (hasJobEnded(state.job.status)) return ignored(state, "jobEnded");
  return end(state, { status: "cancelled", at, message });
}

/** Deletes the Job. Its record stays until none of its tasks is live. */
export function remove<S extends JobPolicy>(state: JobState<S>, at: Instant): Transition<S> {
  const { job } = state;
  if (job.deletedAt !== undefined) return ignored(state, "alreadyDeleted");
  const marked = hasJobEnded(job.status)
    ? advanced(withJob(state, deletedJob(job, at)))
    : end(state, { status: "cancelled", deletedAt: at, at });
  const { actualStatus } = lastTask(marked.state ?? state);
  return hasTaskEnded(actualStatus) ? removed(job) : marked;
}

/** Applies the deadline of the Job or of its attempt, or removes a record after its retention. */
export function applyTime<S extends JobPolicy>(state: JobState<S>, at: Instant): Transition<S> {
  const { job } = state;
  if (job.deletedAt !== undefined) return ignored(state, "alreadyDeleted");
  const due = wakeAt(state);
  const hasEnded = hasJobEnded(job.status);
  if (due === undefined || at < due) {
    const isKept = hasEnded && ttlSecondsOf(job.spec, job.status) === undefined;
    return ignored(state, isKept ? "jobEnded" : "tooEarly");
  }
  if (hasEnded) return removed(job);
  const deadline = deadlineOf(job);
  const startDeadline = startDeadlineOf(state) ?? Infinity;
  if (at < Math.min(deadline ?? Infinity, startDeadline)) return stopAttempt(state, at);
  const ended =
    at < startDeadline
      ? end(state, { status: "failed", reason: "deadlineExceeded", at })
      : cancel(state, at, whyUnstarted(state, startDeadline));
  // With a retention of 0 seconds, remove the record in this transition. Otherwise a duplicate of
  // this event would remove it, and duplicates must change nothing.
  return ended.wake !== undefined && ended.wake.at <= at ? removed(job) : ended;
}

/**
 * Records the end of a task whose Job had ended before. The Job itself does not change, but if it
 * is deleted its record can now be removed.
 */
export function finishAfterEnd<S extends JobPolicy>(
  state: JobState<S>,
  report: TaskEnding,
  acceptedAt: Instant,
): Transition<S> {
  const { job } = state;
  if (job.deletedAt !== undefined) return removed(job);
  const task = lastTask(state);
  const at = Math.max(acceptedAt, task.updatedAt);
  return advanced(withTask(state, job, endedTask(task, report, at)));
}

/** The task in its final state. A failure without an exit code gets exit code 1. */
export function endedTask(task: Task, report: TaskEnding, at: Instant): Mutable<Task> {
  const ended = copyLiveTask(task);
  ended.actualStatus = report.status;
  ended.updatedAt = at;
  ended.finishedAt = at;
  if (report.status === "removed") return ended;
  ended.exitCode = fitExitCode(report.exitCode);
  if (typeof report.message === "string") ended.message = fitText(report.message);
  if (report.status === "failed" && report.reason !== undefined) {
    ended.failureReason = report.reason;
  }
  return ended;
}

/** Ends the Job although its task is still live, and asks that task to stop. */
function end<S extends JobPolicy>(
  state: JobState<S>,
  ending: {
    readonly status: "cancelled" | "failed";
    readonly reason?: JobReason;
    readonly deletedAt?: Instant;
    readonly message?: string | undefined;
    readonly at: Instant;
  },
): Transition<S> {
  const { status, reason, deletedAt, at } = ending;
  const job = copyJob(state.job);
  job.status = status;
  if (reason !== undefined) job.reason = reason;
  if (deletedAt !== undefined) job.deletedAt = deletedAt;
  job.updatedAt = at;
  job.completedAt = at;
  const task = lastTask(state);
  if (task.actualStatus === "pending") {
    // No node has the task, so nobody will report its end.
    const ended = endedTask(task, { status: "removed" }, at);
    ended.desiredStatus = "removed";
    if (ending.message !== undefined) ended.message = fitText(ending.message);
    return advanced(withTask(state, job, ended));
  }
  // The task was already asked to stop at its attempt's deadline, so it needs no second effect.
  if (task.desiredStatus === "removed") return advanced(withJob(state, job));
  const stopping = askToStop(task, at);
  return advanced(withTask(state, job, stopping), [stopEffect(stopping)]);
}

/**
 * Asks an attempt that has taken too long to stop. The retry waits until its end is reported, so
 * that two attempts never run at the same time.
 */
function stopAttempt<S extends JobPolicy>(state: JobState<S>, at: Instant): Transition<S> {
  const job = copyJob(state.job);
  job.updatedAt = at;
  const stopping = askToStop(lastTask(state), at);
  return advanced(withTask(state, job, stopping), [stopEffect(stopping)]);
}

function askToStop(task: Task, at: Instant): Task {
  const stopping = copyLiveTask(task);
  stopping.desiredStatus = "removed";
  stopping.updatedAt = at;
  return stopping;
}

function deletedJob<S extends JobPolicy>(job: Job<S>, at: Instant): Job<S> {
  const deleted = copyJob(job);
  deleted.deletedAt = at;
  deleted.updatedAt = at;
  return deleted;
}

function whyUnstarted({ job, tasks }: JobState<JobPolicy>, startDeadline: Instant): string {
  const text = `no node started it within ${(startDeadline - job.createdAt) / 1000} s`;
  const error = tasks.findLast(({ message }) => message !== undefined)?.message;
  return error === undefined ? text : `${text}; the last attempt reported: ${error}`;
}
