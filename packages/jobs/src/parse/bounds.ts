import {
  type Check,
  type Instant,
  oneOf,
  textUpTo,
  toEpochMs,
  utf8Length,
  type When,
  wholeNumber,
} from "@mesh/input";
import { MAX_SECONDS } from "../model/spec.ts";

// The limits on the values in a state, and the `fit` functions, which bring a value of an event
// within those limits. An event that ends an attempt must not be refused for a long message or a
// fractional delay: the attempt would count as lost, and the work would run again.

/** Exit codes have 32 bits. Some systems report them as signed numbers, others as unsigned ones. */
const MIN_CODE = -0x8000_0000;
const MAX_CODE = 0xffff_ffff;

/** The maximum length of a report's message, in bytes of UTF-8. */
export const MAX_MESSAGE_BYTES = 4096;

/** The start of the year 0000 and the end of the year 9999. */
const FIRST_INSTANT = -62_167_219_200_000;
const LAST_INSTANT = 253_402_300_799_999;

/**
 * Subtracted before rounding up, so that floating-point error adds no millisecond: 2.007 * 1000 is
 * slightly more than 2007.
 */
const TOLERANCE_MS = 0.001;

export const failureReasons: readonly string[] = [
  "nodeLost",
  "outOfMemory",
  "neverStarted",
  "deadlineExceeded",
  "engineError",
  "unknown",
];

export const exitCode: Check = /* @__PURE__ */ wholeNumber(MIN_CODE, MAX_CODE);
export const failureReason: Check = /* @__PURE__ */ oneOf(failureReasons);
export const message: Check = /* @__PURE__ */ textUpTo(MAX_MESSAGE_BYTES);

/**
 * The text in at most `maxBytes` of UTF-8. A longer one is cut between characters and ends in
 * `...`. Databases cannot store NUL or half a surrogate pair, so the first is removed and the
 * second becomes U+FFFD.
 */
export function fitText(text: string, maxBytes: number = MAX_MESSAGE_BYTES): string {
  const start = text.replaceAll("\0", "").slice(0, maxBytes + 1);
  const clean = start.replace(/\p{Surrogate}/gu, "\ufffd");
  if (utf8Length(clean) <= maxBytes) return clean;
  let bytes = "...".length;
  let end = 0;
  for (const character of clean) {
    bytes += utf8Length(character);
    if (bytes > maxBytes) break;
    end += character.length;
  }
  return `${clean.slice(0, end)}...`;
}

/** The exit code, or 1 if it is absent or not a 32-bit integer, so that it is never a success. */
export function fitExitCode(code: number | undefined): number {
  const isCode = code !== undefined && Number.isInteger(code);
  // Adding 0 turns -0, which JSON cannot represent, into 0.
  return isCode && code >= MIN_CODE && code <= MAX_CODE ? code + 0 : 1;
}

/** A duration rounded up to whole milliseconds. A negative duration becomes 0. */
export function wholeMs(ms: number): number {
  return Math.max(0, Math.ceil(ms - TOLERANCE_MS));
}

/**
 * A requested retry delay in whole milliseconds, from 0 to `MAX_SECONDS`. `undefined` for `NaN`, as
 * from a header that could not be parsed, so that the backoff applies.
 */
export function fitDelayMs(ms: number | undefined): number | undefined {
  if (typeof ms !== "number" || Number.isNaN(ms)) return undefined;
  return Math.min(wholeMs(ms), MAX_SECONDS * 1000);
}

/** The end of a wait as an instant that is not before `earliest`, rounded up. */
export function fitWaitEnd(until: When, earliest: Instant = FIRST_INSTANT): Instant {
  return Math.max(earliest, Math.min(Math.ceil(toEpochMs(until)), LAST_INSTANT)) + 0;
}

/**
 * The time rounded down to a millisecond. A value that is not a time is returned unchanged, so
 * that the caller's validation refuses it.
 */
export function floorTime(when: When): Instant {
  const at = toEpochMs(when);
  return typeof at === "number" ? Math.floor(at) + 0 : at;
}
