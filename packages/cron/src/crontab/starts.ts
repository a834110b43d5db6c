import { argumentRangeError, checkNumber, checkObject, checkString } from "@mesh/input";
import { type Dialect, KUBERNETES, VIXIE } from "../dialects/dialect.ts";
import { readField } from "../dialects/fields.ts";
import { notesOfLine, splitWords } from "../dialects/notes.ts";
import { monthOf } from "../model/calendar.ts";
import { type FieldRule, MACROS } from "../model/field-rules.ts";
import { minuteOf, type When } from "../model/instant.ts";
import type { Zoned } from "../search/occurrences.ts";
import { seek, zoneIn } from "../zones/zone.ts";

/** Whole UTC minutes, both ends included. */
export interface Window {
  readonly from: number;
  readonly through: number;
}

/** What the wall clock shows at a UTC minute, in minutes since 1970-01-01T00:00 on that clock. */
export type Clock = (minute: number) => number;

/** The values of a field, and whether the dialect treats the field as a wildcard (`star`). */
interface StarField {
  readonly values: readonly number[];
  readonly star: boolean;
}

/** A schedule as its dialect reads it. */
export interface DialectSchedule {
  readonly minute: StarField;
  readonly hour: StarField;
  readonly dayOfMonth: StarField;
  readonly month: StarField;
  readonly dayOfWeek: StarField;
}

/** The dialect, time zone, start instant and limit for `dialectStarts`. */
export interface StartsOptions extends Zoned {
  /**
   * The program, whose own rule for clock changes applies. With `vixie`, `dst: "Literal"` selects
   * cronie's rule for a line under `CRON_TZ`. With `kubernetes`, `dst` has no effect.
   */
  readonly dialect: "vixie" | "kubernetes";
  readonly after: When;
  readonly limit: number;
}

/** How far to search for each start. Nine years cover the longest gap between leap days. */
const MAX_DAYS = 9 * 366;
const DAY = 1440;
const HOURS = 60;
/**
 * How many minutes early the simulation of cron's loop begins. After a clock change of up to three
 * hours, cron needs as long to catch up, so its state depends on the preceding hours.
 */
const IN_STEP = 4 * HOURS;

/**
 * The next instants at which cron or Kubernetes itself starts a schedule, found by simulating its
 * main loop minute by minute. It does not use `convertCrontab`, so you can check a conversion
 * against it. Searches up to nine years for each instant. Empty if the dialect rejects the
 * schedule.
 *
 * @example dialectStarts("0 0 1 * 1", { dialect: "vixie", after: 0, limit: 3 })
 */
export function dialectStarts(schedule: string, options: StartsOptions): readonly number[] {
  checkString(schedule, "schedule");
  const { dialect, dst, limit } = checkObject(options, "options");
  checkNumber(limit, "limit");
  if (dialect !== "vixie" && dialect !== "kubernetes") {
    throw argumentRangeError(`dialect must be vixie or kubernetes, not ${String(dialect)}`);
  }
  const read = readSchedule(schedule, dialect === "vixie" ? VIXIE : KUBERNETES);
  if (read === undefined) return [];
  const zone = zoneIn(options);
  const clock = (minute: number): number => {
    seek(zone, minute);
    return minute + zone.offset;
  };
  const startsIn = dialect === "vixie" && dst !== "Literal" ? vixieStarts : literalStarts;
  const found: number[] = [];
  let from = Math.floor(minuteOf(options.after, "after")) + 1;
  let end = from + MAX_DAYS * DAY;
  for (; from < end && found.length < limit; from += DAY) {
    const through = from + DAY - 1;
    if (!hasMatchingDay(read, clock(from) - IN_STEP, clock(through) + IN_STEP)) continue;
    const window = { from: from - IN_STEP, through };
    const starts = startsIn(read, window, clock).filter((minute) => minute >= from);
    if (starts.length > 0) end = from + MAX_DAYS * DAY;
    found.push(...starts);
  }
  return found.slice(0, limit).map((minute) => minute * 60_000);
}

function readSchedule(schedule: string, dialect: Dialect): DialectSchedule | undefined {
  const text = MACROS[schedule] ?? schedule;
  const parts = splitWords({ text, at: 0 }, 6);
  if (parts.length !== 5) return undefined;
  const { addNote } = notesOfLine(1, 0);
  const fields = parts.map((part, index) => {
    const values = readField(part, dialect.fields[index] as FieldRule, dialect, addNote);
    const star = index === 2 || index === 4 ? dialect.anyDay.test(part.text) : part.text[0] === "*";
    return values && { values, star };
  });
  if (fields.includes(undefined)) return undefined;
  const [minute, hour, dayOfMonth, month, dayOfWeek] = fields as readonly StarField[];
  return { minute, hour, dayOfMonth, month, dayOfWeek } as DialectSchedule;
}

/**
 * The minutes at which Vixie cron starts a line, step by step as its main loop goes. It remembers
 * up to which wall-clock minute it has started lines. If the clock jumps ahead by up to three
 * hours, it makes up for what it missed, but only for fixed times; if the clock goes back, it
 * waits with fixed times until the clock has caught up. A time is fixed unless the minute or the
 * hour begins with a star.
 */
export function vixieStarts(
  schedule: DialectSchedule,
  window: Window,
  clock: Clock,
): readonly number[] {
  const fixed = !schedule.minute.star && !schedule.hour.star;
  const starts = new Set<number>();
  let done = clock(window.from) - 1;
  for (let minute = window.from; minute <= window.through; minute++) {
    const now = clock(minute);
    const ahead = now - done;
    const start = (local: number) => matches(schedule, local) && starts.add(minute);
    if (ahead > 3 * HOURS || ahead <= -3 * HOURS) {
      start(now);
      done = now;
    } else if (ahead <= 0 || ahead > 5) {
      if (!fixed) start(now);
      for (; done < now; done++) if (fixed) start(done + 1);
    } else {
      for (; done < now; done++) start(done + 1);
    }
  }
  return [...starts];
}

/** The minutes at which Kubernetes and Quartz start a line: whenever the clock shows its time. */
export function literalStarts(
  schedule: DialectSchedule,
  window: Window,
  clock: Clock,
): readonly number[] {
  const starts: number[] = [];
  for (let minute = window.from; minute <= window.through; minute++) {
    if (matches(schedule, clock(minute))) starts.push(minute);
  }
  return starts;
}

function matches(schedule: DialectSchedule, local: number): boolean {
  const ofDay = ((local % DAY) + DAY) % DAY;
  return (
    schedule.minute.values.includes(ofDay % 60) &&
    schedule.hour.values.includes(Math.floor(ofDay / 60)) &&
    matchesDay(schedule, Math.floor(local / DAY))
  );
}

function hasMatchingDay(schedule: DialectSchedule, from: number, through: number): boolean {
  for (let day = Math.floor(from / DAY); day * DAY <= through; day++) {
    if (matchesDay(schedule, day)) return true;
  }
  return false;
}

/** Whether a day matches. If neither day field is a wildcard, matching one of them is enough. */
function matchesDay({ dayOfMonth, month, dayOfWeek }: DialectSchedule, day: number): boolean {
  const { month: number, first } = monthOf(day);
  if (!month.values.includes(number)) return false;
  const date = dayOfMonth.values.includes(day - first + 1);
  // 1970-01-01 was a Thursday; 0 is Sunday.
  const weekday = dayOfWeek.values.includes((((day + 4) % 7) + 7) % 7);
  const either = !dayOfMonth.star && !dayOfWeek.star;
  return either ? date || weekday : date && weekday;
}
