import { argumentRangeError, argumentTypeError, type Instant } from "@mesh/input";
import type { Bits } from "../model/bits.ts";
import { PERIOD_MINUTES, PERIOD_START } from "../model/calendar.ts";
import type { CronExpression } from "../model/expression.ts";
import { MAX_INSTANT, minuteOf, type When } from "../model/instant.ts";
import { bitsOf } from "../parse/parse.ts";
import type { ZoneSource } from "../zones/source.ts";
import { type Zone, zoneIn } from "../zones/zone.ts";
import { matchesOnce, nextOnce, previousOnce } from "./once.ts";
import { matchesMinute, nextMinute, previousMinute } from "./zoned.ts";

/** The time zone of an expression, and what happens when clocks are changed there. */
export interface Zoned {
  /** An IANA name such as `Europe/Belgrade`. The default is `UTC`, not the zone of the process. */
  readonly timeZone?: string | undefined;
  /**
   * What happens to a time that the clock skips or shows twice. `Literal`, the default: a skipped
   * time does not occur, a repeated time occurs twice. `Once`: both occur once, a skipped time when
   * the clock has jumped, a repeated time when it is first shown. Expressions with a `*` in the
   * minute or hour field are always read as `Literal`.
   */
  readonly dst?: "Literal" | "Once" | undefined;
  /** The source of time zone data. The default is the JavaScript engine. */
  readonly zones?: ZoneSource | undefined;
}

/** How far a search goes. */
export interface Horizon {
  /** The number of minutes to search, by default 527 040 (366 days). `Infinity` is allowed. */
  readonly horizonMinutes?: number | undefined;
}

const DEFAULT_HORIZON = 527_040;
const DEFAULT_LIMIT = 100;
const MINUTE = 60_000;
const MAX_MINUTE = MAX_INSTANT / MINUTE;

/**
 * The first occurrence later than `after`: a `Date` if `after` is one, else a number.
 * `undefined` means that there is none within the horizon; there may be a later one.
 * Throws a `RangeError` for an invalid instant and a `TimeZoneError` for an unknown time zone.
 *
 * @example nextOccurrence(parseCron("0 9 * * 1-5"), new Date("2026-10-13T00:00Z"))
 */
export function nextOccurrence(
  cron: CronExpression,
  after: Date,
  options?: Zoned & Horizon,
): Date | undefined;
export function nextOccurrence(
  cron: CronExpression,
  after: Instant,
  options?: Zoned & Horizon,
): Instant | undefined;
export function nextOccurrence(
  cron: CronExpression,
  after: When,
  options?: Zoned & Horizon,
): When | undefined;
export function nextOccurrence(
  cron: CronExpression,
  after: When,
  options?: Zoned & Horizon,
): When | undefined {
  const start = Math.floor(minuteOf(after, "after"));
  const bits = bitsOf(cron);
  const zone = zoneIn(options);
  const end = lastCandidate(start, options?.horizonMinutes);
  const minute = findNext(bits, zone, isOnce(bits, options), start + 1, end);
  if (minute === Number.POSITIVE_INFINITY) return undefined;
  return typeof after === "number" ? minute * MINUTE : new Date(minute * MINUTE);
}

/**
 * The last occurrence earlier than `before`: a `Date` if `before` is one, else a number.
 * `undefined` means that there is none within the horizon; there may be an earlier one.
 */
export function previousOccurrence(
  cron: CronExpression,
  before: Date,
  options?: Zoned & Horizon,
): Date | undefined;
export function previousOccurrence(
  cron: CronExpression,
  before: Instant,
  options?: Zoned & Horizon,
): Instant | undefined;
export function previousOccurrence(
  cron: CronExpression,
  before: When,
  options?: Zoned & Horizon,
): When | undefined;
export function previousOccurrence(
  cron: CronExpression,
  before: When,
  options?: Zoned & Horizon,
): When | undefined {
  const start = Math.ceil(minuteOf(before, "before")) - 1;
  const bits = bitsOf(cron);
  const zone = zoneIn(options);
  const end = Math.max(start - horizonOf(options?.horizonMinutes) + 1, -MAX_MINUTE);
  const minute = findPrevious(bits, zone, isOnce(bits, options), start, end);
  if (minute === Number.NEGATIVE_INFINITY) return undefined;
  return typeof before === "number" ? minute * MINUTE : new Date(minute * MINUTE);
}

/**
 * The occurrences later than `after`, up to and including `through`, oldest first. There are at
 * most `limit` of them: 100 if it is absent or not positive, all if it is `Infinity`.
 * There is no horizon.
 */
export function occurrencesBetween(
  cron: CronExpression,
  window: { readonly after: Date; readonly through: Date },
  options?: Zoned & { readonly limit?: number | undefined },
): Date[];
export function occurrencesBetween(
  cron: CronExpression,
  window: { readonly after: Instant; readonly through: Instant },
  options?: Zoned & { readonly limit?: number | undefined },
): Instant[];
export function occurrencesBetween(
  cron: CronExpression,
  window: { readonly after: When; readonly through: When },
  options?: Zoned & { readonly limit?: number | undefined },
): When[] {
  const { after, through } = window;
  const start = Math.floor(minuteOf(after, "after"));
  const end = Math.floor(minuteOf(through, "through"));
  checkSameKind(after, through);
  const bits = bitsOf(cron);
  const zone = zoneIn(options);
  const once = isOnce(bits, options);
  const limit = options?.limit;
  const count = limit !== undefined && limit > 0 ? limit : DEFAULT_LIMIT;
  const found: When[] = [];
  let minute = start;
  while (found.length + 1 <= count) {
    minute = findNext(bits, zone, once, minute + 1, end);
    if (minute === Number.POSITIVE_INFINITY) break;
    found.push(typeof after === "number" ? minute * MINUTE : new Date(minute * MINUTE));
  }
  return found;
}

/**
 * An iterator over the occurrences later than `after`, up to and including `through`, oldest first.
 * Without `through` it does not end. There is no horizon.
 */
export function occurrences(
  cron: CronExpression,
  window: { readonly after: Date; readonly through?: Date | undefined },
  options?: Zoned,
): IterableIterator<Date>;
export function occurrences(
  cron: CronExpression,
  window: { readonly after: Instant; readonly through?: Instant | undefined },
  options?: Zoned,
): IterableIterator<Instant>;
export function occurrences(
  cron: CronExpression,
  window: { readonly after: When; readonly through?: When | undefined },
  options?: Zoned,
): IterableIterator<When> {
  const { after, through } = window;
  const start = Math.floor(minuteOf(after, "after"));
  let end: number | undefined;
  if (through !== undefined) {
    end = Math.floor(minuteOf(through, "through"));
    checkSameKind(after, through);
  }
  const bits = bitsOf(cron);
  const zone = zoneIn(options);
  const asNumber = typeof after === "number";
  return iterate(bits, zone, isOnce(bits, options), start, end, asNumber);
}

/** Whether the minute of `at` is an occurrence. Seconds are ignored. */
export function matchesCron(cron: CronExpression, at: When, options?: Zoned): boolean {
  const minute = Math.floor(minuteOf(at, "at"));
  const bits = bitsOf(cron);
  const zone = zoneIn(options);
  if (!isOnce(bits, options)) return matchesMinute(bits, zone, minute);
  return bits.possible && matchesOnce(bits, zone, minute);
}

function* iterate(
  bits: Bits,
  zone: Zone,
  once: boolean,
  start: number,
  end: number | undefined,
  asNumber: boolean,
): Generator<When, undefined, undefined> {
  let minute = start;
  for (;;) {
    const last = end ?? lastCandidate(minute, Number.POSITIVE_INFINITY);
    minute = findNext(bits, zone, once, minute + 1, last);
    if (minute === Number.POSITIVE_INFINITY) return;
    yield asNumber ? minute * MINUTE : new Date(minute * MINUTE);
  }
}

/** The first occurrence from `from` up to and including `through`, else `Infinity`. */
function findNext(bits: Bits, zone: Zone, once: boolean, from: number, through: number): number {
  if (!bits.possible) return Number.POSITIVE_INFINITY;
  return once ? nextOnce(bits, zone, from, through) : nextMinute(bits, zone, from, through);
}

/** The last occurrence from `from` back to and including `through`, else `-Infinity`. */
function findPrevious(
  bits: Bits,
  zone: Zone,
  once: boolean,
  from: number,
  through: number,
): number {
  if (!bits.possible) return Number.NEGATIVE_INFINITY;
  return once ? previousOnce(bits, zone, from, through) : previousMinute(bits, zone, from, through);
}

/** Whether `dst: "Once"` applies, which it does only to an expression with a fixed time. */
function isOnce(bits: Bits, options: Zoned | undefined): boolean {
  const dst = options?.dst;
  if (dst === undefined || dst === "Literal") return false;
  if (dst !== "Once") throw argumentRangeError('dst must be "Literal" or "Once"');
  return bits.fixedTime;
}

/** The last minute that a search after `start` may return. */
function lastCandidate(start: number, horizonMinutes: number | undefined): number {
  return Math.min(start + horizonOf(horizonMinutes, start), MAX_MINUTE);
}

/**
 * The horizon in minutes. For `Infinity`, one whole period of the calendar after 2100 is enough:
 * an expression that does not match in that time never matches.
 */
function horizonOf(horizonMinutes: number = DEFAULT_HORIZON, start = PERIOD_START): number {
  if (horizonMinutes === Number.POSITIVE_INFINITY) {
    return Math.max(PERIOD_START - start, 0) + PERIOD_MINUTES + DEFAULT_HORIZON;
  }
  if (Number.isInteger(horizonMinutes) && horizonMinutes >= 0) return horizonMinutes;
  throw argumentRangeError("horizonMinutes must be 0, a positive whole number or Infinity");
}

function checkSameKind(after: When, through: When): void {
  if (typeof after !== typeof through) {
    throw argumentTypeError("after and through must both be Dates or both be numbers");
  }
}
