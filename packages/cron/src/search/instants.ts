import { argumentRangeError, type Instant } from "@mesh/input";
import type { Bits } from "../model/bits.ts";
import type { Zone } from "../zones/zone.ts";
import { nextMinute, previousMinute } from "./zoned.ts";

// Turns matching minutes into instants: reads the `dst` option, and applies the seconds and years
// of a dialect.

export const MINUTE = 60_000;

/**
 * Whether the rule `Once` applies: unless `dst` is `Literal`, it does for a fixed time.
 */
export const occursOnce = (bits: Bits, dst: string | undefined): boolean =>
  dst === undefined ? bits.fixedTime : checkDst(dst) === "Once" && bits.fixedTime;

function checkDst(dst: string): string {
  if (dst === "Literal" || dst === "Once") return dst;
  throw argumentRangeError('dst must be "Literal" or "Once"');
}

/** The first occurrence later than `after`, up to the minute `last`, else `Infinity`. */
export function nextInstant(
  bits: Bits,
  zone: Zone,
  isOnce: boolean,
  after: Instant,
  last: number,
): Instant {
  const { extension } = bits;
  const from = Math.floor((after - (extension?.offsets.at(-1) ?? 0)) / MINUTE) + 1;
  if (!extension) return nextMatch(bits, zone, isOnce, from, last) * MINUTE;
  const through = Math.min(last, extension.through);
  const minute = nextMatch(bits, zone, isOnce, Math.max(from, extension.from), through);
  return firstAfter(minute * MINUTE, extension.offsets, after);
}

/** The first matching minute from `from` up to and including `through`, else `Infinity`. */
export function nextMatch(
  bits: Bits,
  zone: Zone,
  isOnce: boolean,
  from: number,
  through: number,
): number {
  if (!bits.possible) return Infinity;
  return nextMinute(bits, zone, isOnce, from, through);
}

/** The last occurrence earlier than `before`, back to the minute `last`, else `-Infinity`. */
export function previousInstant(
  bits: Bits,
  zone: Zone,
  isOnce: boolean,
  before: Instant,
  last: number,
): Instant {
  const { possible, extension } = bits;
  if (!possible) return -Infinity;
  let from = Math.ceil((before - (extension?.offsets[0] ?? 0)) / MINUTE) - 1;
  let through = last;
  if (extension) {
    from = Math.min(from, extension.through);
    through = Math.max(through, extension.from);
  }
  const at = previousMinute(bits, zone, isOnce, from, through) * MINUTE;
  return extension ? lastBefore(at, extension.offsets, before) : at;
}

// `firstAfter` and `lastBefore` are not inlined, because their closures would make every search
// allocate memory, even one without a dialect.
const firstAfter = (minuteAt: Instant, offsets: readonly number[], after: Instant): Instant =>
  minuteAt + (offsets.find((offset) => minuteAt + offset > after) as number);

const lastBefore = (minuteAt: Instant, offsets: readonly number[], before: Instant): Instant =>
  minuteAt + (offsets.findLast((offset) => minuteAt + offset < before) as number);
