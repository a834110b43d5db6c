export type { Diagnostic, Instant, Position } from "@mesh/input";
export { type ActiveRun, activeRun } from "./active-run.ts";
export { decideApplication, type JobApplication } from "./apply.ts";
export { archiveTasks } from "./archive.ts";
export { assignableAt } from "./assignable-at.ts";
export { type Creation, createJob } from "./create.ts";
export { type Dependency, type DependencyDecision, decideDependencies } from "./dependencies.ts";
export { type JobEffect, pendingEffects } from "./effect.ts";
export { attemptEnvironment, type RunFacts, runEnvironment } from "./environment.ts";
export {
  type ErrorData,
  isJobSpecError,
  isStateError,
  isTransitionError,
  JobSpecError,
  StateError,
  TransitionError,
} from "./errors.ts";
export type { CancelEvent, SnoozeEvent, TransitionEvent } from "./event.ts";
export {
  type JobEvent,
  parseJobEvent,
  type RetryEvent,
  type TaskBeginning,
  type TaskEnding,
  type TaskReport,
} from "./event.ts";
export { explainFailure, failureReasonOf } from "./failure.ts";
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
} from "./job.ts";
export { crashIsolationMs, lateSuccess } from "./lost-attempts.ts";
export type { Transition } from "./outcome.ts";
export { explainJobReason, type IgnoredReason } from "./reason.ts";
export { deadlineOf, retryDelaySeconds } from "./retry.ts";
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
} from "./spec.ts";
export { decideStart, type StartFacts } from "./start.ts";
export { parseJobState } from "./state.ts";
export { transitionJob } from "./transition.ts";
