import { type FailureReason, failureReasonOf, type JobState } from "@mesh/jobs";

const LABELS: Readonly<Record<FailureReason, string>> = {
  deadlineExceeded: "timeout",
  nodeLost: "node-lost",
  outOfMemory: "out-of-memory",
  neverStarted: "never-started",
  engineError: "engine-error",
  unknown: "unknown",
};

/** The exit code, or one word for the reason where the work did not exit by itself. */
export function exitText(exitCode?: number, reason?: FailureReason): string | number | undefined {
  return reason === undefined ? exitCode : (LABELS[reason] ?? reason);
}

export const jobExitText = (state: JobState): string | number | undefined =>
  exitText(state.job.lastExitCode, failureReasonOf(state));
