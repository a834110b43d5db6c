// Not an entry of the published package: the packages that use it bundle these functions.

export { awaitsFirstStart, rescheduleJob } from "./lifecycle/reschedule.ts";
export { fitText, MAX_MESSAGE_BYTES, wholeMs } from "./parse/bounds.ts";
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
export { ruleFor } from "./policy/retry.ts";
export { freezeSuspicion, isLossTimeout, placeInQueue } from "./queries/lost-attempts.ts";
