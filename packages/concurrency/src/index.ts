// A schedule is a plain JSON state, and this package decides what to do with its due occurrences:
//
//   createSchedule(spec, { uid, now })     -> state
//   decideSchedule(state, active, { now }) -> { outcomes, stopRunIds, schedule, wake, evidence }
//
// A decision has two steps. The first collects the evidence: which occurrences are due, missed or
// too old. The second applies the concurrency policy to that evidence alone, so `replayDecision`
// can repeat it later without zone data. The caller stores the decision in one transaction.
//
// Start with `model/decision.ts`, then `decide/decide.ts` and `decide/policy.ts`. `decide/turns.ts`
// says when the created runs start. `flow/` is independent of schedules: it decides how many queued
// Jobs may start within their limits.

export type { Diagnostic, Instant, When } from "@mesh/input";
export {
  type ClockRecovery,
  type DecidedRow,
  recoverClock,
  rememberDecided,
} from "./decide/clock-recovery.ts";
export { decideSchedule, replayDecision, stopRequest } from "./decide/decide.ts";
export type { DecideOptions } from "./decide/evidence.ts";
export { nextOccurrenceOf } from "./decide/evidence.ts";
export type { SimulatedStep } from "./decide/simulate.ts";
export { simulate } from "./decide/simulate.ts";
export { catchUpRuns, decideTurns, type TurnRun, type Turns } from "./decide/turns.ts";
export { checkSchedule } from "./edit/check-schedule.ts";
export type { ScheduleEdit } from "./edit/schedule.ts";
export {
  createSchedule,
  restoreSchedule,
  resumeSchedule,
  suspendSchedule,
  updateSchedule,
} from "./edit/schedule.ts";
export { explainDecision, explainOccurrence, explainReason } from "./explain/decision.ts";
export type { GroupLimitChanges, GroupLimits } from "./flow/group-limits.ts";
export { checkFlowLimits, type FlowLimits, type LimitChanges } from "./flow/limits.ts";
export { decideStarts, type FlowFacts, type FlowUsage, type StartDecision } from "./flow/starts.ts";
export type {
  ActiveRun,
  Decision,
  Evidence,
  Outcome,
  OutcomeReason,
  Wake,
} from "./model/decision.ts";
export type { Interval } from "./model/interval.ts";
export type {
  ConcurrencyPolicy,
  DaylightSaving,
  MissedRuns,
  ScheduleInput,
  ScheduleSpec,
} from "./model/spec.ts";
export type { Period, ScheduleState, StartOrigin } from "./model/state.ts";
export { baseOf } from "./model/state.ts";
export {
  isScheduleSpecError,
  isScheduleStateError,
  ScheduleSpecError,
  ScheduleStateError,
} from "./parse/errors.ts";
export { parseEvidence, parseScheduleState } from "./parse/stored-data.ts";
