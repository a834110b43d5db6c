import { argumentRangeError, argumentTypeError, type Instant, isInstant, quote } from "@mesh/input";
import { admitSchedule, checkDialect, orThrow } from "../dialects/recurrence.ts";
import type { CronExpression } from "../model/expression.ts";
import { instantOf, MAX_INSTANT, type When } from "../model/instant.ts";
import type { CronSchedule } from "../model/schedule.ts";
import { parseCron } from "../parse/parse.ts";
import {
  listUpTo,
  nextOccurrence,
  occurrencesBetween,
  previousOccurrence,
  type Zoned,
} from "../search/occurrences.ts";
import type { ZoneSource } from "../zones/source.ts";
import { cycleOf } from "./cycle.ts";
import { filterDays, hasPosition } from "./day-filter.ts";
import {
  boundOf,
  DAY_MS,
  dayOfDate,
  readTiming,
  type Sequence,
  type Timing,
  type TimingArgument,
  timeZoneOf,
} from "./timing.ts";

/**
 * The occurrences of a {@link Timing}, in epoch milliseconds. `after` is exclusive and `through`
 * inclusive.
 */
export interface Timetable extends Sequence {
  /** The first occurrence in the range. The range has no end if `through` is absent. */
  first(after: When, through?: When): Instant | undefined;
  /** The last occurrence in the range. */
  last(after: When, through: When): Instant | undefined;
  /**
   * The first `limit` occurrences in the range. Without `limit`, returns all of them, and throws a
   * `RangeError` if there are over 100 000.
   */
  between(after: When, through: When, limit?: number): Instant[];
  /** The occurrences that `excludedDates` removes: one timetable for each date, oldest first. */
  excluded(after: When, through: When): readonly Timetable[];
}

/** The internal form of a `Timetable`, whose methods do not validate their arguments. */
interface Times extends Sequence {
  between(after: Instant, through: Instant, limit: number): Instant[];
  excluded(after: Instant, through: Instant): readonly Times[];
}

/**
 * How far a search without an end goes with `monthlyPosition`, `everyWeeks` or `everyDays`. The
 * rarest position, such as the fifth Monday of February, recurs within 40 years.
 */
const SELECTION_HORIZON_MS = 50 * 366 * DAY_MS;

/**
 * The occurrences of a timing, such as the spec of a schedule. Validate user input with
 * `admitSchedule` and `checkTiming` first: this throws only for a field that it cannot read, such
 * as a `CronSyntaxError` for the schedule. With `monthlyPosition`, `everyWeeks` or `everyDays`, a
 * search without an end stops after 50 years.
 *
 * @example timetable({ schedule: "0 9 * * 1-5", monthlyPosition: -1 }).first(1791882000000)
 */
export function timetable<InCall = true>(
  timing: TimingArgument<InCall> & { readonly timeZone?: string | null | undefined },
  options?: { readonly zones?: ZoneSource | null | undefined },
): Timetable {
  const timeZone = timeZoneOf(timing, options);
  const fields = readTiming(timing);
  const zoned = { timeZone, dst: fields.dst, zones: options?.zones ?? undefined };
  return checked(timesOf(fields, zoned));
}

/** The parsed `schedule` of a timing, or `undefined` for an interval. */
export function cronOf(timing: Timing): CronExpression | CronSchedule | undefined {
  const { schedule, dialect, everySeconds } = timing;
  checkDialect(dialect);
  if (everySeconds !== undefined) return undefined;
  if (typeof schedule !== "string") {
    throw argumentTypeError(`timing.schedule must be a string, found ${quote(schedule)}`);
  }
  if (dialect === undefined) return parseCron(schedule);
  return orThrow(admitSchedule(schedule, { dialect }), schedule, dialect);
}

function checked(times: Times): Timetable {
  return {
    first: (after, through) =>
      times.first(edge(after, "after"), through === undefined ? through : edge(through, "through")),
    last: (after, through) => times.last(edge(after, "after"), edge(through, "through")),
    between: (after, through, limit) =>
      listUpTo(limit, (count) =>
        times.between(edge(after, "after"), edge(through, "through"), count),
      ),
    excluded: (after, through) =>
      times.excluded(edge(after, "after"), edge(through, "through")).map(checked),
  };
}

/** A bound of a range in epoch milliseconds. Unlike an instant, it may be infinite. */
const edge = (value: When, name: string): number =>
  typeof value === "number" && !Number.isNaN(value) ? value : instantOf(value, name);

function timesOf(timing: Timing, zoned: Zoned): Times {
  const { everySeconds, monthlyPosition: position, excludedDates } = timing;
  const cron = cronOf(timing);
  const start = boundOf(timing.startAt, "startAt");
  const end = boundOf(timing.endAt, "endAt");
  const source = cron ? cronTimes(cron, zoned) : interval(everySeconds as number, start ?? 0);
  const finish = (times: Times): Times => clamp(times, start, end);
  const isInCycle = cycleOf(timing, start, zoned);
  const selectsPosition = cron !== undefined && position !== undefined;
  const selectsDays = selectsPosition || isInCycle !== undefined;
  if (!selectsDays && excludedDates === undefined) return finish(source);
  if (selectsPosition && (!Number.isInteger(position) || position === 0)) {
    throw argumentRangeError(`monthlyPosition must be an integer, not 0; found ${quote(position)}`);
  }

  const days = new Set(excludedDates?.map(readDate).sort((a, b) => a - b));
  const isIncluded = (day: number): boolean => !days.has(day) && (isInCycle?.(day) ?? true);
  const isSelected = (day: number, counts: ((day: number) => boolean) | undefined): boolean =>
    (counts?.(day) ?? true) && (!selectsPosition || hasPosition(cron, day, position, counts));
  const onDays = (accepts: (day: number) => boolean, horizonMs?: number): Times => {
    const { first, last } = filterDays(source, accepts, { ...zoned, cron });
    return finish(
      fromSequence({
        first: (after, through) => first(after, through ?? (horizonMs && after + horizonMs)),
        last,
      }),
    );
  };
  const horizonMs = selectsDays && !("years" in Object(cron)) ? SELECTION_HORIZON_MS : undefined;
  return {
    ...onDays((day) => isSelected(day, isIncluded), horizonMs),
    excluded: (after, through) =>
      [...days].flatMap((day) => {
        // In every zone, a local date lies within a day of the same date in UTC.
        const from = Math.max(after + 1, (day - 1) * DAY_MS);
        const until = Math.min(through, (day + 2) * DAY_MS);
        if (from > until || !isSelected(day, isInCycle)) return [];
        const removed = clamp(
          onDays((other) => other === day),
          from,
          until,
        );
        return removed.first(after) === undefined ? [] : [removed];
      }),
  };
}

const noExclusions = (): readonly Times[] => [];

function cronTimes(cron: CronExpression | CronSchedule, zoned: Zoned): Times {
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
        ? occurrencesBetween(
            cron,
            { after, through: Math.min(through, MAX_INSTANT) },
            { timeZone, dst, zones, limit },
          )
        : [],
    excluded: noExclusions,
  };
}

function within({ timeZone, dst, zones }: Zoned, ms: number) {
  return { timeZone, dst, zones, horizonMinutes: Math.ceil(ms / 60_000) + 2 };
}

function interval(everySeconds: number, start: Instant): Times {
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
function clamp(source: Times, start: Instant | undefined, end: Instant | undefined): Times {
  if (start === undefined && end === undefined) return source;
  const lower = (after: Instant): Instant => Math.max(after, (start ?? -Infinity) - 1);
  const upper = (through: Instant): Instant => Math.min(through, end ?? Infinity);
  return fromSequence({
    first: (after, through) =>
      source.first(lower(after), through === undefined ? end : upper(through)),
    last: (after, through) => source.last(lower(after), upper(through)),
  });
}

function fromSequence({ first, last }: Sequence): Times {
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
