import type { FailureReason, JobReason } from "./job.ts";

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

const words: Readonly<Record<JobReason | FailureReason | IgnoredReason, string>> = {
  backoffLimit: "the retry limit was reached",
  failurePolicy: "a failure rule says not to retry",
  deadlineExceeded: "the deadline has passed",
  nodeLost: "the node was lost",
  outOfMemory: "the memory limit was exceeded",
  neverStarted: "the task never started",
  engineError: "the container engine failed",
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

/** A reason as readable text: why a Job or a task failed, or why an event was ignored. */
export function explainJobReason(reason: JobReason | FailureReason | IgnoredReason): string {
  return words[reason];
}
