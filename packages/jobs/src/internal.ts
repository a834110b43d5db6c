// The rules that only Mesh's own runtimes call. This entry is not published: each package that
// imports it bundles a copy, so nothing here may keep state or throw this package's error classes.

export { awaitsFirstStart, rescheduleJob } from "./lifecycle/reschedule.ts";
export { withoutCancellation, withoutLoss } from "./lifecycle/undo-ending.ts";
export { firstStartsOf } from "./model/job.ts";
export {
  backoffLimitOf,
  DEFAULT_REQUESTS,
  limitOf,
  RESOURCE_KINDS,
  type ResourceKind,
  withDefaultRequests,
} from "./model/spec.ts";
export { fitText, MAX_MESSAGE_BYTES, wholeMs } from "./parse/bounds.ts";
export { checkUnusedDelays, MAX_DELAYS } from "./parse/delay-list.ts";
export { shapesOfRetries, withoutNullSettings } from "./parse/spec.ts";
export {
  attemptDeadlineOf,
  attemptLimits,
  deadlineStartAt,
  deadlineWithDelay,
  deadlineWithoutDelay,
  isPastStartDeadline,
  postponedDeadline,
  type StartTimes,
  startLimitOf,
  startWindowMs,
  ttlSecondsOf,
} from "./policy/deadlines.ts";
export { mergeDefaults } from "./policy/defaults.ts";
export { addRefusal, extraDelayMs, isPersistent, type Refusals } from "./policy/refusals.ts";
export { retryDelaySeconds, ruleFor } from "./policy/retry.ts";
export { awaitsAttempt } from "./queries/active-run.ts";
export { decideApplication } from "./queries/apply.ts";
export { type ChildrenFacts, decideChildren } from "./queries/children.ts";
export {
  type Dependency,
  type DependencyFailurePolicy,
  decideDependencies,
} from "./queries/dependencies.ts";
export { type RunFacts, runEnvironment } from "./queries/environment.ts";
export { explainNoRetry } from "./queries/failure.ts";
export {
  crashIsolationMs,
  freezeSuspicion,
  isLossTimeout,
  isRetriedIfLost,
  lateSuccess,
  placeInQueue,
} from "./queries/lost-attempts.ts";
export { budgetOf, isCurrentRound, type Round, roundOf } from "./queries/rounds.ts";
export { decideStart } from "./queries/start.ts";
