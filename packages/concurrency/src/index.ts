export type { Diagnostic, Instant } from "@mesh/input";
export { checkSchedule } from "./check-schedule.ts";
export {
  type ClockRecovery,
  type DecidedRow,
  recoverClock,
  rememberDecided,
} from "./clock-recovery.ts";
export type { Decision, Outcome, OutcomeReason, Wake } from "./decide.ts";
export { decideSchedule, replayDecision, stopRequest } from "./decide.ts";
export {
  isScheduleSpecError,
  isScheduleStateError,
  ScheduleSpecError,
  ScheduleStateError,
} from "./errors.ts";
export type { ActiveRun, DecideOptions, DueSet, Evidence } from "./evidence.ts";
export { dueSet } from "./evidence.ts";
export {
  explainDecision,
  explainOccurrence,
  explainReason,
  resolveOccurrence,
} from "./explain.ts";
export { explainWait, type RunTimes } from "./explain-wait.ts";
export { type BacklogDecision, type DueJobs, decideBacklog } from "./flow-backlog.ts";
export { checkFlowLimits, type FlowLimits } from "./flow-limits.ts";
export {
  compareQueued,
  type Debounce,
  debouncedDueAt,
  decideWait,
  type QueuePosition,
  type WaitFacts,
  type WaitReason,
} from "./flow-queue.ts";
export { type CountedStarts, carryStarts, type RateChange } from "./flow-rate-change.ts";
export {
  dealStarts,
  decideStarts,
  type FlowFacts,
  type FlowUsage,
  type StartDecision,
} from "./flow-starts.ts";
export {
  backfillName,
  occurrenceName,
  rerunName,
  scheduleOfRun,
  secondsSuffix,
  triggerName,
} from "./names.ts";
export { policyBesideRequestedRun, startableRuns } from "./requested-runs.ts";
export type {
  ConcurrencyPolicy,
  DaylightSaving,
  MissedRuns,
  ScheduleInput,
  ScheduleSpec,
} from "./schedule-spec.ts";
export type { ScheduleEdit, ScheduleState } from "./schedule-state.ts";
export {
  baseOf,
  createSchedule,
  resetCheckpoint,
  restoreSchedule,
  resumeSchedule,
  suspendSchedule,
  updateSchedule,
} from "./schedule-state.ts";
export type { SimulatedStep } from "./simulate.ts";
export { simulate } from "./simulate.ts";
export { spreadOffsetMs } from "./spread.ts";
export { parseEvidence, parseScheduleState } from "./stored-data.ts";
export type { Interval } from "./window.ts";
