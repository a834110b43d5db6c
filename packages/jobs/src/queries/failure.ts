import { checkObject, checkString } from "@mesh/input";
import type { IgnoredReason } from "../model/event.ts";
import type { FailureReason, JobReason, JobState } from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";
import { ruleFor } from "../policy/retry.ts";

const explanations: Readonly<Record<JobReason | FailureReason | IgnoredReason, string>> = {
  backoffLimit: "the retry limit was reached",
  failurePolicy: "a failure rule says not to retry",
  deadlineExceeded: "the deadline has passed",
  nodeLost: "the node was lost",
  outOfMemory: "the memory limit was exceeded",
  neverStarted: "the task never started",
  engineError: "the node or its engine failed",
  unknown: "the task's outcome is unknown",
  unknownTask: "the Job has no such task",
  taskOver: "the task has already ended",
  jobEnded: "the Job has already ended",
  notForward: "the task already has this status or a later one",
  tooEarly: "it is too early",
  suspended: "the Job is suspended",
  alreadySuspended: "the Job is already suspended",
  notSuspended: "the Job is not suspended",
  alreadyDeleted: "the Job is already being deleted",
};

/**
 * Why the Job or its last finished attempt failed, unless the work exited by itself. Where there is
 * a reason, `lastExitCode` may be a placeholder or belong to an earlier attempt.
 */
export function failureReasonOf(state: JobState<JobPolicy>): FailureReason | undefined {
  const { job, tasks } = checkObject(state, "state");
  if (job.reason === "deadlineExceeded") return job.reason;
  return [...tasks].reverse().find(({ exitCode }) => exitCode !== undefined)?.failureReason;
}

/** Why a failed Job was not retried, unless it had no retries, or the report of its end says so. */
export function explainNoRetry({ job, tasks }: JobState<JobPolicy>): string | undefined {
  const hadNoRetry = job.reason === "backoffLimit" && tasks.length === 1;
  const rule = ruleFor(job.spec, tasks.at(-1) ?? {});
  const wasPermanent = job.reason === "failurePolicy" && rule?.action !== "Fail";
  return hadNoRetry || wasPermanent ? undefined : job.reason && explainJobReason(job.reason);
}

/**
 * A failure in one line: its reason and message, or else its exit code, or else an empty string.
 */
export function explainFailure(failure: {
  readonly reason?: FailureReason | undefined;
  readonly message?: string | undefined;
  readonly exitCode?: number | undefined;
}): string {
  const { reason, message, exitCode } = checkObject(failure, "failure");
  const parts = [reason && explainJobReason(reason), message?.split("\n")[0]];
  return parts.filter(Boolean).join(": ") || (exitCode ? `exit code ${exitCode}` : "");
}

/** A reason as readable text: why a Job or a task failed, or why an event was ignored. */
export function explainJobReason(reason: JobReason | FailureReason | IgnoredReason): string {
  return explanations[checkString(reason, "reason")];
}
