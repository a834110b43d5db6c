// The rules that only Mesh's own runtimes call. This entry is not published: each package that
// imports it bundles a copy, so nothing here may keep state or throw this package's error classes.

export { type BackfillPlan, planBackfill, provesGap } from "./decide/backfill.ts";
export { heldOccurrences } from "./decide/held.ts";
export { overrunAt } from "./decide/overrun.ts";
export { isCatchingUp, nextPace, policyNow } from "./decide/pace.ts";
export { continuesBacklog } from "./decide/turns.ts";
export { DEPLOY_MS, skipAbsence } from "./edit/backlog.ts";
export { ineffectiveSettings } from "./edit/ineffective-settings.ts";
export { resolveOccurrence } from "./explain/decision.ts";
export { explainHeld, explainPace, type Held } from "./explain/pace.ts";
export { explainWait, type RunTimes } from "./explain/wait.ts";
export { type DueJobs, decideBacklog } from "./flow/backlog.ts";
export {
  changeGroupLimits,
  checkGroupLimitChanges,
  limitsOfGroup,
  type Rate,
  totalRateOf,
} from "./flow/group-limits.ts";
export { checkLimitChanges } from "./flow/limits.ts";
export { applyPatch, type LimitPatch, patchOf, replacingPatch } from "./flow/override.ts";
export {
  compareQueued,
  type Debounce,
  debouncedDueAt,
  decideWait,
  type QueuePosition,
  type WaitFacts,
  type WaitReason,
} from "./flow/queue.ts";
export {
  carryQueueStarts,
  carryStarts,
  groupRateChange,
  type RateChange,
} from "./flow/rate-change.ts";
export {
  backfillName,
  occurrenceName,
  rerunName,
  scheduleOfRun,
  secondsSuffix,
  triggerName,
} from "./model/names.ts";
export type { Pace } from "./model/pace.ts";
export { allowsOverlap, defaultMissed, mayHaveSeconds } from "./model/spec.ts";
export { spreadOffsetMs } from "./model/state.ts";
export { timesOf } from "./model/window.ts";
export { checkSettings } from "./parse/settings.ts";
