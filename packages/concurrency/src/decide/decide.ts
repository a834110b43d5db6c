import type { Diagnostic, Instant } from "@mesh/input";
import type { ScheduleState } from "../edit/schedule.ts";
import { occurrenceName, secondsSuffix } from "../model/names.ts";
import type { Interval } from "../model/window.ts";
import { findWrongMembers } from "../parse/arguments.ts";
import { ScheduleStateError } from "../parse/errors.ts";
import { findContradictions } from "../parse/invariants.ts";
import { type ActiveRun, type DecideOptions, type Evidence, gatherEvidence } from "./evidence.ts";

/** What happens to one occurrence, or to several in a row. */
export type Outcome =
  | {
      readonly outcome: "create";
      readonly at: Instant;
      readonly runName: string;
      readonly reason: "due";
      /** With `missed: "Latest"`: the missed occurrences that this run replaces. */
      readonly standsFor?: Interval;
    }
  | (Interval & { readonly outcome: "skip"; readonly reason: "activeRun" | "olderStarted" })
  | (Interval & {
      readonly outcome: "hold";
      readonly reason: "activeRun" | "queued" | "nameTaken" | "afterHeld";
    })
  | (Interval & { readonly outcome: "supersede"; readonly reason: "newerDue" })
  | (Interval & {
      readonly outcome: "expire";
      readonly reason: "missed" | "deadline" | "suspended" | "edited" | "restored";
    });

/** Why an occurrence has its outcome. `explainReason` formats it as readable text. */
export type OutcomeReason = Outcome["reason"];

/** When to decide again: at an instant, when a run ends, or only after an edit of the schedule. */
export type Wake =
  | { readonly kind: "at"; readonly at: Instant }
  | { readonly kind: "runEnd" }
  | { readonly kind: "edit" };

/** A decision about a schedule. Store all of it in one transaction, with the runs it creates. */
export interface Decision {
  readonly v: 1;
  /** Oldest first. All outcomes are final except `hold`: held occurrences stay due. */
  readonly outcomes: readonly Outcome[];
  /** Occurrences on excluded dates, one interval for each date. They are final, like a `skip`. */
  readonly excluded?: readonly Interval[];
  /** The ids of the runs to stop. `stopRequest` says how. */
  readonly stopRunIds: readonly string[];
  /** The next state of the schedule. */
  readonly schedule: ScheduleState;
  readonly wake: Wake;
  /** Present if the clock is behind the schedule's base, so that nothing could be decided. */
  readonly clockBehind?: true;
  readonly evidence: Evidence;
}

/**
 * What to do now with each due occurrence of a schedule. `active` lists all its runs that are
 * pending, running or stopping, also those that were triggered manually. The call stores nothing
 * and changes nothing, so it can be repeated. The time it takes grows with the number of due
 * occurrences, of which it looks at no more than `missedScheduleLimit`. Throws a `TypeError` or
 * `RangeError` for an invalid argument, and a `ScheduleStateError` for a state that contradicts
 * itself. An expression or zone that `createSchedule` would reject gives a `CronSyntaxError` or
 * `TimeZoneError`.
 *
 * @example
 * const { outcomes, schedule, wake } = decideSchedule(state, [], { now });
 */
export function decideSchedule(
  state: ScheduleState,
  active: readonly ActiveRun[],
  options: DecideOptions,
): Decision {
  return decideFrom(gatherEvidence(state, active, options), []);
}

/**
 * The decision that was made from this evidence, computed again without zone data. It is always the
 * same, also in later releases, because the evidence names the version of the rules.
 * Throws a `ScheduleStateError` if the facts contradict each other.
 */
export function replayDecision(evidence: Evidence): Decision {
  const problems: Diagnostic[] = [];
  findWrongMembers(evidence.schedule, "/schedule", problems);
  return decideFrom(evidence, problems);
}

function decideFrom(evidence: Evidence, problems: Diagnostic[]): Decision {
  findContradictions(evidence, problems);
  if (problems.length > 0) throw new ScheduleStateError("evidence", problems);
  const { schedule, now, baseAt } = evidence;
  const outcomes: Outcome[] = [];
  addPassedOver(evidence, outcomes);
  const stopRunIds = applyPolicy(evidence, outcomes);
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

/** Moves the checkpoint over the excluded dates that precede the first held occurrence. */
function withExcluded(decision: Decision, held: Outcome | undefined): Decision {
  const heldAt = held?.outcome === "hold" ? held.firstAt : Infinity;
  const excluded = decision.evidence.excluded?.filter(({ lastAt }) => lastAt < heldAt) ?? [];
  const last = excluded.at(-1);
  if (last === undefined) return decision;
  const lastScheduleAt = Math.max(decision.schedule.lastScheduleAt ?? last.lastAt, last.lastAt);
  return { ...decision, excluded, schedule: { ...decision.schedule, lastScheduleAt } };
}

/**
 * The type of the Job event that stops the runs in `stopRunIds`. `Replace` deletes them.
 * `Supersede` cancels them, so that their records are kept.
 */
export function stopRequest({ schedule }: Decision): "deleteRequested" | "cancelRequested" {
  return schedule.spec.concurrencyPolicy === "Supersede" ? "cancelRequested" : "deleteRequested";
}

/** Adds the outcomes that the concurrency policy gives, and returns the ids of the runs to stop. */
function applyPolicy(evidence: Evidence, outcomes: Outcome[]): readonly string[] {
  const { active, due, schedule } = evidence;
  const oldest = due[0];
  if (oldest === undefined) return [];
  const isFree = active.length === 0;
  // `Allow`, `Forbid` and `Replace` do not count a run that is stopping.
  const notStopping = isFree ? active : active.filter(({ status }) => status !== "stopping");
  const policy = schedule.spec.concurrencyPolicy ?? "Allow";
  switch (policy) {
    case "Allow":
      create(evidence, due.length, outcomes);
      return [];
    case "Forbid":
      if (notStopping.length === 0) create(evidence, due.length, outcomes);
      else addOutcome(outcomes, "hold", "activeRun", due);
      return [];
    case "Replace":
      create(evidence, due.length, outcomes);
      // If the first name is taken, no run was created, so no run is stopped either.
      return isNameTaken(evidence, oldest) ? [] : notStopping.map(({ id }) => id);
    case "Skip":
      if (!isFree) addOutcome(outcomes, "skip", "activeRun", due);
      else if (create(evidence, 1, outcomes)) {
        addOutcome(outcomes, "skip", "olderStarted", due.slice(1));
      }
      return [];
    case "Queue":
      if (!isFree) addOutcome(outcomes, "hold", "activeRun", due.slice(0, 1));
      if (!isFree || create(evidence, 1, outcomes)) {
        addOutcome(outcomes, "hold", "queued", due.slice(1));
      }
      return [];
    case "Supersede":
      // If the name is taken, the new run could not start, so the old one is not stopped.
      if (isFree || isNameTaken(evidence, oldest)) {
        create(evidence, 1, outcomes);
        return [];
      }
      addOutcome(outcomes, "hold", "activeRun", due);
      return notStopping.map(({ id }) => id);
  }
}

/**
 * Creates the runs of the first `count` due occurrences, and returns whether it created them all.
 * If the name of a run is taken, its occurrence is held, and so are all later ones: the checkpoint
 * can only move over occurrences that are decided.
 */
function create(evidence: Evidence, count: number, outcomes: Outcome[]): boolean {
  const { due, namesInUse, schedule } = evidence;
  const standsFor = passedOverIn(evidence);
  const taken = namesInUse && new Set(namesInUse);
  for (let i = 0; i < count; i++) {
    const at = due[i] as Instant;
    const runName = nameOfRun(schedule, at);
    if (taken?.has(runName)) {
      addOutcome(outcomes, "hold", "nameTaken", [at]);
      addOutcome(outcomes, "hold", "afterHeld", due.slice(i + 1));
      return false;
    }
    outcomes.push(
      standsFor === undefined
        ? { outcome: "create", at, runName, reason: "due" }
        : { outcome: "create", at, runName, reason: "due", standsFor },
    );
  }
  return true;
}

function nameOfRun({ spec }: ScheduleState, at: Instant): string {
  const name = occurrenceName(spec.name, at);
  return spec.everySeconds === undefined ? name : name + secondsSuffix(at);
}

function isNameTaken({ namesInUse, schedule }: Evidence, at: Instant): boolean {
  return namesInUse?.includes(nameOfRun(schedule, at)) ?? false;
}

/** Adds one outcome for all these occurrences together, or nothing if there are none. */
function addOutcome<O extends "skip" | "hold">(
  outcomes: Outcome[],
  outcome: O,
  reason: Extract<Outcome, { outcome: O }>["reason"],
  due: readonly Instant[],
): void {
  const firstAt = due[0];
  if (firstAt === undefined) return;
  const lastAt = due[due.length - 1] as Instant;
  const added = { outcome, firstAt, lastAt, count: due.length, countIsExact: true, reason };
  outcomes.push(added as Extract<Outcome, { outcome: O }>);
}

/** Adds the outcomes of occurrences that are too old or replaced by a newer one. */
function addPassedOver(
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
 * With `missed: "Latest"`: everything that was passed over since the last run, up to and including
 * this decision. The next run replaces all of it, even if that run has to wait.
 */
function passedOverIn({ rules, schedule, expired }: Evidence): Interval | undefined {
  const { spec, passedOver: before } = schedule;
  // Version 1 of the rules did not have this.
  if (rules === 1 || spec.missed !== "Latest") return undefined;
  if (before === undefined || expired === undefined) return before ?? expired;
  return {
    firstAt: before.firstAt,
    lastAt: expired.lastAt,
    count: before.count + expired.count,
    countIsExact: before.countIsExact && expired.countIsExact,
  };
}

/** The next state. Its checkpoint is the last final occurrence before the first held one. */
function advance(
  evidence: Evidence,
  outcomes: readonly Outcome[],
  firstHeld: number,
): ScheduleState {
  const { schedule } = evidence;
  const final = outcomes[(firstHeld < 0 ? outcomes.length : firstHeld) - 1];
  const held = outcomes[firstHeld];
  const { concurrencyPolicy, missed } = schedule.spec;
  const waits =
    concurrencyPolicy === "Supersede" && missed === "None" && held?.reason === "activeRun";
  const heldAt = waits ? lastOf(held) : undefined;
  const starts = outcomes.some(({ outcome }) => outcome === "create");
  const passedOver = starts ? undefined : passedOverIn(evidence);
  const next = final === undefined ? schedule : { ...schedule, lastScheduleAt: lastOf(final) };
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

/** After a run's end if a run holds an occurrence; at once if the limit left some out. */
function wakeAfter(
  { truncated, now, nextAt, nextExcludedAt }: Evidence,
  heldBecause: OutcomeReason | undefined,
): Wake {
  if (heldBecause === "activeRun" || heldBecause === "queued") return { kind: "runEnd" };
  if (truncated && heldBecause === undefined) return { kind: "at", at: now };
  const at = nextExcludedAt ?? nextAt;
  return at === undefined ? { kind: "edit" } : { kind: "at", at };
}
