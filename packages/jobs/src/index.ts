// A Job is a plain JSON state, and this package is the function that advances it:
//
//   createJob(spec, context)    -> { state, effects, wake }
//   transitionJob(state, event) -> { state, effects, wake }
//
// The caller stores the state, performs the effects (start or stop a task), and sends the event
// `timeReached` at `wake`. Each attempt is one task, and only the newest task can be live.
// A late or repeated event is ignored, so it is safe to deliver an event more than once.
// `nextRetry` applies the same retry rules without a state.
//
// Start with `model/job.ts` for the state, then `lifecycle/transition.ts` for the events.

export type { Diagnostic, Instant, Position, When } from "@mesh/input";
export { archiveTasks } from "./lifecycle/archive.ts";
export { type Creation, createJob } from "./lifecycle/create.ts";
export { type JobEffect, pendingEffects } from "./lifecycle/effect.ts";
export type { Transition } from "./lifecycle/outcome.ts";
export { promoteJob } from "./lifecycle/promote.ts";
export { transitionJob } from "./lifecycle/transition.ts";
export type {
  CancelEvent,
  IgnoredReason,
  JobEvent,
  RetryEvent,
  SnoozeEvent,
  StopEvent,
  TaskBeginning,
  TaskEnding,
  TaskReport,
  TransitionEvent,
} from "./model/event.ts";
export {
  type ArchivedTasks,
  assignableAt,
  currentTask,
  type FailureReason,
  isTerminalJob,
  isTerminalTask,
  type Job,
  type JobReason,
  type JobState,
  type JobStatus,
  type JobWaitFor,
  type RetryBudget,
  type Snooze,
  type Task,
  type TaskStatus,
} from "./model/job.ts";
export type {
  Backoff,
  FailurePolicy,
  FailureRule,
  HostFolder,
  ImagePullPolicy,
  JobPolicy,
  JobSpec,
  PlacementConstraint,
  ResourceLimits,
  Resources,
  SecretReference,
  VolumeClaim,
} from "./model/spec.ts";
export {
  type ErrorData,
  isJobSpecError,
  isStateError,
  isTransitionError,
  JobSpecError,
  StateError,
  TransitionError,
} from "./parse/errors.ts";
export { parseJobEvent } from "./parse/event.ts";
export { parseRetryAfter } from "./parse/retry-after.ts";
export { parseJobState } from "./parse/state.ts";
export { deadlineOf } from "./policy/deadlines.ts";
export { isLastAttempt, type NextRetry } from "./policy/retry.ts";
export { type ActiveRun, activeRun } from "./queries/active-run.ts";
export { explainFailure, explainJobReason, failureReasonOf } from "./queries/failure.ts";
export { type NextRetryOptions, nextRetry } from "./queries/next-retry.ts";
