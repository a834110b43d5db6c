export type { Diagnostic, Instant, Position } from "@mesh/input";
export { archiveTasks } from "./lifecycle/archive.ts";
export { type Creation, createJob } from "./lifecycle/create.ts";
export { type JobEffect, pendingEffects } from "./lifecycle/effect.ts";
export type { Transition } from "./lifecycle/outcome.ts";
export { transitionJob } from "./lifecycle/transition.ts";
export { assignableAt } from "./model/assignable-at.ts";
export type { CancelEvent, SnoozeEvent, TransitionEvent } from "./model/event.ts";
export {
  type JobEvent,
  parseJobEvent,
  type RetryEvent,
  type TaskBeginning,
  type TaskEnding,
  type TaskReport,
} from "./model/event.ts";
export {
  type ArchivedTasks,
  currentTask,
  type FailureReason,
  isTerminalJob,
  isTerminalTask,
  type Job,
  type JobReason,
  type JobState,
  type JobStatus,
  type RetryBudget,
  type Task,
  type TaskStatus,
} from "./model/job.ts";
export { explainJobReason, type IgnoredReason } from "./model/reason.ts";
export type {
  Backoff,
  FailurePolicy,
  FailureRule,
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
export { parseJobState } from "./parse/state.ts";
export { deadlineOf, retryDelaySeconds } from "./policy/retry.ts";
export { type ActiveRun, activeRun } from "./queries/active-run.ts";
export { decideApplication, type JobApplication } from "./queries/apply.ts";
export {
  type Dependency,
  type DependencyDecision,
  decideDependencies,
} from "./queries/dependencies.ts";
export { attemptEnvironment, type RunFacts, runEnvironment } from "./queries/environment.ts";
export { explainFailure, failureReasonOf } from "./queries/failure.ts";
export { crashIsolationMs, lateSuccess } from "./queries/lost-attempts.ts";
export { decideStart, type StartFacts } from "./queries/start.ts";
