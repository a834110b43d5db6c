// Not an entry of the published package: `@mesh/scheduler` bundles these functions.

export {
  attemptLimits,
  deadlineStartAt,
  deadlineWithDelay,
  deadlineWithoutDelay,
  postponedDeadline,
  type StartTimes,
  ttlSecondsOf,
} from "./policy/deadlines.ts";
