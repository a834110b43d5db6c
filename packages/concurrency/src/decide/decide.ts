import { checkObject, type Diagnostic, type Instant, type When } from "@mesh/input";
import type {
  ActiveRun,
  Decision,
  Evidence,
  Outcome,
  OutcomeReason,
  Wake,
} from "../model/decision.ts";
import type { ScheduleState } from "../model/state.ts";
import { checkEvidence, findInvalidFields } from "../parse/arguments.ts";
import { ScheduleStateError } from "../parse/errors.ts";
import { findContradictions } from "../parse/invariants.ts";
import { collectEvidence, type DecideOptions } from "./evidence.ts";
import { addPolicyOutcomes, passedOverIn } from "./policy.ts";

/**
 * What to do now with each due occurrence of a schedule. `active` lists all its runs that are
 * pending, running or stopping, also those that were triggered manually. The call stores nothing
 * and mutates nothing, so it can be repeated. The time it takes grows with the number of due
 * occurrences, of which it examines no more than `missedScheduleLimit`. Throws a `TypeError` or
 * `RangeError` for an invalid argument, and a `ScheduleStateError` for a state that contradicts
 * itself. An expression or zone that `createSchedule` would reject gives a `CronSyntaxError` or
 * `TimeZoneError`.
 *
 * @example
 * const { outcomes, schedule, wake } = decideSchedule(state, [], { now });
 */
export function decideSchedule(
  state: ScheduleState,
  active: readonly ActiveRun<When | null | undefined>[],
  options: DecideOptions,
): Decision {
  return decideFrom(collectEvidence(state, active, options));
}

/**
 * The decision that was made from this evidence, computed again without zone data. It is always the
 * same, also in later releases, because the evidence names the version of the rules.
 * Throws a `ScheduleStateError` if the facts contradict each other.
 */
export function replayDecision(evidence: Evidence): Decision {
  checkEvidence(evidence, "evidence");
  const problems: Diagnostic[] = [];
  findInvalidFields(evidence.schedule, "/schedule", problems);
  if (problems.length > 0) throw new ScheduleStateError("evidence", problems);
  return decideFrom(evidence);
}

/**
 * The type of the Job event that stops the runs in `stopRunIds`. `Replace` deletes them.
 * `Supersede` cancels them, so that their records are kept.
 */
export function stopRequest(decision: Decision): "deleteRequested" | "cancelRequested" {
  const { schedule } = checkObject(decision, "decision");
  return schedule.spec.concurrencyPolicy === "Supersede" ? "cancelRequested" : "deleteRequested";
}

/** Computes the decision from the evidence alone, so that a replay gives the same result. */
function decideFrom(evidence: Evidence): Decision {
  const problems: Diagnostic[] = [];
  findContradictions(evidence, problems);
  if (problems.length > 0) throw new ScheduleStateError("evidence", problems);
  const { schedule, now, baseAt } = evidence;
  const outcomes: Outcome[] = [];
  addExpiredAndSuperseded(evidence, outcomes);
  const stopRunIds = addPolicyOutcomes(evidence, outcomes);
  const firstHeld = outcomes.findIndex(({ outcome }) => outcome === "hold");
  const decision = {
    v: 1,
    outcomes,
    stopRunIds,
    schedule: advance(evidence, outcomes, firstHeld),
    wake: wakeAfter(evidence, outcomes[firstHeld]?.reason),
    evidence,
  } as const;
  if (evidence.excluded !== undefined) return withExcluded(decision, outcomes[firstHeld]);
  return baseAt > now && !schedule.spec.suspended ? { ...decision, clockBehind: true } : decision;
}

/** The schedule with a new checkpoint, and without the periods of its backlog that this ends. */
function withCheckpoint(schedule: ScheduleState, lastScheduleAt: Instant): ScheduleState {
  if (schedule.backlog === undefined) return { ...schedule, lastScheduleAt };
  const { backlog: before, ...rest } = schedule;
  const backlog = before.filter(({ through }) => through > lastScheduleAt);
  return { ...rest, lastScheduleAt, ...(backlog.length > 0 && { backlog }) };
}

/** Adds the outcomes of occurrences that are too old or replaced by a newer one. */
function addExpiredAndSuperseded(
  { expired, superseded, schedule, now, offsetMs = 0 }: Evidence,
  outcomes: Outcome[],
): void {
  if (expired !== undefined) {
    const { startingDeadlineSeconds: deadline } = schedule.spec;
    // The deadline is the reason only if all of them are older than it allows.
    const tooOld = deadline !== undefined && now - offsetMs - expired.lastAt > deadline * 1000;
    outcomes.push({ outcome: "expire", ...expired, reason: tooOld ? "deadline" : "missed" });
  }
  if (superseded !== undefined) {
    outcomes.push({ outcome: "supersede", ...superseded, reason: "newerDue" });
  }
}

/**
 * The schedule's next state. The checkpoint moves to the last decided occurrence before the first
 * held one, so that held occurrences stay due.
 */
function advance(
  evidence: Evidence,
  outcomes: readonly Outcome[],
  firstHeld: number,
): ScheduleState {
  const { schedule } = evidence;
  const final = outcomes[(firstHeld < 0 ? outcomes.length : firstHeld) - 1];
  const held = outcomes[firstHeld];
  const { concurrencyPolicy, missed } = schedule.spec;
  const awaitsStop =
    concurrencyPolicy === "Supersede" && missed === "None" && held?.reason === "activeRun";
  const heldAt = awaitsStop ? lastOf(held) : undefined;
  const starts = outcomes.some(({ outcome }) => outcome === "create");
  const passedOver = starts ? undefined : passedOverIn(evidence);
  const next = final === undefined ? schedule : withCheckpoint(schedule, lastOf(final));
  if (heldAt === schedule.heldAt && passedOver === schedule.passedOver) return next;
  const { heldAt: _, passedOver: __, ...rest } = next;
  return {
    ...rest,
    ...(heldAt === undefined ? {} : { heldAt }),
    ...(passedOver === undefined ? {} : { passedOver }),
  };
}

function lastOf(outcome: Outcome): Instant {
  return outcome.outcome === "create" ? outcome.at : outcome.lastAt;
}

/**
 * When to decide again: when a run ends, if occurrences wait for one; immediately, if
 * `missedScheduleLimit` left some undecided; otherwise at the next occurrence or excluded date.
 */
function wakeAfter(
  { truncated, now, nextAt, nextExcludedAt }: Evidence,
  heldBecause: OutcomeReason | undefined,
): Wake {
  if (heldBecause === "activeRun" || heldBecause === "queued") return { kind: "runEnd" };
  if (truncated && heldBecause === undefined) return { kind: "at", at: now };
  const at = nextExcludedAt ?? nextAt;
  return at === undefined ? { kind: "edit" } : { kind: "at", at };
}

/** Moves the checkpoint over the excluded dates that precede the first held occurrence. */
function withExcluded(decision: Decision, held: Outcome | undefined): Decision {
  const heldAt = held?.outcome === "hold" ? held.firstAt : Infinity;
  const excluded = decision.evidence.excluded?.filter(({ lastAt }) => lastAt < heldAt) ?? [];
  const last = excluded.at(-1);
  if (last === undefined) return decision;
  const lastScheduleAt = Math.max(decision.schedule.lastScheduleAt ?? last.lastAt, last.lastAt);
  return { ...decision, excluded, schedule: withCheckpoint(decision.schedule, lastScheduleAt) };
}
