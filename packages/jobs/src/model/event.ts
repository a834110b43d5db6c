import type { Instant } from "@mesh/input";
import type { FailureReason, JobWaitFor } from "./job.ts";

/** A report that a task has started. */
export interface TaskBeginning {
  readonly status: "running" | "healthy";
  readonly containerId?: string | undefined;
}

/** A report that a task has ended. */
export type TaskEnding =
  | {
      readonly status: "stopped";
      readonly exitCode: number;
      /** A string to store with the task, such as an error message: at most 4 KiB of UTF-8. */
      readonly message?: string | undefined;
    }
  | {
      readonly status: "failed";
      readonly exitCode?: number | undefined;
      readonly reason?: FailureReason | undefined;
      /** Fails the Job without a retry, like a failure rule with the action `Fail`. */
      readonly isPermanent?: boolean | undefined;
      /**
       * The worker failed, not the work. Like a first failure rule with the action `Ignore`, so
       * `maxIgnored` applies. `isPermanent` takes precedence.
       */
      readonly isWorkerError?: boolean | undefined;
      /** Replaces the backoff, if a retry follows: whole milliseconds, from 0 to 10^12. */
      readonly retryAfterMs?: number | undefined;
      readonly message?: string | undefined;
    }
  | { readonly status: "removed" };

/** What happened to a task, as reported by its worker. */
export type TaskReport = TaskBeginning | TaskEnding;

/** Something that can change a Job. `at` is the instant at which you accept the event. */
export type JobEvent = { readonly at: Instant } & (
  | { readonly type: "taskAssigned"; readonly taskId: string; readonly nodeId: string }
  | ({ readonly type: "taskReported"; readonly taskId: string } & TaskReport)
  | {
      readonly type:
        | "cancelRequested"
        | "deleteRequested"
        | "suspendRequested"
        | "resumeRequested"
        | "timeReached";
    }
);

/**
 * Reopens a failed Job. It is the only event that undoes an end, so it is not a `JobEvent`, and
 * `parseJobEvent` does not accept it from a worker.
 */
export interface RetryEvent {
  readonly type: "retryRequested";
  readonly at: Instant;
  /** Whole seconds from `at` to the new deadline; the spec's `activeDeadlineSeconds` by default. */
  readonly deadlineSeconds?: number | undefined;
  /** Also reopens a cancelled Job, such as the child of a parent that is retried. */
  readonly includesCancelled?: boolean | undefined;
}

/** A running task asks to start again later, which costs no attempt. */
export interface SnoozeEvent {
  readonly type: "taskSnoozed";
  readonly taskId: string;
  readonly at: Instant;
  readonly until: Instant;
  /** These three are recorded in the Job's `snooze`. */
  readonly isCounted?: boolean | undefined;
  readonly reason?: string | undefined;
  readonly waits?: readonly JobWaitFor[] | undefined;
}

/** A cancellation with a reason, which is stored as the message of a task that had not started. */
export interface CancelEvent {
  readonly type: "cancelRequested";
  readonly at: Instant;
  readonly message?: string | undefined;
}

/** Every event that `transitionJob` accepts. */
export type TransitionEvent = JobEvent | RetryEvent | SnoozeEvent | CancelEvent;

/** Why an event was ignored. An ignored event changes nothing. */
export type IgnoredReason =
  | "unknownTask"
  | "taskOver"
  | "jobEnded"
  | "notForward"
  | "tooEarly"
  | "suspended"
  | "alreadySuspended"
  | "notSuspended"
  | "alreadyDeleted";
