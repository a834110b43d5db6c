import {
  argumentRangeError,
  argumentTypeError,
  type Instant,
  type Nullable,
  parseInstant,
  quote,
} from "@mesh/input";
import { instantOf, type When } from "../model/instant.ts";
import type { CronDialect } from "../model/schedule.ts";
import { misnamedZone, refuseMisnamedZone } from "../zones/misnamed.ts";

// Intervals, excluded dates and bounds are fields beside the expression, because extending the
// grammar would create one more dialect.

/** When a schedule occurs: a cron expression or an interval, and the fields that restrict it. */
export interface Timing {
  /** A cron expression. Absent or empty with `everySeconds`. */
  readonly schedule?: string | undefined;
  /** The cron program whose syntax `schedule` uses. If absent, it has five strict fields. */
  readonly dialect?: CronDialect | undefined;
  /**
   * An interval of elapsed time instead of `schedule`: 1 to 1 000 000 000 whole seconds. It counts
   * from `startAt`, rounded up to a whole second, or else from the Unix epoch.
   */
  readonly everySeconds?: number | undefined;
  /**
   * Of the days that match `schedule`, only those in every nth week: 1 to 1 000. It needs
   * `startAt`, on whose date in the time zone the first week begins, whatever its weekday.
   */
  readonly everyWeeks?: number | undefined;
  /**
   * Of the days that match `schedule`, only those on every nth calendar day: 1 to 1 000. It needs
   * `startAt`, whose date in the time zone is the first.
   */
  readonly everyDays?: number | undefined;
  /** The schedule's time zone, as an IANA name. The default is `UTC`. */
  readonly timezone?: string | undefined;
  /** For a time that a clock change skips or repeats: see `Zoned.dst`. `Once` by default. */
  readonly dst?: "Literal" | "Once" | undefined;
  /**
   * Of the days in each month that match `schedule`, `everyWeeks` or `everyDays` and are not
   * excluded, only the nth: 1 to 31, or -1 to -31 to count from the end.
   */
  readonly monthlyPosition?: number | undefined;
  /** At most 1 000 dates without runs, as `YYYY-MM-DD` in the time zone. */
  readonly excludedDates?: readonly string[] | undefined;
  /** The inclusive lower bound of occurrences, with the zone's offset: `2027-03-05T00:00-05:00`. */
  readonly startAt?: string | undefined;
  /** The inclusive upper bound of occurrences, with a UTC offset. */
  readonly endAt?: string | undefined;
}

/** A timing as you write it: a bound can also be a `Date` or epoch milliseconds. */
export interface TimingInput extends Omit<Timing, "startAt" | "endAt"> {
  /** The inclusive lower bound of occurrences. A string needs a UTC offset. */
  readonly startAt?: When | string | undefined;
  /** The inclusive upper bound of occurrences. A string needs a UTC offset. */
  readonly endAt?: When | string | undefined;
}

/**
 * The type of a `timing` parameter. In a call, `InCall` has its default and this is `TimingInput`,
 * in which `null` counts as absent.
 * In `Parameters<typeof checkTiming>`, `InCall` is `unknown` and the bounds become `any`, so that
 * code can use the extracted type both as a `Timing` and as a `TimingInput`.
 */
export type TimingArgument<InCall> = unknown extends InCall
  ? Omit<Timing, "startAt" | "endAt"> & { readonly startAt?: AnyBound; readonly endAt?: AnyBound }
  : Nullable<TimingInput>;

// biome-ignore lint/suspicious/noExplicitAny: it must fit both a string and a `When`
type AnyBound = any;

type GivenTiming = Nullable<TimingInput & { readonly timeZone?: string | undefined }>;

/** Ascending instants. `after` is exclusive and `through` inclusive. */
export interface Sequence {
  /** The first instant in the range. The range has no end if `through` is absent. */
  first(after: Instant, through?: Instant): Instant | undefined;
  /** The last instant in the range. */
  last(after: Instant, through: Instant): Instant | undefined;
}

/**
 * The timing's `timezone` or `timeZone`. Throws a `TypeError` if the zone is given under another
 * name, or if a zone or dialect is in `options`, where it would be ignored.
 */
export function timeZoneOf(
  timing: GivenTiming & { readonly tz?: unknown },
  options: object | undefined,
): string | undefined {
  if (typeof timing !== "object" || timing === null) {
    throw argumentTypeError(`timing must be an object with a schedule, found ${quote(timing)}`);
  }
  const timezone = timing.timezone ?? timing.timeZone ?? undefined;
  if ((timing.tz ?? null) !== null || timezone !== (timing.timeZone ?? timezone)) {
    throw argumentTypeError("timing must have one of timezone and timeZone, and no tz");
  }
  if (timezone === undefined) refuseMisnamedZone(timing, "timezone", "timing");
  if (typeof options === "string") throw argumentTypeError("options must be an object: { zones }");
  const given: Readonly<Record<string, unknown>> = Object(options);
  const misplaced = given.timeZone ?? given.timezone ?? given.tz;
  if ((misplaced ?? timezone) !== timezone || (!timezone && misnamedZone(given))) {
    throw argumentTypeError("timezone or timeZone belongs in the timing, not in the options");
  }
  if ((given.dialect ?? timing.dialect) !== timing.dialect) {
    throw argumentTypeError("dialect belongs in the timing, not in the options");
  }
  return timezone;
}

/**
 * The fields of a timing without `null`, and with its bounds as strings. Throws for an invalid
 * `Date` or number.
 */
export function readTiming(timing: GivenTiming): Timing {
  return {
    schedule: timing.schedule ?? undefined,
    dialect: timing.dialect ?? undefined,
    everySeconds: timing.everySeconds ?? undefined,
    everyWeeks: timing.everyWeeks ?? undefined,
    everyDays: timing.everyDays ?? undefined,
    timezone: timing.timezone ?? timing.timeZone ?? undefined,
    dst: timing.dst ?? undefined,
    monthlyPosition: timing.monthlyPosition ?? undefined,
    excludedDates: timing.excludedDates ?? undefined,
    startAt: textOf(timing.startAt ?? undefined, "timing.startAt"),
    endAt: textOf(timing.endAt ?? undefined, "timing.endAt"),
  } satisfies Required<Timing>;
}

function textOf(bound: When | string | undefined, argument: string): string | undefined {
  if (bound === undefined || typeof bound === "string") return bound;
  return new Date(instantOf(bound, argument)).toISOString();
}

/** The instant of `startAt` or `endAt`. Throws a `RangeError` if it is invalid. */
export function boundOf(text: string | undefined, field: string): Instant | undefined {
  if (text === undefined) return undefined;
  const parsed = parseInstant(String(text));
  if (parsed.ok) return parsed.value;
  throw argumentRangeError(`${field} is not a valid instant: ${parsed.reason}`);
}

export const DAY_MS = 86_400_000;

/** The days from 1970-01-01 to a date written as `YYYY-MM-DD`; `undefined` if it is invalid. */
export function dayOfDate(date: string): number | undefined {
  const at = /^\d{4}-\d\d-\d\d$/.test(date) ? Date.parse(date) : Number.NaN;
  // Compare the day of the month, because `Date.parse` turns 30 February into a date in March.
  return new Date(at).getUTCDate() === Number(date.slice(8)) ? at / DAY_MS : undefined;
}
