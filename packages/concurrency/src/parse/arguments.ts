import {
  argumentRangeError,
  argumentTypeError,
  checkInstant,
  checkText,
  type Diagnostic,
  type Instant,
  isInstant,
  problem,
} from "@mesh/input";
import type { ActiveRun } from "../model/decision.ts";
import { MAX_COUNT, MAX_LIMIT, MAX_SPREAD_SECONDS } from "../model/spec.ts";
import type { ScheduleState } from "../model/state.ts";
import type { Interval } from "../model/window.ts";
import { ScheduleStateError } from "./errors.ts";

// The facts of a decision are stored as evidence and may be read years later. So a value of a wrong
// type is refused at once, such as an instant that a database driver returned as a string.

const PARSE = { help: "read stored data with parseScheduleState" };

/** Throws a `ScheduleStateError` if a field that a decision needs has a wrong type or range. */
export function checkState(state: ScheduleState): void {
  const problems: Diagnostic[] = [];
  if (typeof state?.spec === "object" && state.spec !== null)
    findInvalidFields(state, "", problems);
  else problems.push(problem("state.invariant", "", "is not the state of a schedule", PARSE));
  if (problems.length > 0) throw new ScheduleStateError("schedule", problems);
}

/** Adds a problem for each invalid field. It runs with every decision, so it must be cheap. */
export function findInvalidFields(
  state: ScheduleState,
  pointer: string,
  problems: Diagnostic[],
): void {
  const { createdAt, lastScheduleAt, effectiveFrom, heldAt, passedOver, generation, spec } = state;
  const { missedScheduleLimit, startingDeadlineSeconds, suspended } = spec;
  const check = (holds: boolean, field: string): void => {
    if (holds) return;
    problems.push(problem("state.invariant", `${pointer}/${field}`, "has an invalid value"));
  };
  check(isInstant(createdAt), "createdAt");
  check(lastScheduleAt === undefined || isInstant(lastScheduleAt), "lastScheduleAt");
  check(effectiveFrom === undefined || isInstant(effectiveFrom), "effectiveFrom");
  check(heldAt === undefined || isInstant(heldAt), "heldAt");
  check(passedOver === undefined || isInterval(passedOver), "passedOver");
  check(isWhole(generation, 1, Number.MAX_SAFE_INTEGER), "generation");
  check(isAbsentOr(missedScheduleLimit, -MAX_COUNT, MAX_LIMIT), "spec/missedScheduleLimit");
  check(isAbsentOr(startingDeadlineSeconds, 0, MAX_COUNT), "spec/startingDeadlineSeconds");
  check(isAbsentOr(spec.spreadSeconds, 0, MAX_SPREAD_SECONDS), "spec/spreadSeconds");
  check(suspended === undefined || typeof suspended === "boolean", "spec/suspended");
}

/** A copy of the runs for the evidence. Other fields of the caller's objects are left out. */
export function copyRuns(active: readonly ActiveRun[]): readonly ActiveRun[] {
  // Most decisions have no active run, and even copying an empty list would cost noticeable time.
  if (checkList(active, "active").length === 0) return [];
  return Array.from(active, (run, i) => {
    const { id, status, occurrenceAt } = checkObject(run, `active[${i}]`);
    checkText(id, `active[${i}].id`);
    if (occurrenceAt === undefined) return { id, status };
    const at = checkInstant(occurrenceAt, `active[${i}].occurrenceAt`);
    return { id, status, occurrenceAt: at };
  });
}

export function copyNames(names: readonly string[]): readonly string[] {
  return Array.from(checkList(names, "namesInUse"), (name, i) =>
    checkText(name, `namesInUse[${i}]`),
  );
}

/** Throws a `TypeError` or `RangeError` for a value that is not an instant or a valid interval. */
export function copyDecided(
  decided: readonly (Instant | Interval)[],
): readonly (Instant | Interval)[] {
  return Array.from(checkList(decided, "decided"), (entry, i) => {
    const argument = `decided[${i}]`;
    if (typeof entry === "number") return checkInstant(entry, argument);
    const { count, countIsExact, ...ends } = checkObject(entry, argument);
    const firstAt = checkInstant(ends.firstAt, `${argument}.firstAt`);
    const lastAt = checkInstant(ends.lastAt, `${argument}.lastAt`);
    const interval = { firstAt, lastAt, count, countIsExact };
    if (isInterval(interval)) return interval;
    throw argumentRangeError(`${argument} must have firstAt <= lastAt and a count of at least 1`);
  });
}

export function checkList<T>(value: readonly T[], argument: string): readonly T[] {
  if (Array.isArray(value)) return value;
  throw argumentTypeError(`${argument} must be a list`);
}

function checkObject<T extends object>(value: T, argument: string): T {
  if (typeof value === "object" && value !== null) return value;
  throw argumentTypeError(`${argument} must be an object`);
}

function isInterval({ firstAt, lastAt, count, countIsExact }: Interval): boolean {
  return (
    isInstant(firstAt) &&
    isInstant(lastAt) &&
    firstAt <= lastAt &&
    isWhole(count, 1, Number.MAX_SAFE_INTEGER) &&
    typeof countIsExact === "boolean"
  );
}

function isWhole(value: number, min: number, max: number): boolean {
  return Number.isInteger(value) && value >= min && value <= max;
}

function isAbsentOr(value: number | undefined, min: number, max: number): boolean {
  return value === undefined || isWhole(value, min, max);
}
