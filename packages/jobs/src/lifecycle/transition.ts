import { type Instant, problem } from "@mesh/input";
import type { CancelEvent, TransitionEvent } from "../model/event.ts";
import { isJobEvent } from "../model/event.ts";
import {
  copyJob,
  copyLiveTask,
  currentTask,
  isTerminalJob,
  isTerminalTask,
  type JobState,
  withJob,
  withTask,
} from "../model/job.ts";
import type { IgnoredReason } from "../model/reason.ts";
import type { JobPolicy } from "../model/spec.ts";
import { StateError, TransitionError } from "../parse/errors.ts";
import { startEffect } from "./effect.ts";
import { cancel, passTime, remove } from "./ending.ts";
import { advanced, ignored, type Transition } from "./outcome.ts";
import { reopen } from "./reopen.ts";
import { receive } from "./report.ts";
import { snooze } from "./snooze.ts";

/**
 * The state after an event, the effects to perform after you have stored it, and when to send
 * `timeReached`. Events that are late, repeated or about an earlier task are normal: the outcome is
 * `ignored`, the state does not change, and `reason` says why. If `event.at` is earlier than the
 * Job's `updatedAt`, the time of `updatedAt` is used. `nextTaskId` is the id of the new task if the
 * event leads to a retry; `<jobId>-<n>` if absent. Throws a `TransitionError` for a value that is
 * not an event, and for a task id that was used before.
 */
export function transitionJob<S extends JobPolicy>(
  state: JobState<S>,
  event: TransitionEvent,
  options: { readonly nextTaskId?: string | undefined } = {},
): Transition<S> {
  if (!isJobEvent(event)) throw notAnEvent();
  if (typeof state?.job !== "object") throw notAState();
  const { job } = state;
  // JSON has no minus zero; adding 0 turns it into an ordinary zero.
  const at = Math.max(event.at, job.updatedAt) + 0;
  switch (event.type) {
    case "taskAssigned":
    case "taskSnoozed":
    case "taskReported": {
      const reason = reasonToIgnore(state, event.taskId);
      if (reason !== undefined) return ignored(state, reason);
      if (event.type === "taskSnoozed") return snooze(state, event, at, options.nextTaskId);
      return event.type === "taskAssigned"
        ? assign(state, event.nodeId, at)
        : receive(state, event, at, options.nextTaskId);
    }
    case "retryRequested":
      return reopen(state, event, at, options.nextTaskId);
    case "cancelRequested":
      return cancel(state, at, (event as CancelEvent).message);
    case "deleteRequested":
      return remove(state, at);
    case "suspendRequested":
      return suspend(state, at);
    case "resumeRequested":
      return resume(state, at);
    case "timeReached":
      return passTime(state, at);
  }
}

function notAnEvent(): TransitionError {
  return new TransitionError([
    problem("job.event", "", "this is not a job event", {
      help: "read untyped data with parseJobEvent, which says what is wrong with it",
    }),
  ]);
}

function notAState(): StateError {
  return new StateError([
    problem("shape.type", "", "this is not the state of a Job", {
      help: "read stored data with parseJobState",
    }),
  ]);
}

/** Why events about this task are ignored, if they are. Only the last task can still change. */
function reasonToIgnore(state: JobState<JobPolicy>, taskId: string): IgnoredReason | undefined {
  const task = currentTask(state);
  if (task.id === taskId) return isTerminalTask(task.actualStatus) ? "taskOver" : undefined;
  return state.job.taskIds.includes(taskId) ? "taskOver" : "unknownTask";
}

function assign<S extends JobPolicy>(
  state: JobState<S>,
  nodeId: string,
  at: Instant,
): Transition<S> {
  const { job } = state;
  const task = currentTask(state);
  if (isTerminalJob(job.status)) return ignored(state, "jobEnded");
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

function suspend<S extends JobPolicy>(state: JobState<S>, at: Instant): Transition<S> {
  const { job } = state;
  if (isTerminalJob(job.status)) return ignored(state, "jobEnded");
  if (job.suspendedAt !== undefined) return ignored(state, "alreadySuspended");
  const next = copyJob(job);
  next.suspendedAt = at;
  next.updatedAt = at;
  return advanced(withJob(state, next));
}

function resume<S extends JobPolicy>(state: JobState<S>, at: Instant): Transition<S> {
  const { suspendedAt, ...job } = state.job;
  if (isTerminalJob(job.status)) return ignored(state, "jobEnded");
  if (suspendedAt === undefined) return ignored(state, "notSuspended");
  const next = copyJob<S>(job);
  next.updatedAt = at;
  const task = currentTask(state);
  if (task.actualStatus !== "pending") return advanced(withJob(state, next));
  const startable = copyLiveTask(task);
  startable.updatedAt = at;
  return advanced(withTask(state, next, startable), [startEffect(startable)]);
}
