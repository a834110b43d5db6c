import type { Instant } from "@mesh/input";
import type { Evidence, Outcome } from "../model/decision.ts";
import type { Interval } from "../model/interval.ts";
import { occurrenceName, secondsSuffix } from "../model/names.ts";
import type { ScheduleState } from "../model/state.ts";

/** Adds the outcomes that the concurrency policy gives, and returns the ids of the runs to stop. */
export function addPolicyOutcomes(evidence: Evidence, outcomes: Outcome[]): readonly string[] {
  const { active, due, schedule } = evidence;
  const oldest = due[0];
  if (oldest === undefined) return [];
  const isFree = active.length === 0;
  // `Allow`, `Forbid` and `Replace` do not count a run that is stopping.
  const notStopping = isFree ? active : active.filter(({ status }) => status !== "stopping");
  const policy = schedule.spec.concurrencyPolicy ?? "Allow";
  switch (policy) {
    case "Allow":
      createRuns(evidence, due.length, outcomes);
      return [];
    case "Forbid":
      if (notStopping.length === 0) createRuns(evidence, due.length, outcomes);
      else addOutcome(outcomes, "hold", "activeRun", due);
      return [];
    case "Replace":
      createRuns(evidence, due.length, outcomes);
      // If the first name is taken, no run was created, so no run is stopped either.
      return isNameTaken(evidence, oldest) ? [] : notStopping.map(({ id }) => id);
    case "Skip":
      if (!isFree) addOutcome(outcomes, "skip", "activeRun", due);
      else if (createRuns(evidence, 1, outcomes)) {
        addOutcome(outcomes, "skip", "olderStarted", due.slice(1));
      }
      return [];
    case "Queue":
      if (!isFree) addOutcome(outcomes, "hold", "activeRun", due.slice(0, 1));
      if (!isFree || createRuns(evidence, 1, outcomes)) {
        addOutcome(outcomes, "hold", "queued", due.slice(1));
      }
      return [];
    case "Supersede":
      // If the name is taken, the new run could not start, so the old one is not stopped.
      if (isFree || isNameTaken(evidence, oldest)) {
        createRuns(evidence, 1, outcomes);
        return [];
      }
      addOutcome(outcomes, "hold", "activeRun", due);
      return notStopping.map(({ id }) => id);
  }
}

/**
 * With `missed: "Latest"`: all occurrences that were missed since the last run, including those of
 * this decision. The next run reports them as `standsFor`, even if that run has to wait.
 */
export function passedOverIn({ rules, schedule, expired }: Evidence): Interval | undefined {
  const { spec, passedOver: before } = schedule;
  // Version 1 of the rules has no `standsFor`, and its evidence must replay to the same decision.
  if (rules === 1 || spec.missed !== "Latest") return undefined;
  if (before === undefined || expired === undefined) return before ?? expired;
  return {
    firstAt: before.firstAt,
    lastAt: expired.lastAt,
    count: before.count + expired.count,
    countIsExact: before.countIsExact && expired.countIsExact,
  };
}

/**
 * Creates the runs of the first `count` due occurrences, and returns whether it created them all.
 * If the name of a run is taken, its occurrence is held, and so are all later ones: the checkpoint
 * can only move over occurrences that are decided.
 */
function createRuns(evidence: Evidence, count: number, outcomes: Outcome[]): boolean {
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

const nameOfRun = ({ spec }: ScheduleState, at: Instant): string =>
  occurrenceName(spec.name, at) + secondsSuffix(at);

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
