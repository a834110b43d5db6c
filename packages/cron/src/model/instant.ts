import { argumentRangeError, argumentTypeError, type Instant } from "@mesh/input";

/** An instant: a `Date`, or a number of milliseconds since 1970-01-01T00:00Z. */
export type When = Date | Instant;

/** The latest instant that a `Date` can hold, in milliseconds. The earliest is its negative. */
export const MAX_INSTANT = 8.64e15;

/** A `Date` or number as epoch milliseconds. If it is invalid, the error names it as `name`. */
export function instantOf(value: When, name: string): Instant {
  let instant = value as number;
  if (typeof value !== "number") {
    try {
      instant = Date.prototype.getTime.call(value);
    } catch {
      throw argumentTypeError(`${name} must be a Date or a number of milliseconds`);
    }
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
