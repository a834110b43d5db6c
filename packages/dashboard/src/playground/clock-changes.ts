import {
  type CronExpression,
  type CronSchedule,
  engineZones,
  type Instant,
  nextOccurrence,
  occurrencesBetween,
  previousOccurrence,
} from "@mesh/cron";
import { DAY, MINUTE, SECOND } from "../format/times.ts";

// What a change of the clock does to an expression.

/** The time zone in which an expression is read, and the rule for skipped and repeated times. */
export interface Reading {
  readonly timeZone: string;
  readonly dst?: "Literal" | "Once" | undefined;
}

/** A change of the clock. The two times are what it shows, as if they were UTC. */
export interface ClockChange {
  readonly at: Instant;
  /** What the clock would have shown without the change. */
  readonly from: Instant;
  readonly to: Instant;
}

/** A change that skips or repeats times of an expression. */
export interface Touch extends ClockChange {
  /** Those times, such as `02:30`. */
  readonly times: readonly string[];
  /** The last run before the change, and the first one after it. */
  readonly before?: Instant | undefined;
  readonly after?: Instant | undefined;
}

/** A date meets the Sunday on which clocks change after 5, 6 or 11 years. */
const AHEAD = 12 * 366 * DAY;

/** The changes of a zone's clock in the next twelve years. */
export function clockChanges(timeZone: string, now: Instant): readonly ClockChange[] {
  const offsets = engineZones().zoneOffsets(timeZone, { from: now, through: now + AHEAD });
  return offsets.slice(1).map(({ at, offsetSeconds }, index) => {
    const from = at + (offsets[index]?.offsetSeconds ?? 0) * SECOND;
    return { at, from, to: at + offsetSeconds * SECOND };
  });
}

export const isSkip = ({ from, to }: ClockChange): boolean => to > from;

/** The next change that skips times of the expression and the next that repeats some, by date. */
export function nextTouches(
  schedule: CronSchedule,
  reading: Reading,
  changes: readonly ClockChange[],
): readonly Touch[] {
  const found: Touch[] = [];
  for (const change of changes) {
    if (found.some((other) => isSkip(other) === isSkip(change))) continue;
    if (schedule.expressions.every(({ cron }) => keepsPace(cron, reading, change))) continue;
    const times = changedTimes(schedule, change);
    if (times.length === 0) continue;
    const before = previousOccurrence(schedule, change.at, reading);
    const after = nextOccurrence(schedule, change.at - 1, reading);
    found.push({ ...change, times, before, after });
  }
  return found;
}

/** The minutes of the expression that a change skips or repeats. */
export function changedTimes(
  cron: CronExpression | CronSchedule,
  { from, to }: ClockChange,
): readonly string[] {
  const window = { after: Math.min(from, to) - 1, through: Math.max(from, to) - 1 };
  const times = occurrencesBetween(cron, window, { limit: Number.POSITIVE_INFINITY });
  return [...new Set(times.map(shown))];
}

/** Whether `dst: "Once"` means anything for it: a `*` stands for the time that passes. */
export function hasFixedTime({ source }: CronExpression): boolean {
  const [minute = "", hour = ""] = source.trim().split(/[ \t]+/, 2);
  return !`${minute}${hour}`.includes("*");
}

/** Whether one notices nothing, as with `every five minutes`: the time between runs is the same. */
function keepsPace(cron: CronExpression, { dst }: Reading, { from, to }: ClockChange): boolean {
  if (cron.hour.length < 24 || (dst !== "Literal" && hasFixedTime(cron))) return false;
  const shift = Math.abs(to - from) / MINUTE;
  return cron.minute.every((minute) => cron.minute.includes((minute + shift) % 60));
}

/** What the clock shows: `02:30`. */
export const shown = (local: Instant): string => new Date(local).toISOString().slice(11, 16);

/** `02:30 does not exist that night, so there is no run.` */
export function sayTouch(touch: Touch, { expressions }: CronSchedule, { dst }: Reading): string {
  const { from, to, times } = touch;
  const isOnce = dst !== "Literal" && expressions.some(({ cron }) => hasFixedTime(cron));
  const isOne = times.length === 1;
  const night = new Date(Math.min(from, to)).getUTCHours() < 6 ? "that night" : "that day";
  if (isSkip(touch)) {
    const outcome = isOnce ? `it runs at ${shown(to)} instead` : "there is no run";
    return `${listed(times)} ${isOne ? "does" : "do"} not exist ${night}, so ${outcome}.`;
  }
  const outcome = isOnce ? "it runs only the first time" : "it runs both times";
  return `${listed(times)} ${isOne ? "comes" : "come"} twice ${night}, and ${outcome}.`;
}

function listed(times: readonly string[]): string {
  const last = times[times.length - 1];
  if (times.length > 4) return `The ${times.length} times from ${times[0]} to ${last}`;
  return times.length === 1 ? `${last}` : `${times.slice(0, -1).join(", ")} and ${last}`;
}
