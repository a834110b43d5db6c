import {
  type CronExpression,
  checkTiming,
  engineZones,
  localTime,
  occurrencesBetween,
  parseCron,
  timetable,
  type ZoneSource,
} from "@mesh/cron";
import { checkInstant, type Diagnostic, type Instant } from "@mesh/input";
import type { DaylightSaving, ScheduleInput, ScheduleSpec } from "../model/spec.ts";
import { MINUTE } from "../model/window.ts";
import { inspectSpec } from "../parse/spec.ts";

const YEAR = 366 * 1440 * MINUTE;

/**
 * The errors and warnings for a spec, so that you can show them before you store it. Errors come
 * first: `createSchedule` throws for them. An empty list means that there are none.
 * There is a warning if the expression restricts both day fields. With `now` there is also one for
 * each clock change of the next 366 days that affects the schedule. It says when the schedule runs
 * that day with each setting of `dst`. A schedule without an occurrence after `now` gets a warning
 * too: it can be updated, but created only with `allowEnded`.
 *
 * @example
 * checkSchedule({ name: "report", schedule: "0 0 1 * 1" }, { now }).map(({ code }) => code);
 */
export function checkSchedule(
  spec: ScheduleInput,
  options: { readonly now?: Instant | undefined; readonly zones?: ZoneSource | undefined } = {},
): readonly Diagnostic[] {
  const { now, zones = engineZones() } = options;
  if (now !== undefined) checkInstant(now, "now");
  const { copy, problems, warnings } = inspectSpec(spec, zones);
  if (problems.length > 0 || now === undefined) return [...problems, ...warnings];
  const ended = checkTiming(copy, { after: now, zones }).map(
    (found): Diagnostic => ({ ...found, severity: "warning" }),
  );
  return [...warnings, ...ended, ...clockChanges(copy, now, zones)];
}

interface Change {
  readonly at: Instant;
  /** How far the wall clock jumps, in milliseconds. Positive means forward. */
  readonly jump: number;
}

function clockChanges(spec: ScheduleSpec, now: Instant, zones: ZoneSource): readonly Diagnostic[] {
  if (spec.everySeconds !== undefined) return [];
  const timeZone = spec.timezone ?? "UTC";
  const cron = parseCron(spec.schedule);
  // A schedule that runs in every hour, or every few hours, needs no warning.
  const [, hour = ""] = spec.schedule.trim().split(/[ \t]+/);
  if (timeZone === "UTC" || hour.includes("*") || cron.hour.length === 24) return [];
  const offsets = zones.zoneOffsets(timeZone, { from: now, through: now + YEAR });
  return offsets.slice(1).flatMap(({ at, offsetSeconds }, i) => {
    const jump = (offsetSeconds - (offsets[i]?.offsetSeconds ?? offsetSeconds)) * 1000;
    const local = at + offsetSeconds * 1000;
    // The times on the wall clock that the change skips or repeats.
    const affected = wallTimes(cron, jump > 0 ? local - jump : local, Math.abs(jump));
    if (affected.length === 0 || isLeftOut(spec, { at, jump }, zones)) return [];
    return [warning(spec, cron, { at, jump }, affected, zones)];
  });
}

/** Whether bounds, excluded dates or the monthly position rule out a run around a clock change. */
function isLeftOut(spec: ScheduleSpec, { at, jump }: Change, zones: ZoneSource): boolean {
  const dayFields = spec.schedule
    .trim()
    .split(/[ \t]+/)
    .slice(2);
  const allDay = timetable({ ...spec, schedule: `* * ${dayFields.join(" ")}` }, { zones });
  return allDay.first(at - Math.abs(jump) - 1, at + Math.abs(jump)) === undefined;
}

/** The matching minutes in a part of the day. The wall clock is read as if it were UTC. */
function wallTimes(cron: CronExpression, from: number, length: number): readonly string[] {
  const window = { after: from - MINUTE, through: from + length - MINUTE };
  return occurrencesBetween(cron, window, { limit: 60 }).map(timeOf);
}

function warning(
  spec: ScheduleSpec,
  cron: CronExpression,
  { at, jump }: Change,
  affected: readonly string[],
  zones: ZoneSource,
): Diagnostic {
  const timeZone = spec.timezone ?? "UTC";
  const describeRuns = (dst: DaylightSaving): string => {
    const window = { after: at - Math.abs(jump) - MINUTE, through: at + Math.abs(jump) - MINUTE };
    const all = occurrencesBetween(cron, window, { timeZone, dst, zones });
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
        : `set dst to the behaviour that you want; it is ${spec.dst ?? "Literal"} now`,
  };
}

function list(times: readonly string[]): string {
  const shown = times.length > 4 ? [...times.slice(0, 3), `${times.length - 3} more`] : times;
  return shown.length < 2 ? shown.join("") : `${shown.slice(0, -1).join(", ")} and ${shown.at(-1)}`;
}

function timeOf(local: number): string {
  return new Date(local).toISOString().slice(11, 16);
}
