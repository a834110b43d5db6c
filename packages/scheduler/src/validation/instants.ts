import { type Instant, isInstant, parseInstant, quote } from "@mesh/input";
import { rangeError } from "../errors/errors.ts";
import type { When } from "../model/enqueued-job.ts";

/** Epoch seconds of the years 2001 to 2286. As milliseconds they would all be in early 1970. */
const EPOCH_SECONDS = { min: 1e9, max: 1e10 };
/** A clock before 1973 belongs to a test, where small numbers are real instants. */
const TEST_CLOCK_BEFORE = 1e11;

/** The instant that a caller means. `now` is the scheduler's clock. */
export function instantOf(value: When, argument: string, now: Instant): Instant {
  const isSmall = typeof value === "number" && value !== 0 && Math.abs(value) < EPOCH_SECONDS.max;
  if (isSmall && now >= TEST_CLOCK_BEFORE) throw tooSmall(value, argument);
  return readInstant(value, argument);
}

export function optionalInstantOf(
  value: When | undefined,
  argument: string,
  now: Instant,
): Instant | undefined {
  return value === undefined ? undefined : instantOf(value, argument, now);
}

/** Throws for a span that ends before it starts: it would silently match nothing. */
export function checkOrder<K extends string>(
  span: Readonly<Record<K, Instant | undefined>>,
  start: K,
  end: K,
): void {
  const [first, last] = [span[start], span[end]];
  if (first === undefined || last === undefined || first <= last) return;
  const found = [first, last].map((at) => new Date(at).toISOString()).join(" and ");
  throw rangeError(
    "invalidArgument",
    `${start} must not be after ${end}, found ${found}: swap them`,
  );
}

/** Throws for a pause that has already ended. An operator who types one expects it to hold. */
export function checkPauseEnd(until: When | undefined, now: Instant): void {
  if ((optionalInstantOf(until, "until", now) ?? Infinity) > now) return;
  throw rangeError("invalidArgument", "until must be in the future");
}

/** Where the clock of a test starts: it may be near 0, but not what looks like epoch seconds. */
export function clockStartOf(value: When): Instant {
  if (typeof value === "number" && isEpochSeconds(value)) throw tooSmall(value, "now");
  return readInstant(value, "now");
}

function readInstant(value: unknown, argument: string): Instant {
  if (typeof value === "string") {
    const parsed = parseInstant(value);
    if (parsed.ok) return parsed.value;
    throw invalidInstant(value, argument, parsed.reason);
  }
  const at = Math.floor(millisecondsOf(value));
  if (isInstant(at)) return at;
  if (Object.prototype.toString.call(value).startsWith("[object Temporal."))
    throw invalidInstant(
      value,
      argument,
      "it is no point in time; pass an Instant or ZonedDateTime",
    );
  if (!Number.isFinite(at)) throw invalidInstant(value, argument, "it holds no valid time");
  const fix = "divide microseconds by 1000 and nanoseconds by 1000000";
  throw invalidInstant(value, argument, `it is outside the years 0000 to 9999; ${fix}`);
}

/** Also reads a Date of another realm, and the values of Temporal, Day.js, Luxon and Moment. */
function millisecondsOf(value: unknown): number {
  try {
    const primitive: unknown = Object(value).epochMilliseconds ?? value?.valueOf();
    return typeof primitive === "number" ? primitive : Number.NaN;
  } catch {
    return Number.NaN;
  }
}

const isEpochSeconds = (value: number): boolean =>
  value > EPOCH_SECONDS.min && value < EPOCH_SECONDS.max;

function tooSmall(value: number, argument: string): Error {
  const reason = isEpochSeconds(value)
    ? "it looks like epoch seconds; multiply it by 1000"
    : "it looks like a duration; add its milliseconds to Date.now()";
  return invalidInstant(value, argument, `${reason}, or pass a Date if you mean 1970`);
}

function invalidInstant(value: unknown, argument: string, reason: string): Error {
  const wanted = "a Date, epoch milliseconds or a string with its offset such as 2026-12-17T01:00Z";
  return rangeError(
    "invalidArgument",
    `${argument} must be ${wanted}, found ${quote(value)}: ${reason}`,
  );
}
