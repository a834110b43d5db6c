import { type Diagnostic, problem } from "@mesh/input";
import type { Evidence } from "../model/decision.ts";
import type { Interval } from "../model/interval.ts";
import { MISSED, POLICIES } from "../model/spec.ts";
import { baseOf } from "../model/state.ts";

const STATUSES: readonly string[] = ["pending", "running", "stopping"];

/**
 * Adds a problem for each contradiction in the evidence, so that no decision is made from broken
 * data. The rest of the code relies on this order in time: `baseAt`, the expired occurrences, the
 * superseded ones, the due ones, `now`, and `nextAt`.
 */
export function findContradictions(evidence: Evidence, problems: Diagnostic[]): void {
  const { v, rules, schedule, now, baseAt, due, expired, superseded, nextAt } = evidence;
  const { concurrencyPolicy, missed, suspended } = schedule.spec;
  if (v !== 1) addViolation(problems, "/v", unknownVersion(v));
  if (rules !== 1 && rules !== 2) addViolation(problems, "/rules", unknownVersion(rules));
  if (schedule.v !== 1 && schedule.v !== 2) {
    addViolation(problems, "/schedule/v", unknownVersion(schedule.v));
  }
  checkEnum(problems, "concurrencyPolicy", concurrencyPolicy, POLICIES);
  checkEnum(problems, "missed", missed, MISSED);
  if (baseAt !== baseOf(schedule)) addViolation(problems, "/baseAt", "must be the schedule's base");
  if (suspended && (due.length > 0 || expired || superseded)) {
    addViolation(problems, "/due", "a suspended schedule has nothing due");
  }
  const afterExpired = isAfter(expired, baseAt, now) ? (expired?.lastAt ?? baseAt) : undefined;
  if (afterExpired === undefined)
    addViolation(problems, "/expired", "must be between baseAt and now");
  const after = afterExpired ?? baseAt;
  const supersedes = isAfter(superseded, after, now);
  if (!supersedes)
    addViolation(problems, "/superseded", "must be between what has expired and now");
  if (!isAscending(due, supersedes ? (superseded?.lastAt ?? after) : after, now)) {
    addViolation(
      problems,
      "/due",
      "must be in ascending order, between what is passed over and now",
    );
  }
  if (nextAt !== undefined && !(nextAt > Math.max(now, baseAt))) {
    addViolation(problems, "/nextAt", "must be later than now and baseAt");
  }
  if (evidence.excluded !== undefined) checkExcluded(evidence, problems);
  if (evidence.active.length > 0) checkActive(evidence.active, problems);
}

function checkExcluded({ excluded = [], baseAt, now }: Evidence, problems: Diagnostic[]): void {
  if (excluded.every((interval) => isAfter(interval, baseAt, now))) return;
  addViolation(problems, "/excluded", "must be between baseAt and now");
}

function checkActive(active: Evidence["active"], problems: Diagnostic[]): void {
  active.forEach(({ status }, i) => {
    if (!STATUSES.includes(status)) {
      addViolation(problems, `/active/${i}/status`, `must be one of ${STATUSES.join(", ")}`);
    }
  });
  if (active.length > 1 && new Set(active.map(({ id }) => id)).size < active.length) {
    addViolation(problems, "/active", "two runs have the same id");
  }
}

function checkEnum(
  problems: Diagnostic[],
  field: string,
  found: string | undefined,
  allowed: readonly string[],
): void {
  if (found === undefined || allowed.includes(found)) return;
  const message = `must be one of ${allowed.join(", ")}`;
  problems.push(problem("shape.enum", `/schedule/spec/${field}`, message, { found, allowed }));
}

/** Whether the interval is absent, or is valid and lies after `after` and not after `through`. */
function isAfter(interval: Interval | undefined, after: number, through: number): boolean {
  if (interval === undefined) return true;
  const { firstAt, lastAt, count } = interval;
  return after < firstAt && firstAt <= lastAt && lastAt <= through && count >= 1;
}

/** Whether each instant is later than the one before, from `after` (exclusive) to `through`. */
function isAscending(list: readonly number[], after: number, through: number): boolean {
  let last = after;
  for (const at of list) {
    if (!(at > last)) return false;
    last = at;
  }
  return last <= through || list.length === 0;
}

function addViolation(problems: Diagnostic[], pointer: string, message: string): void {
  problems.push(problem("state.invariant", pointer, message));
}

function unknownVersion(found: unknown): string {
  return `version ${found} is not known: a newer release wrote it`;
}
