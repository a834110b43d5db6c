import type { Instant, When } from "@mesh/input";
import type { SnoozeEvent, TaskBeginning, TaskEnding, TaskReport } from "../model/event.ts";
import {
  copyJob,
  copyLiveTask,
  firstStartsOf,
  hasJobEnded,
  type JobState,
  type JobWaitFor,
  lastTask,
  type Task,
  withTask,
} from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";
import { fitDelayMs, fitText, fitWaitEnd } from "../parse/bounds.ts";
import { backoffMs, decideRetry, type RetryDecision } from "../policy/retry.ts";
import { newTask, retryTask } from "./create.ts";
import { startEffect } from "./effect.ts";
import { endedTask, finishAfterEnd } from "./ending.ts";
import { advanced, ignored, type Transition } from "./outcome.ts";

/** The order of a live task's statuses. A report cannot move the task back. */
const rank = { pending: 0, assigned: 1, running: 2, healthy: 3 } as const;

/** Applies a report about the current task to that task and to its Job. */
export function applyReport<S extends JobPolicy>(
  state: JobState<S>,
  report: TaskReport,
  at: Instant,
  nextTaskId: string | undefined,
): Transition<S> {
  switch (report.status) {
    case "running":
    case "healthy":
      return begin(state, report, at);
    case "stopped":
    case "failed":
    case "removed":
      return hasJobEnded(state.job.status)
        ? finishAfterEnd(state, report, at)
        : finish(state, report, at, nextTaskId);
  }
}

/**
 * Makes the current task pending again until `until`. No task is added, so a snooze uses no attempt
 * and does not grow the state.
 */
export function snooze<S extends JobPolicy>(
  state: JobState<S>,
  { until, isCounted, reason, waits }: SnoozeEvent<When>,
  at: Instant,
  nextTaskId: string | undefined,
): Transition<S> {
  const { id, jobId, restartCount, createdAt, actualStatus, desiredStatus } = lastTask(state);
  if (actualStatus === "pending") return ignored(state, "notForward");
  // A task that was asked to stop cannot escape its cancellation or deadline.
  if (desiredStatus === "removed") return applyReport(state, { status: "removed" }, at, nextTaskId);
  const [firstStartedAt] = firstStartsOf([lastTask(state)]);
  const task = {
    ...newTask({ id, jobId, restartCount, now: at, notBefore: fitWaitEnd(until, at) }),
    createdAt,
    snoozedAt: at,
    ...(firstStartedAt !== undefined && { firstStartedAt }),
  };
  const job = copyJob(state.job);
  job.status = "pending";
  job.updatedAt = at;
  if (job.snooze || isCounted || reason || waits?.length) {
    const count = (job.snooze?.count ?? 0) + (isCounted ? 1 : 0);
    job.snooze = {
      count,
      ...(reason && { reason: fitText(reason) }),
      ...(waits?.length && { waits: waits.map(storedWait) }),
    };
  }
  return advanced(
    withTask(state, job, task),
    job.suspendedAt === undefined ? [startEffect(task)] : undefined,
  );
}

/** A copy of the wait with only its known fields, because `parseJobState` refuses any others. */
function storedWait(wait: JobWaitFor<When>): JobWaitFor {
  const { kind, name } = wait;
  if (kind === "message") {
    const { key } = wait;
    return { kind, name, ...(key !== undefined && { key }), until: fitWaitEnd(wait.until) };
  }
  return { kind, name, call: wait.call, count: wait.count + 0, onFailure: wait.onFailure };
}

/** Applies a `running` or `healthy` report: the task has started, so its Job is running. */
function begin<S extends JobPolicy>(
  state: JobState<S>,
  report: TaskBeginning,
  at: Instant,
): Transition<S> {
  const task = lastTask(state);
  if (hasJobEnded(state.job.status)) return ignored(state, "jobEnded");
  if (rank[report.status] <= rank[task.actualStatus as keyof typeof rank]) {
    return ignored(state, "notForward");
  }
  const job = copyJob(state.job);
  job.status = "running";
  job.updatedAt = at;
  const begun = copyLiveTask(task);
  begun.actualStatus = report.status;
  begun.updatedAt = at;
  begun.startedAt ??= at;
  if (report.containerId) begun.containerId = report.containerId;
  return advanced(withTask(state, job, begun));
}

/** Applies the report that the current task has ended. The Job succeeds, is retried or fails. */
function finish<S extends JobPolicy>(
  state: JobState<S>,
  report: TaskEnding,
  at: Instant,
  nextTaskId: string | undefined,
): Transition<S> {
  const task = lastTask(state);
  const ending = effectiveEnding(task, report);
  const ended = endedTask(task, ending, at);
  const job = copyJob(state.job);
  job.lastExitCode = ended.exitCode as number;
  job.updatedAt = at;
  if (ending.status === "stopped" && ending.exitCode === 0) {
    job.status = "succeeded";
    job.completedAt = at;
    return advanced(withTask(state, job, ended));
  }
  const decision: RetryDecision = ending.isPermanent
    ? { retry: false, reason: "failurePolicy" }
    : decideRetry(state.job, ended, at, ending.isWorkerError);
  if (decision.retry === false) {
    job.status = "failed";
    job.reason = decision.reason;
    job.completedAt = at;
    return advanced(withTask(state, job, ended));
  }
  const isCounted = decision.retry === "counted";
  const requestedMs = fitDelayMs(ending.retryAfterMs);
  const delayMs = requestedMs ?? (isCounted ? backoffMs(state.job) : 0);
  const isDelayed = delayMs > 0 || requestedMs !== undefined;
  const next = retryTask(state, at, nextTaskId, isDelayed ? at + delayMs : undefined);
  job.status = "pending";
  if (isCounted) job.attempts += 1;
  else job.ignoredFailures += 1;
  job.taskIds = [...job.taskIds, next.id];
  const tasks = state.tasks.slice();
  tasks[tasks.length - 1] = ended;
  tasks.push(next);
  return advanced(
    { v: 1, job, tasks },
    job.suspendedAt === undefined ? [startEffect(next)] : undefined,
  );
}

/**
 * The report as it counts for a Job that has not ended. Only the attempt's deadline asks the task
 * of such a Job to stop, so a task that was asked has failed, whatever it reports. A `removed`
 * report counts as a failure too.
 */
function effectiveEnding(
  task: Task,
  report: TaskEnding,
): Exclude<TaskEnding, { status: "removed" }> {
  if (task.desiredStatus === "removed") {
    return { ...report, status: "failed", reason: "deadlineExceeded", isWorkerError: false };
  }
  return report.status === "removed" ? { status: "failed" } : report;
}
