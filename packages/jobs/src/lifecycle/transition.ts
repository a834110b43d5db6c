import { type Instant, problem, toEpochMs, type When } from "@mesh/input";
import type { CancelEvent, RetryEvent, StopEvent, TransitionEvent } from "../model/event.ts";
import {
  checkState,
  copyJob,
  copyLiveTask,
  hasJobEnded,
  hasTaskEnded,
  type Job,
  type JobState,
  lastTask,
  type Mutable,
  type RetryBudget,
  withJob,
  withTask,
} from "../model/job.ts";
import { type JobPolicy, MAX_SECONDS } from "../model/spec.ts";
import { floorTime } from "../parse/bounds.ts";
import { StateError } from "../parse/errors.ts";
import { checkEvent, withExitCode } from "../parse/event.ts";
import { retryTask } from "./create.ts";
import { startEffect } from "./effect.ts";
import { applyTime, cancel, remove } from "./ending.ts";
import { advanced, ignored, type Transition } from "./outcome.ts";
import { applyReport, snooze } from "./report.ts";

/**
 * The state after an event, the effects to perform after you have stored it, and when to send
 * `timeReached`. Events that are late, repeated or about an earlier task are normal: the outcome is
 * `ignored`, the state does not change, and `reason` says why. If `event.at` is earlier than the
 * Job's `updatedAt`, the time of `updatedAt` is used. `nextTaskId` is the id of the new task if the
 * event leads to a retry; `<jobId>-<n>` if absent. A `stopped` report without an exit code counts
 * as exit code 0, and a `failed` report as 1.
 *
 * An event is not refused over a detail: a long message is cut, a delay is rounded up, a time that
 * has passed means now, and `at` loses its fraction. Throws a `TransitionError` that names the
 * field for a value of the wrong type, an empty id, an `at` that is no instant, an `until` that is
 * `NaN` or a task id that was used before, and a `StateError` for a value that is not a state.
 */
export function transitionJob<S extends JobPolicy>(
  state: JobState<S>,
  event: TransitionEvent<When> | StopEvent<When>,
  options: { readonly nextTaskId?: string | null | undefined } = {},
): Transition<S> {
  checkEvent(event);
  if (typeof state?.job !== "object") throw notAState();
  checkState(state);
  // A Job's time never runs backwards.
  const at = floorTime(Math.max(toEpochMs(event.at), state.job.updatedAt));
  const nextTaskId = options.nextTaskId ?? undefined;
  switch (event.type) {
    case "taskAssigned":
      return ignoreIfStale(state, event.taskId) ?? assign(state, event.nodeId, at);
    case "taskReported":
      return (
        ignoreIfStale(state, event.taskId) ??
        applyReport(state, withExitCode(event), at, nextTaskId)
      );
    case "taskSnoozed":
      return ignoreIfStale(state, event.taskId) ?? snooze(state, event, at, nextTaskId);
    case "retryRequested":
      return reopen(state, event, at, nextTaskId);
    case "cancelRequested":
      return cancel(state, at, (event as CancelEvent).message);
    case "deleteRequested":
      return remove(state, at);
    case "suspendRequested":
      return suspend(state, at);
    case "resumeRequested":
      return resume(state, at);
    case "timeReached":
      return applyTime(state, at);
  }
}

/**
 * The `ignored` result for an event about a task that has ended or is unknown. `undefined` if the
 * event is about the live task, and must be applied.
 */
function ignoreIfStale<S extends JobPolicy>(
  state: JobState<S>,
  taskId: string,
): Transition<S> | undefined {
  const task = lastTask(state);
  if (task.id === taskId && !hasTaskEnded(task.actualStatus)) return undefined;
  const isKnown = task.id === taskId || state.job.taskIds.includes(taskId);
  return ignored(state, isKnown ? "taskOver" : "unknownTask");
}

/** Gives the pending task to a node, unless the Job is suspended or its backoff has not passed. */
function assign<S extends JobPolicy>(
  state: JobState<S>,
  nodeId: string,
  at: Instant,
): Transition<S> {
  const { job } = state;
  const task = lastTask(state);
  if (hasJobEnded(job.status)) return ignored(state, "jobEnded");
  if (task.actualStatus !== "pending") return ignored(state, "notForward");
  if (job.suspendedAt !== undefined) return ignored(state, "suspended");
  if (task.notBefore !== undefined && at < task.notBefore) return ignored(state, "tooEarly");
  const next = copyJob(job);
  next.updatedAt = at;
  const assigned = copyLiveTask(task);
  assigned.actualStatus = "assigned";
  assigned.nodeId = nodeId;
  assigned.updatedAt = at;
  return advanced(withTask(state, next, assigned));
}

/** Gives a failed Job a new task and a fresh retry budget. Its earlier tasks stay unchanged. */
function reopen<S extends JobPolicy>(
  state: JobState<S>,
  { deadlineSeconds, includesCancelled }: RetryEvent<When>,
  acceptedAt: Instant,
  nextTaskId: string | undefined,
): Transition<S> {
  const {
    reason: _reason,
    snooze: _snooze,
    completedAt: _completedAt,
    suspendedAt: _suspendedAt,
    ...job
  } = state.job;
  const last = lastTask(state);
  if (job.deletedAt !== undefined) return ignored(state, "alreadyDeleted");
  if (!hasJobEnded(job.status)) return ignored(state, "notForward");
  const mayReopen = job.status === "failed" || (includesCancelled && job.status === "cancelled");
  if (!mayReopen) return ignored(state, "jobEnded");
  // A Job fails at its deadline while its attempt is still stopping. Attempts must not overlap.
  if (!hasTaskEnded(last.actualStatus)) return ignored(state, "tooEarly");
  const at = Math.max(acceptedAt, last.updatedAt);
  const task = retryTask(state, at, nextTaskId);
  const budget: Mutable<RetryBudget> = { startedAt: at, earlierTasks: task.restartCount };
  if (deadlineSeconds !== undefined) {
    budget.deadlineSeconds = Math.min(Math.ceil(deadlineSeconds), MAX_SECONDS);
  }
  const reopened: Job<S> = {
    ...job,
    status: "pending",
    attempts: 1,
    ignoredFailures: 0,
    taskIds: [...job.taskIds, task.id],
    budget,
    updatedAt: at,
  };
  return advanced({ v: 1, job: reopened, tasks: [...state.tasks, task] }, [startEffect(task)]);
}

/** Keeps tasks from being assigned. A task that already runs is not stopped. */
function suspend<S extends JobPolicy>(state: JobState<S>, at: Instant): Transition<S> {
  const { job } = state;
  if (hasJobEnded(job.status)) return ignored(state, "jobEnded");
  if (job.suspendedAt !== undefined) return ignored(state, "alreadySuspended");
  const next = copyJob(job);
  next.suspendedAt = at;
  next.updatedAt = at;
  return advanced(withJob(state, next));
}

/** Ends a suspension, and requests the start of a pending task again. */
function resume<S extends JobPolicy>(state: JobState<S>, at: Instant): Transition<S> {
  const { suspendedAt, ...job } = state.job;
  if (hasJobEnded(job.status)) return ignored(state, "jobEnded");
  if (suspendedAt === undefined) return ignored(state, "notSuspended");
  const next = copyJob<S>(job);
  next.updatedAt = at;
  const task = lastTask(state);
  if (task.actualStatus !== "pending") return advanced(withJob(state, next));
  const startable = copyLiveTask(task);
  startable.updatedAt = at;
  return advanced(withTask(state, next, startable), [startEffect(startable)]);
}

function notAState(): StateError {
  return new StateError([
    problem("shape.type", "", "this is not the state of a Job", {
      help: "read stored data with parseJobState",
    }),
  ]);
}
