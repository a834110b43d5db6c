import type { Instant } from "@mesh/input";
import type { FailureReason, JobWaitFor } from "./job.ts";

/** A report that a task has started. */
export interface TaskBeginning {
  readonly status: "running" | "healthy";
  readonly containerId?: string | undefined;
}

/**
 * A report that a task has ended: the work exited by itself (`stopped`), it could not run or finish
 * (`failed`), or the task is gone (`removed`). Only `stopped` with exit code 0 is a success.
 *
 * `isPermanent`, `isWorkerError` and `retryAfterMs` decide what follows a failure. They have no
 * effect on a success, or on a Job that has already ended, for example by a cancellation.
 */
export type TaskEnding =
  | {
      readonly status: "stopped";
      /** A number that is not an integer of 32 bits counts as 1. */
      readonly exitCode: number;
      /**
       * A string to store with the task, such as an error message. It is cut to 4 KiB of UTF-8,
       * NUL is removed, and half a surrogate pair becomes U+FFFD.
       */
      readonly message?: string | undefined;
      /** Fails the Job without a retry, like a failure rule with the action `Fail`. */
      readonly isPermanent?: boolean | undefined;
      /**
       * The worker failed, not the work. Like a first failure rule with the action `Ignore`, so
       * `maxIgnored` applies. `isPermanent` takes precedence.
       */
      readonly isWorkerError?: boolean | undefined;
      /**
       * Replaces the backoff, if a retry follows. It is rounded up and limited to 10^12, about 31
       * years. A negative delay means now, and with `NaN` the backoff applies.
       */
      readonly retryAfterMs?: number | undefined;
    }
  | {
      readonly status: "failed";
      /** The exit code to record for the failure. Defaults to 1. */
      readonly exitCode?: number | undefined;
      readonly reason?: FailureReason | undefined;
      /** A string to store with the task, such as an error message. It is cut to 4 KiB of UTF-8. */
      readonly message?: string | undefined;
      /** Fails the Job without a retry. */
      readonly isPermanent?: boolean | undefined;
      /** The worker failed, not the work, so the failure is ignored up to `maxIgnored` times. */
      readonly isWorkerError?: boolean | undefined;
      /** Replaces the backoff, as in a `stopped` report. */
      readonly retryAfterMs?: number | undefined;
    }
  | { readonly status: "removed" };

/** What happened to a task, as reported by its worker. */
export type TaskReport = TaskBeginning | TaskEnding;

/**
 * Something that can change a Job. `at` is the instant at which you accept the event. `Time` is the
 * type of an event's times: `transitionJob` takes any `When`.
 */
export type JobEvent<Time = Instant> = { readonly at: Time } & (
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
 * `parseJobEvent` does not accept it from a worker. The Job gets a new task, and its `attempts`,
 * `ignoredFailures`, backoff and deadline start again. The event is ignored for an active Job
 * (`notForward`), a succeeded one or, without `includesCancelled`, a cancelled one (`jobEnded`), a
 * deleted one (`alreadyDeleted`), and while the last task is live (`tooEarly`).
 */
export interface RetryEvent<Time = Instant> {
  readonly type: "retryRequested";
  readonly at: Time;
  /** Seconds from `at` to the new deadline, rounded up; `activeDeadlineSeconds` by default. */
  readonly deadlineSeconds?: number | undefined;
  /** Also reopens a cancelled Job, such as the child of a parent that is retried. */
  readonly includesCancelled?: boolean | undefined;
}

/**
 * A running task asks to start again later, which costs no attempt. The task keeps its id, so
 * `transitionJob` cannot recognize a late report from before the snooze: drop those yourself.
 */
export interface SnoozeEvent<Time = Instant> {
  readonly type: "taskSnoozed";
  readonly taskId: string;
  readonly at: Time;
  /**
   * When the task may start again, rounded up to a millisecond. A time that has passed means `at`,
   * and `Infinity` means the end of the year 9999.
   */
  readonly until: Time;
  /**
   * Whether this snooze adds one to the Job's `snooze.count`. `reason` and `waits` are stored in
   * the Job's `snooze` too.
   */
  readonly isCounted?: boolean | undefined;
  readonly reason?: string | undefined;
  readonly waits?: readonly JobWaitFor<Time>[] | undefined;
}

/** A cancellation with a reason, which is stored as the message of a task that had not started. */
export interface CancelEvent<Time = Instant> {
  readonly type: "cancelRequested";
  readonly at: Time;
  readonly message?: string | undefined;
}

/**
 * A `stopped` report whose exit code is optional. A missing code counts as 0, which is a success,
 * unless the report sets `isPermanent` or `isWorkerError`: then it counts as 1.
 */
export interface StopEvent<Time = Instant>
  extends Omit<Extract<TaskEnding, { status: "stopped" }>, "exitCode"> {
  readonly type: "taskReported";
  readonly taskId: string;
  readonly at: Time;
  readonly exitCode?: number | undefined;
}

/** The events that `transitionJob` accepts, other than `StopEvent`. */
export type TransitionEvent<Time = Instant> =
  JobEvent<Time> | RetryEvent<Time> | SnoozeEvent<Time> | CancelEvent<Time>;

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
