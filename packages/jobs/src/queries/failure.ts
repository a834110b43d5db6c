import type { FailureReason, JobState } from "../model/job.ts";
import { explainJobReason } from "../model/reason.ts";
import type { JobPolicy } from "../model/spec.ts";

/**
 * Why the Job or its last finished attempt failed, unless the work exited by itself. Where there is
 * a reason, `lastExitCode` may be a placeholder or belong to an earlier attempt.
 */
export function failureReasonOf({ job, tasks }: JobState<JobPolicy>): FailureReason | undefined {
  if (job.reason === "deadlineExceeded") return job.reason;
  return [...tasks].reverse().find(({ exitCode }) => exitCode !== undefined)?.failureReason;
}

/** A failure in one line: its reason and message, or else its exit code. Empty if it has none. */
export function explainFailure(failure: {
  readonly reason?: FailureReason | undefined;
  readonly message?: string | undefined;
  readonly exitCode?: number | undefined;
}): string {
  const { reason, message, exitCode } = failure;
  const parts = [reason && explainJobReason(reason), message?.split("\n")[0]];
  return parts.filter(Boolean).join(": ") || (exitCode ? `exit code ${exitCode}` : "");
}
