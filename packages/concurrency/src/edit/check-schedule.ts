import {
  checkTiming,
  engineZones,
  localTime,
  type Recurrence,
  type Timetable,
  timetable,
  type ZoneSource,
} from "@mesh/cron";
import { checkInstant, checkOptions, type Diagnostic, type Instant } from "@mesh/input";
import {
  type DaylightSaving,
  hasCycle,
  type ScheduleInput,
  type ScheduleSpec,
} from "../model/spec.ts";
import { MINUTE } from "../model/window.ts";
import { inspectSpec } from "../parse/spec.ts";
import { ineffectiveSettings } from "./ineffective-settings.ts";

const YEAR = 366 * 1440 * MINUTE;

/**
 * The errors and warnings for a spec, so that you can show them before you store it. Errors come
 * first: `createSchedule` throws for them. An empty list means that there are none.
 *
 * Beside the warnings about the expression, there is one for each of these:
 * - a `startingDeadlineSeconds` of 0;
 * - an `everySeconds` of whole days with a `timezone`;
 * - `everyWeeks` or `everyDays` with a midnight as `startAt` that is another date in `timezone`;
 * - `Queue` where `missed` is absent and defaults to `Latest`.
 *
 * With `now`, each clock change of the next 366 days that skips or repeats a scheduled time gets a
 * warning, unless the hour field has `*` or all hours and the dialect is not `quartz`. The warning
 * says when the schedule runs that day with each setting of `dst`, and in its dialect if that
 * differs. A schedule without an occurrence after `now` gets a warning too: it can be updated, but
 * created only with `allowEnded`.
 *
 * @example
 * checkSchedule({ name: "report", schedule: "0 0 1 * 1" }, { now }).map(({ code }) => code);
 */
export function checkSchedule(
  spec: ScheduleInput,
  options: { readonly now?: Instant | undefined; readonly zones?: ZoneSource | undefined } = {},
): readonly Diagnostic[] {
  const { now, zones = engineZones() } = checkOptions(options, "now");
  if (now !== undefined) checkInstant(now, "now");
  const { copy, problems, warnings, recurrence } = inspectSpec(spec, zones);
  if (problems.length > 0) return [...problems, ...warnings];
  // Check `startAt` as it was written. The copy has it in UTC, without the offset that shows which
  // date the user meant.
  const written = typeof spec.startAt === "string" ? { ...copy, startAt: spec.startAt } : copy;
  const settings = [...warnings, ...ineffectiveSettings(written, recurrence, zones)];
  if (now === undefined) return settings;
  const ended = checkTiming(copy, { after: now, zones }).map(
    (found): Diagnostic => ({ ...found, severity: "warning" }),
  );
  const changes = recurrence ? clockChanges(copy, recurrence, { now, zones }) : [];
  const isSkipped = ended.length === 0 && changes.length > 0 && neverOccurs(copy, now, zones);
  return [...settings, ...(isSkipped ? [alwaysSkipped(copy)] : ended), ...changes];
}

/** Whether the schedule has no occurrence in the next 28 years, after which calendars repeat. */
const neverOccurs = (spec: ScheduleSpec, now: Instant, zones: ZoneSource): boolean =>
  timetable(spec, { zones }).first(now, now + 28 * YEAR) === undefined;

const alwaysSkipped = ({ schedule }: ScheduleSpec): Diagnostic => ({
  code: "timing.never",
  severity: "warning",
  pointer: "/schedule",
  message: "the schedule can never run: a clock change skips each of its times",
  found: schedule,
  help: "choose another time, or set dst to Once",
});

interface Change {
  readonly at: Instant;
  /** How far the wall clock jumps, in milliseconds. Positive means forward. */
  readonly jump: number;
}

function clockChanges(
  spec: ScheduleSpec,
  { expressions: [rule] }: Recurrence,
  { now, zones }: { readonly now: Instant; readonly zones: ZoneSource },
): readonly Diagnostic[] {
  const timeZone = spec.timezone ?? "UTC";
  if (timeZone === "UTC" || rule === undefined) return [];
  // A schedule that runs every hour, or every few hours, is expected to follow the clock, so it
  // gets no warning. Quartz is the exception, because it treats a clock change differently.
  const [, hour = ""] = rule.cron.source.trim().split(/[ \t]+/);
  const isHourly = hour.includes("*") || rule.cron.hour.length === 24;
  if (isHourly && spec.dialect !== "quartz") return [];
  const offsets = zones.zoneOffsets(timeZone, { from: now, through: now + YEAR });
  const wall = wallTimetable(spec, zones);
  return offsets.slice(1).flatMap(({ at, offsetSeconds }, i) => {
    const jump = (offsetSeconds - (offsets[i]?.offsetSeconds ?? offsetSeconds)) * 1000;
    const local = at + offsetSeconds * 1000;
    // The times on the wall clock that the change skips or repeats.
    const affected = wallTimes(wall, jump > 0 ? local - jump : local, Math.abs(jump));
    if (affected.length === 0 || isOutOfBounds(spec, { at, jump })) return [];
    const found = warning(spec, { at, jump }, affected, zones);
    const difference = differenceOf(spec, { at, jump }, zones);
    if (difference === undefined) return isHourly ? [] : [found];
    const message = `${found.message}; ${difference}`;
    return [{ ...found, code: "schedule.dialect-clock-change", message }];
  });
}

/** What the dialect does at a clock change, if it differs and no `dst` reproduces its rule. */
function differenceOf(
  spec: ScheduleSpec,
  { at, jump }: Change,
  zones: ZoneSource,
): string | undefined {
  const runAfterGap = (dst: DaylightSaving | undefined): Instant | undefined =>
    timetable({ ...spec, dst }, { zones }).first(at - 1, at + MINUTE - 1);
  const addsRun = (): boolean => runAfterGap(spec.dst) !== runAfterGap("Literal");
  switch (spec.dialect) {
    case "cron-parser":
      if (jump < 0) return undefined;
      return "cron-parser moves a skipped time to the same minute of the next hour";
    case "quartz":
      if (jump < 0) return "Quartz runs only the second of two equal times";
      return addsRun() ? "Quartz leaves a skipped time out" : undefined;
    case "eventbridge":
      if (jump > 0) return addsRun() ? "EventBridge leaves a skipped time out" : undefined;
      return spec.dst === "Once" ? undefined : "EventBridge runs only the first of two equal times";
    default:
      return undefined;
  }
}

function isOutOfBounds({ startAt, endAt }: ScheduleSpec, { at, jump }: Change): boolean {
  const minutes = timetable({ schedule: "* * * * *", startAt, endAt });
  return minutes.first(at - Math.abs(jump) - 1, at + Math.abs(jump)) === undefined;
}

/**
 * The schedule's local times, as a timetable in UTC without `startAt` and `endAt`. It still has the
 * times that a clock change skips.
 */
function wallTimetable(spec: ScheduleSpec, zones: ZoneSource): Timetable {
  const { timezone: timeZone = "UTC", startAt = "" } = spec;
  const first = hasCycle(spec) ? localTime(Date.parse(startAt), { timeZone, zones }) : undefined;
  const midnight = first && `${first.local.slice(0, 10)}T00:00Z`;
  return timetable({ ...spec, timezone: "UTC", startAt: midnight, endAt: undefined });
}

/** The scheduled local times, as `hh:mm`, in the `length` milliseconds that begin at `from`. */
function wallTimes(wall: Timetable, from: number, length: number): readonly string[] {
  return minutesOf(wall, from, from + length, 60).map(timeOf);
}

/** The first minutes that have an occurrence, from `from` until before `to`. */
function minutesOf(times: Timetable, from: Instant, to: Instant, limit: number): Instant[] {
  const minutes: Instant[] = [];
  for (let next = from; minutes.length < limit; ) {
    const at = times.first(next - 1, to - 1);
    if (at === undefined) break;
    const minute = Math.floor(at / MINUTE) * MINUTE;
    minutes.push(minute);
    next = minute + MINUTE;
  }
  return minutes;
}

function warning(
  spec: ScheduleSpec,
  { at, jump }: Change,
  affected: readonly string[],
  zones: ZoneSource,
): Diagnostic {
  const { schedule, dialect, timezone: timeZone = "UTC" } = spec;
  const describeRuns = (dst: DaylightSaving): string => {
    const runs = timetable({ schedule, dialect, timezone: timeZone, dst }, { zones });
    const all = minutesOf(runs, at - Math.abs(jump), at + Math.abs(jump), 100);
    const near = all.filter((run) => jump < 0 || run === at);
    const times = near.map((run) => {
      const { local, offset } = localTime(run, { timeZone, zones });
      return `${local.slice(11)}${offset}`;
    });
    if (times.length > 0) return `it runs at ${list(times)}`;
    return affected.length === 1 ? "it is left out" : "they are left out";
  };
  const [literal, once] = [describeRuns("Literal"), describeRuns("Once")];
  const day = localTime(at, { timeZone, zones }).local.slice(0, 10);
  const isOne = affected.length === 1;
  const [one, many] = jump > 0 ? ["does not exist", "do not exist"] : ["comes twice", "come twice"];
  const both = `with dst Literal ${literal}, with dst Once ${once}`;
  return {
    code: "schedule.clock-change",
    severity: "warning",
    pointer: "/schedule",
    message:
      `on ${day} the clocks of ${timeZone} change, and ${list(affected)} ${isOne ? one : many}: ` +
      (literal === once ? literal : both),
    found: spec.schedule,
    help:
      literal === once
        ? "choose a time that no clock change skips or repeats"
        : `set dst to the behaviour that you want; it is ${spec.dst} now`,
  };
}

function list(times: readonly string[]): string {
  const shown = times.length > 4 ? [...times.slice(0, 3), `${times.length - 3} more`] : times;
  return shown.length < 2 ? shown.join("") : `${shown.slice(0, -1).join(", ")} and ${shown.at(-1)}`;
}

function timeOf(local: number): string {
  return new Date(local).toISOString().slice(11, 16);
}
