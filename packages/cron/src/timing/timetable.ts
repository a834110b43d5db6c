import { argumentRangeError, type Instant, isInstant, quote } from "@mesh/input";
import type { CronExpression } from "../model/expression.ts";
import { parseCron } from "../parse/parse.ts";
import {
  nextOccurrence,
  occurrencesBetween,
  previousOccurrence,
  type Zoned,
} from "../search/occurrences.ts";
import type { ZoneSource } from "../zones/source.ts";
import { filterDays, hasPosition } from "./day-filter.ts";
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
 * `checkTiming` first: this throws only for a field that it cannot read. With `monthlyPosition`, a
 * search without an end stops after 50 years.
 *
 * @example timetable({ schedule: "0 9 * * 1-5", monthlyPosition: -1 }).first(1791882000000)
 */
export function timetable(
  timing: Timing,
  options?: { readonly zones?: ZoneSource | undefined },
): Timetable {
  const { everySeconds, monthlyPosition: position, excludedDates } = timing;
  const zoned = { timeZone: timing.timezone, dst: timing.dst, zones: options?.zones };
  const start = boundOf(timing.startAt, "startAt");
  const end = boundOf(timing.endAt, "endAt");
  const cron = everySeconds === undefined ? parseCron(timing.schedule ?? "") : undefined;
  const source = cron ? cronTimetable(cron, zoned) : interval(everySeconds as number, start ?? 0);
  if (position === undefined && excludedDates === undefined) return clamp(source, start, end);

  const days = new Set(excludedDates?.map(readDate).sort((a, b) => a - b));
  const isSelected = (day: number, excluded?: ReadonlySet<number>): boolean =>
    position === undefined || cron === undefined || hasPosition(cron, day, position, excluded);
  const onDays = (accepts: (day: number) => boolean, horizonMs?: number): Timetable => {
    const { first, last } = filterDays(source, accepts, { ...zoned, cron });
    const bounded = fromSequence({
      first: (after, through) => first(after, through ?? (horizonMs && after + horizonMs)),
      last,
    });
    return clamp(bounded, start, end);
  };
  return {
    ...onDays((day) => !days.has(day) && isSelected(day, days), position && POSITION_HORIZON_MS),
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
