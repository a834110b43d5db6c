import { argumentRangeError, argumentTypeError, type Instant } from "@mesh/input";
import type { Bits } from "../model/bits.ts";
import { PERIOD_MINUTES, PERIOD_START } from "../model/calendar.ts";
import type { CronExpression } from "../model/expression.ts";
import { instantOf, MAX_INSTANT, type When } from "../model/instant.ts";
import type { CronSchedule } from "../model/schedule.ts";
import { bitsOf } from "../parse/parse.ts";
import { misnamedZone } from "../zones/misnamed.ts";
import type { ZoneSource } from "../zones/source.ts";
import { seek, type Zone, zoneIn } from "../zones/zone.ts";
import { MINUTE, nextInstant, nextMatch, occursOnce, previousInstant } from "./instants.ts";
import { matchesLocal } from "./wall-clock.ts";
import { MAX_SHIFT } from "./zoned.ts";

/** The time zone of an expression, and what happens when clocks are changed there. */
export interface Zoned {
  /** An IANA name such as `Europe/Belgrade`. The default is `UTC`, not the zone of the process. */
  readonly timeZone?: string | null | undefined;
  /**
   * What happens to a time that the clock skips or shows twice. `Once`, the default: both occur
   * once, a skipped time when the clock has jumped, a repeated time when it is first shown.
   * `Literal`: a skipped time does not occur, a repeated time occurs twice. An expression with `*`
   * in its hours, or in the minutes of all 24 hours, is read as `Literal`. Dialects can differ.
   */
  readonly dst?: "Literal" | "Once" | undefined;
  /** The source of time zone data. The default is the JavaScript engine. */
  readonly zones?: ZoneSource | undefined;
}

/** How far a search goes. */
export interface Horizon {
  /** How many minutes to search: by default 527 040 (366 days), or `Infinity` with a dialect. */
  readonly horizonMinutes?: number | undefined;
}

const DEFAULT_HORIZON = 527_040;
/** The limit of `occurrencesBetween` if the given one is 0 or negative. */
const FALLBACK_LIMIT = 100;
const MAX_WITHOUT_LIMIT = 100_000;

/**
 * The first occurrence later than `after`: a number if `after` is one, else a `Date`.
 * `undefined` means that there is none within the horizon; there may be a later one.
 * Throws a `RangeError` for an invalid instant and a `TimeZoneError` for an unknown time zone.
 *
 * @example nextOccurrence(parseCron("0 9 * * 1-5"), new Date("2026-10-13T00:00Z"))
 */
export function nextOccurrence(
  cron: CronExpression | CronSchedule,
  after: Exclude<When, Instant>,
  options?: Zoned & Horizon,
): Date | undefined;
export function nextOccurrence(
  cron: CronExpression | CronSchedule,
  after: Instant,
  options?: Zoned & Horizon,
): Instant | undefined;
export function nextOccurrence(
  cron: CronExpression | CronSchedule,
  after: When,
  options?: Zoned & Horizon,
): Date | Instant | undefined;
export function nextOccurrence(
  cron: CronExpression | CronSchedule,
  after: When,
  options?: Zoned & Horizon,
): Date | Instant | undefined {
  const from = instantOf(after, "after");
  const bits = bitsOf(cron);
  const zone = zoneIn(options);
  const start = Math.floor(from / MINUTE);
  const horizon = horizonOf(options?.horizonMinutes, bits, start);
  const isOnce = occursOnce(bits, options?.dst);
  if (!bits.possible) return undefined;
  const last = Math.min(start + horizon, MAX_INSTANT / MINUTE);
  // Without a dialect, search in minutes: they are small integers, which the JavaScript engine
  // passes without allocating memory.
  const at =
    bits.extension === undefined
      ? nextMatch(bits, zone, isOnce, start + 1, last) * MINUTE
      : nextInstant(bits, zone, isOnce, from, last);
  if (at > from + horizon * MINUTE || at > MAX_INSTANT) return undefined;
  return typeof after === "number" ? at : new Date(at);
}

/**
 * The last occurrence earlier than `before`: a number if `before` is one, else a `Date`.
 * `undefined` means that there is none within the horizon; there may be an earlier one.
 */
export function previousOccurrence(
  cron: CronExpression | CronSchedule,
  before: Exclude<When, Instant>,
  options?: Zoned & Horizon,
): Date | undefined;
export function previousOccurrence(
  cron: CronExpression | CronSchedule,
  before: Instant,
  options?: Zoned & Horizon,
): Instant | undefined;
export function previousOccurrence(
  cron: CronExpression | CronSchedule,
  before: When,
  options?: Zoned & Horizon,
): Date | Instant | undefined;
export function previousOccurrence(
  cron: CronExpression | CronSchedule,
  before: When,
  options?: Zoned & Horizon,
): Date | Instant | undefined {
  const from = instantOf(before, "before");
  const bits = bitsOf(cron);
  const zone = zoneIn(options);
  const end = Math.max(from - horizonOf(options?.horizonMinutes, bits) * MINUTE, -MAX_INSTANT);
  const isOnce = occursOnce(bits, options?.dst);
  const at = previousInstant(bits, zone, isOnce, from, Math.floor(end / MINUTE));
  if (at < end) return undefined;
  return typeof before === "number" ? at : new Date(at);
}

/**
 * The occurrences later than `after`, up to and including `through`, oldest first. Without
 * `limit`, returns all of them, and throws a `RangeError` if there are over 100 000. With it,
 * returns at most that many, or 100 if it is not positive. There is no horizon.
 */
export function occurrencesBetween(
  cron: CronExpression | CronSchedule,
  window: { readonly after: Exclude<When, Instant>; readonly through: When },
  options?: Zoned & { readonly limit?: number | undefined },
): Date[];
export function occurrencesBetween(
  cron: CronExpression | CronSchedule,
  window: { readonly after: Instant; readonly through: When },
  options?: Zoned & { readonly limit?: number | undefined },
): Instant[];
export function occurrencesBetween(
  cron: CronExpression | CronSchedule,
  window: { readonly after: When; readonly through: When },
  options?: Zoned & { readonly limit?: number | undefined },
): (Date | Instant)[] {
  const { after, through } = checkWindow(window, options);
  const from = instantOf(after, "after");
  const end = instantOf(through, "through");
  const bits = bitsOf(cron);
  const zone = zoneIn(options);
  const isOnce = occursOnce(bits, options?.dst);
  const last = Math.floor(end / MINUTE);
  return listUpTo(options?.limit ?? undefined, (limit) => {
    const count = limit > 0 ? limit : FALLBACK_LIMIT;
    const found: (Date | Instant)[] = [];
    for (let at = from; found.length + 1 <= count;) {
      at = nextInstant(bits, zone, isOnce, at, last);
      if (at > end) break;
      found.push(typeof after === "number" ? at : new Date(at));
    }
    return found;
  });
}

/**
 * An iterator over the occurrences later than `after`, up to and including `through`, oldest first.
 * Without `through` or `limit`, it ends only after the last one. There is no horizon. A `limit`
 * that is not positive gives none.
 */
export function occurrences(
  cron: CronExpression | CronSchedule,
  window: { readonly after: Exclude<When, Instant>; readonly through?: When | undefined },
  options?: Zoned & { readonly limit?: number | undefined },
): IterableIterator<Date>;
export function occurrences(
  cron: CronExpression | CronSchedule,
  window: { readonly after: Instant; readonly through?: When | undefined },
  options?: Zoned & { readonly limit?: number | undefined },
): IterableIterator<Instant>;
export function occurrences(
  cron: CronExpression | CronSchedule,
  window: { readonly after: When; readonly through?: When | undefined },
  options?: Zoned & { readonly limit?: number | undefined },
): IterableIterator<Date | Instant> {
  const { after, through } = checkWindow(window, options);
  const from = instantOf(after, "after");
  const end = through === undefined ? MAX_INSTANT : instantOf(through, "through");
  const bits = bitsOf(cron);
  const zone = zoneIn(options);
  const range = { from, end, count: checkLimit(options?.limit ?? Infinity) };
  return iterate(bits, zone, occursOnce(bits, options?.dst), range, typeof after === "number");
}

/** Whether the minute of `at` is an occurrence, or its second if the expression has that field. */
export function matchesCron(
  cron: CronExpression | CronSchedule,
  at: When,
  options?: Zoned,
): boolean {
  const instant = instantOf(at, "at");
  const minute = Math.floor(instant / MINUTE);
  const bits = bitsOf(cron);
  const zone = zoneIn(options);
  const isOnce = occursOnce(bits, options?.dst);
  seek(zone, minute);
  // The two rules differ only shortly after a change of offset.
  const isLiteral = !isOnce || minute - MAX_SHIFT >= zone.from;
  if (isLiteral && !bits.extension) return matchesLocal(bits, minute + zone.offset);
  const unit = bits.extension?.hasSeconds ? 1000 : MINUTE;
  const start = Math.floor(instant / unit) * unit;
  return nextInstant(bits, zone, isOnce, start - 1000, minute) === start;
}

/**
 * What `list` returns for `limit`. Without a limit, it is the whole list, or a `RangeError` if that
 * is too long, so that a list is never truncated silently.
 */
export function listUpTo<T>(limit: number | undefined, list: (limit: number) => T[]): T[] {
  const found = list(limit === undefined ? MAX_WITHOUT_LIMIT + 1 : checkLimit(limit));
  if (limit !== undefined || found.length <= MAX_WITHOUT_LIMIT) return found;
  throw argumentRangeError(`there are over ${MAX_WITHOUT_LIMIT} occurrences: pass a limit`);
}

/** Returns `limit`, or throws a `TypeError` if it is not a number. */
function checkLimit(limit: number): number {
  if (typeof limit === "number" && !Number.isNaN(limit)) return limit;
  throw argumentTypeError("limit must be a number");
}

function* iterate(
  bits: Bits,
  zone: Zone,
  isOnce: boolean,
  { from, end, count }: { readonly from: Instant; readonly end: Instant; readonly count: number },
  asNumber: boolean,
): Generator<Date | Instant, undefined, undefined> {
  for (let at = from, nth = 1; nth <= count; nth++) {
    const last = Math.min(at + horizonOf(Infinity, bits, at / MINUTE) * MINUTE, end);
    at = nextInstant(bits, zone, isOnce, at, Math.floor(last / MINUTE));
    if (at > end) return;
    yield asNumber ? at : new Date(at);
  }
}

/**
 * How many minutes to search from the minute `start`. An unlimited search ends one 400-year
 * calendar cycle after 2100 or `start`: an expression that has not matched by then never will.
 */
function horizonOf(minutes: number | undefined, bits: Bits, start = PERIOD_START): number {
  if (minutes === undefined && bits.extension === undefined) return DEFAULT_HORIZON;
  if (minutes === undefined || minutes === Infinity) {
    return Math.max(PERIOD_START - start, 0) + PERIOD_MINUTES + DEFAULT_HORIZON;
  }
  if (Number.isInteger(minutes) && minutes >= 0) return minutes;
  throw argumentRangeError("horizonMinutes must be 0, a positive whole number or Infinity");
}

const OPTIONS = ["timeZone", "timezone", "tz", "dst", "limit"];

/**
 * Returns `window`. Throws if it is no object with `after`, or if it has an option such as
 * `timeZone` that is missing from `options` and would be silently ignored.
 */
function checkWindow<Window extends object>(window: Window, options: Zoned | undefined): Window {
  if (typeof window !== "object" || window === null || !("after" in window)) {
    throw argumentTypeError("window must be an object: { after, through }");
  }
  const misplaced =
    OPTIONS.find(
      (name) => Object(window)[name] && !(name.replace(/^t.*/, "timeZone") in Object(options)),
    ) ??
    (!options?.timeZone && misnamedZone(window) && "timeZone");
  if (misplaced) throw argumentTypeError(`${misplaced} belongs in the options, after the window`);
  return window;
}
