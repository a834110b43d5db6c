import { argumentRangeError, type Instant, isInstant, quote } from "@mesh/input";
import type { DayRule } from "../dialects/days.ts";
import { checkDialect, parseSchedule } from "../dialects/recurrence.ts";
import type { CronExpression } from "../model/expression.ts";
import { parseCron } from "../parse/parse.ts";
import {
  nextOccurrence,
  occurrencesBetween,
  previousOccurrence,
  type Zoned,
} from "../search/occurrences.ts";
import type { ZoneSource } from "../zones/source.ts";
import { filterDays, isSelectedDay } from "./day-filter.ts";
import { boundOf, DAY_MS, dayOfDate, type Sequence, type Timing } from "./timing.ts";

/** The occurrences of a {@link Timing}. `after` is exclusive and `through` inclusive. */
export interface Timetable extends Sequence {
  /** The oldest occurrences in the range, at most `limit`. */
  between(after: Instant, through: Instant, limit: number): Instant[];
  /** What `excludedDates` removes from the range: one timetable for each date, oldest first. */
  excluded(after: Instant, through: Instant): readonly Timetable[];
}

/** The rarest position, such as the fifth Monday of February, recurs within 40 years. */
const POSITION_HORIZON_MS = 50 * 366 * DAY_MS;

/**
 * The occurrences of a timing, such as the spec of a schedule. Validate user input with
 * `admitSchedule` and `checkTiming` first: this throws only for a field that it cannot read, such
 * as a `CronSyntaxError` for the schedule. With `monthlyPosition`, `L` or either-day matching, a
 * search without an end stops after 50 years.
 *
 * @example timetable({ schedule: "0 9 * * 1-5", monthlyPosition: -1 }).first(1791882000000)
 */
export function timetable(
  timing: Timing,
  options?: { readonly zones?: ZoneSource | undefined },
): Timetable {
  const { everySeconds, dialect, monthlyPosition: position, excludedDates } = timing;
  checkDialect(dialect);
  const recurrence =
    everySeconds === undefined ? parseSchedule(timing.schedule ?? "", dialect) : undefined;
  const { expressions: rules = [], seconds = [0], dst } = recurrence ?? {};
  const zoned = { timeZone: timing.timezone, dst: timing.dst ?? dst, zones: options?.zones };
  const start = boundOf(timing.startAt, "startAt");
  const end = boundOf(timing.endAt, "endAt");
  const cron = candidatesOf(rules);
  const source = cron ? cronTimetable(cron, zoned) : interval(everySeconds as number, start ?? 0);
  const finish = (minutes: Timetable) => clamp(atSeconds(minutes, seconds), start, end);
  const selectsDays = cron !== undefined && (position !== undefined || !isPlain(rules));
  if (!selectsDays && excludedDates === undefined) return finish(source);

  const days = new Set(excludedDates?.map(readDate).sort((a, b) => a - b));
  const isSelected = (day: number, excluded?: ReadonlySet<number>): boolean =>
    !selectsDays || isSelectedDay(rules, day, position, excluded);
  const onDays = (accepts: (day: number) => boolean, horizonMs?: number): Timetable => {
    const { first, last } = filterDays(source, accepts, { ...zoned, cron });
    return finish(
      fromSequence({
        first: (after, through) => first(after, through ?? (horizonMs && after + horizonMs)),
        last,
      }),
    );
  };
  const horizonMs = selectsDays ? POSITION_HORIZON_MS : undefined;
  return {
    ...onDays((day) => !days.has(day) && isSelected(day, days), horizonMs),
    excluded: (after, through) =>
      [...days].flatMap((day) => {
        // In every zone, a local date lies within a day of the same date in UTC.
        const from = Math.max(after + 1, (day - 1) * DAY_MS);
        const until = Math.min(through, (day + 2) * DAY_MS);
        if (from > until || !isSelected(day)) return [];
        const removed = clamp(
          onDays((other) => other === day),
          from,
          until,
        );
        return removed.first(after) === undefined ? [] : [removed];
      }),
  };
}

/** Whether a single expression selects the days by itself. */
const isPlain = ([rule, other]: readonly DayRule[]): boolean =>
  other === undefined && rule?.monthlyPosition === undefined;

/** An expression that matches at least the minutes of all rules. */
function candidatesOf([rule, other]: readonly DayRule[]): CronExpression | undefined {
  if (rule === undefined || other === undefined) return rule?.cron;
  const [minute, hour, , month] = rule.cron.source.split(" ");
  return parseCron(`${minute} ${hour} * ${month} *`);
}

/** The given seconds of each of the whole minutes. */
function atSeconds(minutes: Timetable, seconds: readonly number[]): Timetable {
  if (seconds.at(-1) === 0) return minutes;
  const offsets = seconds.map((second) => second * 1000);
  const [earliest, latest] = [offsets[0] as number, offsets.at(-1) as number];
  return fromSequence({
    first(after, through) {
      const minute = minutes.first(after - latest, through);
      if (minute === undefined) return undefined;
      const at = minute + (offsets.find((offset) => minute + offset > after) as number);
      return at <= (through ?? at) ? at : undefined;
    },
    last(after, through) {
      const minute = minutes.last(after - latest, through - earliest);
      if (minute === undefined) return undefined;
      const at = minute + (offsets.findLast((offset) => minute + offset <= through) as number);
      return at > after ? at : undefined;
    },
  });
}

const noExclusions = (): readonly Timetable[] => [];

function cronTimetable(cron: CronExpression, zoned: Zoned): Timetable {
  const { timeZone, dst, zones } = zoned;
  return {
    first(after, through = Infinity) {
      const at =
        after < through ? nextOccurrence(cron, after, within(zoned, through - after)) : undefined;
      return isInstant(at) && at <= through ? at : undefined;
    },
    last(after, through) {
      if (after >= through) return undefined;
      const at = previousOccurrence(cron, through + 1, within(zoned, through - after));
      return at !== undefined && at > after ? at : undefined;
    },
    between: (after, through, limit) =>
      after < through && limit > 0
        ? occurrencesBetween(cron, { after, through }, { timeZone, dst, zones, limit })
        : [],
    excluded: noExclusions,
  };
}

function within({ timeZone, dst, zones }: Zoned, ms: number) {
  return { timeZone, dst, zones, horizonMinutes: Math.ceil(ms / 60_000) + 2 };
}

function interval(everySeconds: number, start: Instant): Timetable {
  if (!Number.isInteger(everySeconds) || everySeconds < 1) {
    throw argumentRangeError(
      `everySeconds must be a positive integer, found ${quote(everySeconds)}`,
    );
  }
  const step = everySeconds * 1000;
  const anchor = Math.ceil(start / 1000) * 1000;
  const floor = (at: Instant): Instant => anchor + Math.floor((at - anchor) / step) * step;
  return fromSequence({
    first(after, through = Infinity) {
      const at = floor(after) + step;
      return isInstant(at) && at <= through ? at : undefined;
    },
    last: (after, through) => (floor(through) > after ? floor(through) : undefined),
  });
}

/** The part of a timetable from `start` to `end`, both inclusive. */
function clamp(source: Timetable, start: Instant | undefined, end: Instant | undefined): Timetable {
  if (start === undefined && end === undefined) return source;
  const lower = (after: Instant): Instant => Math.max(after, (start ?? -Infinity) - 1);
  const upper = (through: Instant): Instant => Math.min(through, end ?? Infinity);
  return fromSequence({
    first: (after, through) =>
      source.first(lower(after), through === undefined ? end : upper(through)),
    last: (after, through) => source.last(lower(after), upper(through)),
  });
}

function fromSequence({ first, last }: Sequence): Timetable {
  const between = (after: Instant, through: Instant, limit: number): Instant[] => {
    const found: Instant[] = [];
    while (found.length < limit) {
      const at = first(found.at(-1) ?? after, through);
      if (at === undefined) break;
      found.push(at);
    }
    return found;
  };
  return { first, last, between, excluded: noExclusions };
}

function readDate(date: string): number {
  const day = dayOfDate(String(date));
  if (day !== undefined) return day;
  throw argumentRangeError(`excludedDates must be dates as YYYY-MM-DD, found ${quote(date)}`);
}
