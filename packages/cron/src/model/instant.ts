import {
  argumentRangeError,
  argumentTypeError,
  type Instant,
  toEpochMs,
  type When,
} from "@mesh/input";

export type { When };

/** The latest instant that a `Date` can hold, in milliseconds. The earliest is its negative. */
export const MAX_INSTANT = 8.64e15;

/** A time as epoch milliseconds. If it is invalid, the error names it as `name`. */
export function instantOf(value: When, name: string): Instant {
  const instant = typeof value === "number" ? value : toEpochMs(value);
  if (typeof instant !== "number") {
    throw argumentTypeError(`${name} must be a Date, milliseconds, an Instant or a ZonedDateTime`);
  }
  if (!(instant >= -MAX_INSTANT && instant <= MAX_INSTANT)) {
    throw argumentRangeError(`${name} is not a valid instant`);
  }
  return instant;
}

/** An instant in minutes since the epoch, not rounded. */
export function minuteOf(value: When, name: string): number {
  return instantOf(value, name) / 60_000;
}
