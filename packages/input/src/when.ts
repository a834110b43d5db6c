/** Milliseconds since 1970-01-01T00:00Z: a whole number, in the years 0000 to 9999. */
export type Instant = number;

/** A point in time: epoch milliseconds, a `Date`, or a `Temporal.Instant` or `ZonedDateTime`. */
export type When = Instant | Date | { readonly epochMilliseconds: number };

/**
 * The epoch milliseconds of a `Date`, also of another realm, or of a value with that field. Any
 * other value is returned as it is, for the caller to check.
 */
export function toEpochMs(value: When): number;
export function toEpochMs(value: unknown): unknown;
export function toEpochMs(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if ("epochMilliseconds" in value) return value.epochMilliseconds;
  try {
    return Date.prototype.getTime.call(value);
  } catch {
    return value;
  }
}
