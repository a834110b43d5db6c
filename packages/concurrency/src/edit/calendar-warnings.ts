import { localTime, timetable, type ZoneSource } from "@mesh/cron";
import { type Diagnostic, type Instant, problem } from "@mesh/input";
import { hasCycle, type ScheduleSpec } from "../model/spec.ts";
import type { ScheduleState } from "../model/state.ts";
import { MINUTE } from "../model/window.ts";

// An edit applies only to the future. If it moves the day that `monthlyPosition` selects across the
// present, that month loses its run or gets a second one.

const DAY = 1440 * MINUTE;
/**
 * The most occurrences that one search lists. It is enough for three days with an occurrence every
 * minute: the day that `monthlyPosition` selects in a month, and in both neighbouring months.
 */
const MAX_OCCURRENCES = 4_600;
/**
 * The most months that an edit is checked for: the present one, and the first 24 with a newly
 * excluded date.
 */
const MAX_MONTHS = 25;

export interface CalendarEdit {
  readonly before: ScheduleSpec;
  readonly after: ScheduleSpec;
  readonly createdAt: Instant;
  /** The newest occurrence that was decided or is still due under the old timing. */
  readonly lastScheduleAt?: Instant | undefined;
  /** The new timing applies after this instant. */
  readonly effectiveFrom: Instant;
  readonly now: Instant;
  readonly zones: ZoneSource | undefined;
}

/** A warning for each month in which the edit loses or repeats the run of a monthly schedule. */
export function calendarWarnings(edit: CalendarEdit): readonly Diagnostic[] {
  const { before, after, now, zones } = edit;
  if (before.monthlyPosition === undefined && after.monthlyPosition === undefined) return [];
  const present = localOf(after, now, zones).slice(0, 7);
  const excluded = new Set(before.excludedDates);
  const later = (after.excludedDates ?? [])
    .filter((date) => date > present && !excluded.has(date))
    .map((date) => date.slice(0, 7));
  const months = [...new Set([present, ...later])].slice(0, MAX_MONTHS);
  return months.flatMap((month) => warningFor(month, edit) ?? []);
}

/**
 * The edited schedule, with its checkpoint moved back to the last real occurrence if it lies on a
 * date that the edit stops excluding. Otherwise the next edit would take that checkpoint for a run
 * of its month. The edit has set `effectiveFrom`, so nothing comes due again.
 */
export function withoutStaleCheckpoint(
  edited: ScheduleState,
  before: ScheduleSpec,
  zones: ZoneSource | undefined,
): ScheduleState {
  const { lastScheduleAt: at, ...rest } = edited;
  const { spec, createdAt } = edited;
  if (at === undefined || (before.monthlyPosition ?? spec.monthlyPosition) === undefined) {
    return edited;
  }
  const excludes = (one: ScheduleSpec): boolean | undefined =>
    one.excludedDates?.includes(localOf(one, at, zones).slice(0, 10));
  if (!excludes(before) || excludes(spec)) return edited;
  const lastScheduleAt = timetable(before, { zones }).last(createdAt, at);
  return lastScheduleAt === undefined ? rest : { ...rest, lastScheduleAt };
}

function warningFor(month: string, edit: CalendarEdit): Diagnostic | undefined {
  const { before, after, effectiveFrom, zones } = edit;
  // Give the old spec the new `startAt` and `endAt`: a run that those add or remove is intended,
  // and needs no warning.
  const { startAt } = hasCycle(before) ? before : after;
  const old = dayIn(month, { ...before, startAt, endAt: after.endAt }, zones);
  const next = dayIn(month, after, zones);
  if (old === undefined || next === undefined || old.join() === next.join()) return undefined;
  const wasLeft = old.filter((at) => at > effectiveFrom).length;
  const left = next.filter((at) => at > effectiveFrom);
  const total = countDecided(month, edit) + left.length;
  const when = (at: Instant | undefined): string => localOf(after, at as Instant, zones);
  const warning = (code: string, message: string, help: string): Diagnostic => ({
    ...problem(code, pointerOf(edit), message, { help }),
    severity: "warning",
  });
  if (next.length === 0 && wasLeft > 0) {
    const message = `${month} loses its run at ${when(old[0])}: no other day takes its place`;
    return warning("timing.run-lost", message, "trigger a run if that month needs one");
  }
  if (left.length < wasLeft && total < next.length) {
    const message = `${month} loses its run: it moves to ${when(next[0])}, which has passed`;
    return warning("timing.run-lost", message, "trigger a run, or backfill that occurrence");
  }
  if (left.length > wasLeft && total > next.length) {
    const message = `${month} gets a second run at ${when(left[0])}: one has already come due`;
    const help = "to avoid it, suspend the schedule until that time has passed";
    return warning("timing.run-repeated", message, help);
  }
  return undefined;
}

/** The occurrences of a local month, or undefined if they fall on more than one day. */
function dayIn(month: string, spec: ScheduleSpec, zones: ZoneSource | undefined) {
  const start = Date.parse(`${month}-01`);
  const all = timetable(spec, { zones }).between(start - DAY, start + 32 * DAY, MAX_OCCURRENCES);
  const isInMonth = (at: Instant): boolean => localOf(spec, at, zones).startsWith(month);
  const own = all.filter(isInMonth);
  const dates = [own[0], own.at(-1)].map((at) => at && localOf(spec, at, zones).slice(0, 10));
  return all.length < MAX_OCCURRENCES && dates[0] === dates[1] ? own : undefined;
}

/** How many occurrences of the month were decided, also under a spec before the last edit. */
function countDecided(month: string, edit: CalendarEdit): number {
  const { before, createdAt, lastScheduleAt, zones } = edit;
  if (lastScheduleAt === undefined) return 0;
  const date = localOf(before, lastScheduleAt, zones).slice(0, 10);
  if (!date.startsWith(month)) return 0;
  const own = dayIn(month, before, zones) ?? [];
  const count = own.filter((at) => at > createdAt && at <= lastScheduleAt).length;
  // A checkpoint in this month proves a decided occurrence, unless it lies on an excluded date.
  return before.excludedDates?.includes(date) ? count : Math.max(count, 1);
}

function pointerOf({ before, after }: CalendarEdit): string {
  const fields = [
    "monthlyPosition",
    "everyWeeks",
    "everyDays",
    "excludedDates",
    "timezone",
  ] as const;
  return `/${fields.find((field) => String(before[field]) !== String(after[field])) ?? "schedule"}`;
}

function localOf({ timezone }: ScheduleSpec, at: Instant, zones: ZoneSource | undefined): string {
  return localTime(at, { timeZone: timezone ?? "UTC", zones }).local;
}
