import {
  argumentRangeError,
  argumentTypeError,
  checkInstant,
  checkList,
  checkNumber,
  checkObject,
  checkText,
  checkTime,
  checkTimes,
  checkWhen,
  type Diagnostic,
  type Instant,
  isInstant,
  problem,
  type When,
} from "@mesh/input";
import type { ActiveRun, Decision, Evidence } from "../model/decision.ts";
import type { Interval } from "../model/interval.ts";
import { MAX_COUNT, MAX_LIMIT, MAX_SPREAD_SECONDS } from "../model/spec.ts";
import type { Period, ScheduleState } from "../model/state.ts";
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
  check(state.backlog === undefined || isBacklog(state.backlog), "backlog");
  check(state.suspendedAt === undefined || isInstant(state.suspendedAt), "suspendedAt");
  check(state.dueThrough === undefined || isInstant(state.dueThrough), "dueThrough");
  check(heldAt === undefined || isInstant(heldAt), "heldAt");
  check(passedOver === undefined || isInterval(passedOver), "passedOver");
  check(isWhole(generation, 1, Number.MAX_SAFE_INTEGER), "generation");
  check(isAbsentOr(missedScheduleLimit, -MAX_COUNT, MAX_LIMIT), "spec/missedScheduleLimit");
  check(isAbsentOr(startingDeadlineSeconds, 0, MAX_COUNT), "spec/startingDeadlineSeconds");
  check(isAbsentOr(spec.spreadSeconds, 0, MAX_SPREAD_SECONDS), "spec/spreadSeconds");
  check(suspended === undefined || typeof suspended === "boolean", "spec/suspended");
  check(!("timeZone" in spec) || spec.timezone !== undefined, "spec/timeZone");
}

/** An active run as a caller passes it. */
export type GivenRun = ActiveRun<When | null | undefined>;

/** A copy of the runs for the evidence. Other fields of the caller's objects are left out. */
export function copyRuns(active: readonly GivenRun[]): readonly ActiveRun[] {
  // Most decisions have no active run, and even copying an empty list would cost noticeable time.
  if (checkList(active, "active").length === 0) return [];
  return Array.from(active, (run, i) => {
    const { id, status, occurrenceAt = null } = checkObject(run, `active[${i}]`);
    checkText(id, `active[${i}].id`);
    if (occurrenceAt === null) return { id, status };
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
  decided: readonly (When | Interval<When>)[],
): readonly (Instant | Interval)[] {
  return Array.from(checkList(decided, "decided"), (entry, i) => {
    const argument = `decided[${i}]`;
    if (!isRecord(entry)) return checkInstant(entry, argument);
    const { count, countIsExact, ...ends } = entry;
    const firstAt = checkInstant(ends.firstAt, `${argument}.firstAt`);
    const lastAt = checkInstant(ends.lastAt, `${argument}.lastAt`);
    const interval = { firstAt, lastAt, count, countIsExact };
    if (isInterval(interval)) return interval;
    throw argumentRangeError(`${argument} must have firstAt <= lastAt and a count of at least 1`);
  });
}

/**
 * Throws a `TypeError` or `RangeError` unless the instants in the decision's evidence, outcomes,
 * excluded dates and `wake` are numbers.
 */
export function checkDecision(decision: Decision, argument: string): void {
  const { evidence, outcomes, excluded = [], wake } = checkObject(decision, argument);
  checkEvidence(evidence, `${argument}.evidence`);
  checkState(evidence.schedule);
  checkRows(outcomes, `${argument}.outcomes`);
  checkRows(excluded, `${argument}.excluded`);
  if (wake.kind === "at") checkTimes(wake, `${argument}.wake`, ["at"]);
}

/** Checks the types of the instants in the evidence. `findContradictions` checks their order. */
export function checkEvidence(evidence: Evidence, argument: string): void {
  checkTimes(evidence, argument, ["now", "baseAt"], ["nextAt", "nextExcludedAt"]);
  const { due, excluded = [], expired, superseded } = evidence;
  checkRows(due, `${argument}.due`);
  checkRows(excluded, `${argument}.excluded`);
  if (expired !== undefined) checkRow(expired, `${argument}.expired`);
  if (superseded !== undefined) checkRow(superseded, `${argument}.superseded`);
}

/** One occurrence, or several in a row. */
type Row<Time = Instant> =
  | Time
  | Interval<Time>
  | { readonly outcome: "create"; readonly at: Time; readonly standsFor?: Interval<Time> };

/** A caller's rows with their times as epoch milliseconds. Throws like {@link checkDecision}. */
export function readRows(rows: readonly Row<When>[], argument: string): readonly Row[] {
  return Array.from(checkList(rows, argument), (row, i) => {
    const name = `${argument}[${i}]`;
    if (!isRecord(row)) return checkWhen(row, name);
    if ("outcome" in row && row.outcome === "create") {
      return { outcome: "create", at: checkWhen(row.at, `${name}.at`) };
    }
    const { firstAt, lastAt, count, countIsExact } = row as Interval<When>;
    const read = {
      ...("outcome" in row && { outcome: row.outcome }),
      firstAt: checkWhen(firstAt, `${name}.firstAt`),
      lastAt: checkWhen(lastAt, `${name}.lastAt`),
      count,
      countIsExact,
    };
    checkRow(read, name);
    return read;
  });
}

function checkRows(rows: readonly Row[], argument: string): void {
  for (const [i, row] of checkList(rows, argument).entries()) checkRow(row, `${argument}[${i}]`);
}

function checkRow(row: Row, argument: string): void {
  if (!isRecord(row)) checkTime(row, argument);
  else if ("outcome" in row && row.outcome === "create") {
    checkTimes(row, argument, ["at"]);
    if (row.standsFor) checkRow(row.standsFor, `${argument}.standsFor`);
  } else {
    const { count, countIsExact } = checkTimes(row as Interval, argument, ["firstAt", "lastAt"]);
    checkNumber(count, `${argument}.count`);
    if ("outcome" in row || typeof countIsExact === "boolean") return;
    throw argumentTypeError(`${argument}.countIsExact must be true or false`);
  }
}

/** Whether the row is an interval or an outcome, and not a time. */
function isRecord<R extends Row<When>>(row: R): row is Exclude<R, When> {
  return (
    typeof row === "object" && row !== null && !("getTime" in row || "epochMilliseconds" in row)
  );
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

const isBacklog = (periods: readonly Period[]): boolean =>
  Array.isArray(periods) && periods.every((one) => isInstant(one?.after) && isInstant(one.through));

function isWhole(value: number, min: number, max: number): boolean {
  return Number.isInteger(value) && value >= min && value <= max;
}

function isAbsentOr(value: number | undefined, min: number, max: number): boolean {
  return value === undefined || isWhole(value, min, max);
}
