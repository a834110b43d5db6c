import { checkList, checkObject, checkString, checkTime, type Instant } from "@mesh/input";
import type { JobPolicy, JobSpec } from "./spec.ts";

/**
 * The status of a Job. `succeeded` is final. So are `failed` and `cancelled`, unless the event
 * `retryRequested` reopens the Job.
 */
export type JobStatus = "pending" | "running" | "succeeded" | "failed" | "cancelled";

/** The status of a task. `stopped`, `failed` and `removed` are final. */
export type TaskStatus =
  "pending" | "assigned" | "running" | "healthy" | "stopped" | "failed" | "removed";

/** Why a Job has failed. */
export type JobReason = "backoffLimit" | "failurePolicy" | "deadlineExceeded";

/** Why a task has failed, as far as it is known. */
export type FailureReason =
  "nodeLost" | "outOfMemory" | "neverStarted" | "deadlineExceeded" | "engineError" | "unknown";

/** Everything that you store for a Job, as plain JSON. Read it back with `parseJobState`. */
export interface JobState<S extends JobPolicy = JobSpec> {
  readonly v: 1;
  readonly job: Job<S>;
  /** In the order of `job.taskIds`. Only the last one can be live. */
  readonly tasks: readonly Task[];
}

/** A Job: its `spec`, which never changes, and what has happened to it so far. */
export interface Job<S extends JobPolicy = JobSpec> {
  readonly id: string;
  readonly namespace: string;
  readonly spec: S;
  readonly status: JobStatus;
  /** Number of attempts that count, from 1 to `backoffLimit` + 1. The current one is included. */
  readonly attempts: number;
  /** Number of failures that the failure policy ignored: at most its `maxIgnored`. */
  readonly ignoredFailures: number;
  /**
   * The ids of `tasks`, oldest first. Each counted attempt and each ignored failure has one task.
   */
  readonly taskIds: readonly string[];
  /** Set by `archiveTasks`: the oldest tasks, which `taskIds` and `tasks` no longer list. */
  readonly archived?: ArchivedTasks;
  /** Set by `retryRequested`, which restarts `attempts`, `ignoredFailures` and the deadline. */
  readonly budget?: RetryBudget;
  /** Set by a `taskSnoozed` with `isCounted`, `reason` or `waits`. Cleared by `retryRequested`. */
  readonly snooze?: Snooze;
  readonly lastExitCode?: number;
  readonly reason?: JobReason;
  readonly suspendedAt?: Instant;
  readonly deletedAt?: Instant;
  readonly createdAt: Instant;
  readonly updatedAt: Instant;
  readonly completedAt?: Instant;
}

/** How often a Job has snoozed, and why it did so last. */
export interface Snooze {
  /** How many of the Job's `taskSnoozed` events had `isCounted`. */
  readonly count: number;
  readonly reason?: string;
  /**
   * The messages or children that the Job waits for. When a message arrives or the children have
   * ended, end the snooze with `promoteJob`.
   */
  readonly waits?: readonly JobWaitFor[];
}

/** What a snoozed Job waits for, other than a time. */
export type JobWaitFor<Time = Instant> =
  | {
      readonly kind: "message";
      readonly name: string;
      /** The key of the call that waits, or null if it has none. Absent if it is unknown. */
      readonly key?: string | null;
      readonly until: Time;
    }
  | {
      readonly kind: "children";
      readonly name: string;
      /** Identifies the children that were created together. */
      readonly call: string;
      readonly count: number;
      readonly onFailure: "Fail" | "Continue";
    };

/**
 * The start of a Job's current retry budget: the fresh attempts and deadline that `retryRequested`
 * gave it.
 */
export interface RetryBudget {
  readonly startedAt: Instant;
  /** Number of tasks that belong to earlier budgets. */
  readonly earlierTasks: number;
  /** Replaces the spec's `activeDeadlineSeconds`. */
  readonly deadlineSeconds?: number;
}

/** A summary of the tasks that `archiveTasks` took out of a state. */
export interface ArchivedTasks {
  readonly count: number;
  /** How many of the archived tasks had started. */
  readonly started: number;
  /** The earliest start among the archived tasks. */
  readonly firstStartedAt?: Instant;
}

/** One attempt at a Job's work. It never changes after it has ended. */
export interface Task {
  readonly id: string;
  readonly jobId: string;
  readonly actualStatus: TaskStatus;
  /** `removed` if the task was asked to stop. */
  readonly desiredStatus: "running" | "removed";
  readonly nodeId?: string;
  readonly containerId?: string;
  /** Number of tasks that the Job had before this one. */
  readonly restartCount: number;
  readonly exitCode?: number;
  readonly failureReason?: FailureReason;
  /** The text that came with the report of the end, such as an error message. */
  readonly message?: string;
  /** The task may not be assigned before this instant, because the retry is delayed. */
  readonly notBefore?: Instant;
  /** When the task last snoozed: it gave up its worker, to start again at `notBefore`. */
  readonly snoozedAt?: Instant;
  readonly createdAt: Instant;
  readonly updatedAt: Instant;
  /** Set by a snooze, which clears `startedAt`: when the task started for the first time. */
  readonly firstStartedAt?: Instant;
  /** When the task started, or resumed after its last snooze. Its deadline counts from here. */
  readonly startedAt?: Instant;
  readonly finishedAt?: Instant;
}

/** True if a Job with this status has ended. Only `retryRequested` can then change it. */
export function isTerminalJob(status: JobStatus): boolean {
  return hasJobEnded(checkString(status, "status"));
}

/** True if a task with this status has ended. A task that has not ended is live. */
export function isTerminalTask(status: TaskStatus): boolean {
  return hasTaskEnded(checkString(status, "status"));
}

/** The newest task. Every Job has one, and no other task can be live. */
export function currentTask(state: JobState<JobPolicy>): Task {
  checkList(state?.tasks, "state.tasks");
  return lastTask(state);
}

// The next three functions are the ones above without their argument checks. A transition checks
// its arguments once, and then calls these many times.

export function hasJobEnded(status: JobStatus): boolean {
  return status === "succeeded" || status === "failed" || status === "cancelled";
}

export function hasTaskEnded(status: TaskStatus): boolean {
  return status === "stopped" || status === "failed" || status === "removed";
}

export function lastTask({ tasks }: JobState<JobPolicy>): Task {
  return tasks[tasks.length - 1] as Task;
}

/** When each of these tasks first started, leaving out those that never did. */
export function firstStartsOf(tasks: readonly Task[]): readonly Instant[] {
  return tasks.flatMap((task) => task.firstStartedAt ?? task.startedAt ?? []);
}

/**
 * The instant from which the current task may be assigned to a node: its `notBefore`, or else the
 * time of its creation. `undefined` if it may not be assigned, because it already was, or because
 * the Job is suspended or has ended. The result depends on the state alone, so you can store it
 * with the state and sort a queue by it.
 */
export function assignableAt(state: JobState<JobPolicy>): Instant | undefined {
  checkState(state);
  const { actualStatus, notBefore, createdAt } = currentTask(state);
  const { status, suspendedAt } = state.job;
  if (actualStatus !== "pending" || suspendedAt !== undefined) return undefined;
  return isTerminalJob(status) ? undefined : (notBefore ?? createdAt);
}

/**
 * Throws a `TypeError` or `RangeError` unless the instants of the Job and its current task are
 * numbers, which they may not be in a state built from database columns. It runs before each
 * transition, so the full check is left to `parseJobState`.
 */
export function checkState(state: JobState<JobPolicy>): void {
  checkTask(currentTask(state));
  const {
    createdAt,
    updatedAt,
    completedAt = 0,
    suspendedAt = 0,
    deletedAt = 0,
    budget,
  } = checkObject(state.job, "state.job");
  checkTime(createdAt, "job.createdAt");
  checkTime(updatedAt, "job.updatedAt");
  checkTime(completedAt, "job.completedAt");
  checkTime(suspendedAt, "job.suspendedAt");
  checkTime(deletedAt, "job.deletedAt");
  if (budget) checkTime(budget.startedAt, "job.budget.startedAt");
}

export function checkTask(task: Task): void {
  const {
    createdAt,
    updatedAt,
    notBefore = 0,
    startedAt = 0,
    firstStartedAt = 0,
    snoozedAt = 0,
  } = checkObject(task, "state.tasks[]");
  checkTime(createdAt, "task.createdAt");
  checkTime(updatedAt, "task.updatedAt");
  checkTime(notBefore, "task.notBefore");
  checkTime(startedAt, "task.startedAt");
  checkTime(firstStartedAt, "task.firstStartedAt");
  checkTime(snoozedAt, "task.snoozedAt");
}

export type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/**
 * A mutable copy of the Job. It is built field by field, because adding a field to an object that
 * was made by spreading is about a hundred times slower.
 */
export function copyJob<S extends JobPolicy>(job: Job<S>): Mutable<Job<S>> {
  const copy: Mutable<Job<S>> = {
    id: job.id,
    namespace: job.namespace,
    spec: job.spec,
    status: job.status,
    attempts: job.attempts,
    ignoredFailures: job.ignoredFailures,
    taskIds: job.taskIds,
    createdAt: job.createdAt,
    updatedAt: job.updatedAt,
  };
  if (job.lastExitCode !== undefined) copy.lastExitCode = job.lastExitCode;
  if (job.budget !== undefined) copy.budget = job.budget;
  if (job.snooze !== undefined) copy.snooze = job.snooze;
  if (job.archived !== undefined) copy.archived = job.archived;
  if (job.reason !== undefined) copy.reason = job.reason;
  if (job.suspendedAt !== undefined) copy.suspendedAt = job.suspendedAt;
  if (job.deletedAt !== undefined) copy.deletedAt = job.deletedAt;
  if (job.completedAt !== undefined) copy.completedAt = job.completedAt;
  return copy;
}

/** A mutable copy of a live task. A live task has no exit code and no end to copy. */
export function copyLiveTask(task: Task): Mutable<Task> {
  const copy: Mutable<Task> = {
    id: task.id,
    jobId: task.jobId,
    actualStatus: task.actualStatus,
    desiredStatus: task.desiredStatus,
    restartCount: task.restartCount,
    createdAt: task.createdAt,
    updatedAt: task.updatedAt,
  };
  if (task.notBefore !== undefined) copy.notBefore = task.notBefore;
  if (task.snoozedAt !== undefined) copy.snoozedAt = task.snoozedAt;
  if (task.nodeId !== undefined) copy.nodeId = task.nodeId;
  if (task.containerId !== undefined) copy.containerId = task.containerId;
  if (task.firstStartedAt !== undefined) copy.firstStartedAt = task.firstStartedAt;
  if (task.startedAt !== undefined) copy.startedAt = task.startedAt;
  return copy;
}

/** The state with a changed Job and the same tasks. */
export function withJob<S extends JobPolicy>(state: JobState<S>, job: Job<S>): JobState<S> {
  return { v: 1, job, tasks: state.tasks };
}

/** The state with a changed Job and a changed current task. The earlier tasks stay the same. */
export function withTask<S extends JobPolicy>(
  state: JobState<S>,
  job: Job<S>,
  task: Task,
): JobState<S> {
  const tasks = state.tasks.slice();
  tasks[tasks.length - 1] = task;
  return { v: 1, job, tasks };
}

/** Whether the attempt ended because its worker or node disappeared. */
export function isLost(task: Task | undefined): task is Task {
  return task?.failureReason === "nodeLost";
}
