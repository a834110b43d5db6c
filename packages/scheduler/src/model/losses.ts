import type { Instant } from "@mesh/input";
import {
  currentTask,
  explainJobReason,
  type FailureReason,
  type JobReason,
  type TaskEnding,
} from "@mesh/jobs";
import { attemptDeadlineOf, attemptLimits, isLossTimeout, ruleFor } from "@mesh/jobs/internal";
import { readJob, type WorkState } from "./job-state.ts";
import type { JobRecord } from "./records.ts";

// Both messages are stored, and `isLossMessage` recognizes them, so their wording must not change.

/** The end of an attempt whose process died or released it. It is not counted. */
export const LOST = {
  status: "failed",
  reason: "nodeLost",
  message: "its lease expired: the process died, blocked its event loop or lost the database",
  keepsPlace: true,
} as const satisfies TaskEnding & { readonly keepsPlace: true };

const TIMED_OUT = {
  status: "failed",
  reason: "deadlineExceeded",
  message: "timed out: its worker was lost again, so the handler may block the event loop",
} as const satisfies TaskEnding;

/**
 * The claimed Job with its timeout as its deadline, so that other processes enforce it. Only the
 * worker that isolates a suspect stores this: one that was merely claimed is not blamed for a loss.
 */
export function withStoredTimeout(record: JobRecord): JobRecord {
  const state = readJob(record);
  const { endsAt } = attemptLimits(state.job, currentTask(state).startedAt as Instant);
  return { ...record, deadlineAt: endsAt };
}

/** How an attempt ends whose lease has expired. */
export function lossOf(record: JobRecord, at: Instant): TaskEnding {
  const state = readJob(record);
  // An attempt that was already asked to stop has no deadline left.
  const isEnforced = (attemptDeadlineOf(state) ?? record.deadlineAt) === record.deadlineAt;
  return state.job.status === "running" && isEnforced && isLossTimeout(state, at)
    ? TIMED_OUT
    : LOST;
}

/** Whether an attempt with this message was lost with a worker of the library. */
export const isLossMessage = (message: string | undefined): boolean =>
  message === LOST.message || message === TIMED_OUT.message;

/** A reason in words. Only the fleet has nodes: its Jobs count their losses, and have no leases. */
export function explainCause(reason: JobReason | FailureReason, state: WorkState): string {
  const { job, tasks } = state;
  if (reason === "failurePolicy") return explainNoRetry(state);
  if (reason !== "nodeLost") return explainJobReason(reason);
  const isOnNode = job.spec.countsLost && !tasks.some(({ message }) => isLossMessage(message));
  return isOnNode ? explainJobReason(reason) : "the worker was lost";
}

/** A `PermanentError` and a failed dependency are stored with the same reason as a rule. */
function explainNoRetry(state: WorkState): string {
  const task = currentTask(state);
  const isByRule = ruleFor(state.job.spec, task)?.action === "Fail";
  if (isByRule) return "its failurePolicy says not to retry";
  // The result of such an attempt is not known, as after a restore.
  if (task.failureReason === "unknown" || task.failureReason === "nodeLost")
    return "a retry could repeat its work";
  return task.nodeId === undefined ? "a dependency did not succeed" : "its error is permanent";
}
