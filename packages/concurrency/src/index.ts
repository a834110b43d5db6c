export type { Diagnostic, Instant } from "@mesh/input";
export {
  type ClockRecovery,
  type DecidedRow,
  recoverClock,
  rememberDecided,
} from "./decide/clock-recovery.ts";
export type { Decision, Outcome, OutcomeReason, Wake } from "./decide/decide.ts";
export { decideSchedule, replayDecision, stopRequest } from "./decide/decide.ts";
export type { ActiveRun, DecideOptions, DueSet, Evidence } from "./decide/evidence.ts";
export { dueSet } from "./decide/evidence.ts";
export { policyBesideRequestedRun, startableRuns } from "./decide/requested-runs.ts";
export type { SimulatedStep } from "./decide/simulate.ts";
export { simulate } from "./decide/simulate.ts";
export { checkSchedule } from "./edit/check-schedule.ts";
export type { ScheduleEdit, ScheduleState } from "./edit/schedule.ts";
export {
  baseOf,
  createSchedule,
  resetCheckpoint,
  restoreSchedule,
  resumeSchedule,
  suspendSchedule,
  updateSchedule,
} from "./edit/schedule.ts";
export {
  explainDecision,
  explainOccurrence,
  explainReason,
  resolveOccurrence,
} from "./explain/decision.ts";
export { explainWait, type RunTimes } from "./explain/wait.ts";
export { type BacklogDecision, type DueJobs, decideBacklog } from "./flow/backlog.ts";
export { checkFlowLimits, type FlowLimits } from "./flow/limits.ts";
export {
  compareQueued,
  type Debounce,
  debouncedDueAt,
  decideWait,
  type QueuePosition,
  type WaitFacts,
  type WaitReason,
} from "./flow/queue.ts";
export { type CountedStarts, carryStarts, type RateChange } from "./flow/rate-change.ts";
export {
  dealStarts,
  decideStarts,
  type FlowFacts,
  type FlowUsage,
  type StartDecision,
} from "./flow/starts.ts";
export {
  backfillName,
  occurrenceName,
  rerunName,
  scheduleOfRun,
  secondsSuffix,
  triggerName,
} from "./model/names.ts";
export { spreadOffsetMs } from "./model/spread.ts";
export type { Interval } from "./model/window.ts";
export {
  isScheduleSpecError,
  isScheduleStateError,
  ScheduleSpecError,
  ScheduleStateError,
} from "./parse/errors.ts";
export type {
  ConcurrencyPolicy,
  DaylightSaving,
  MissedRuns,
  ScheduleInput,
  ScheduleSpec,
} from "./parse/spec.ts";
export { parseEvidence, parseScheduleState } from "./parse/stored-data.ts";
