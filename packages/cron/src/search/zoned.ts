import type { Bits } from "../model/bits.ts";
import { seek, type Zone } from "../zones/zone.ts";
import { matchesLocal, nextLocal, previousLocal } from "./wall-clock.ts";

// The search goes through whole UTC minutes, counted since the epoch. While the offset stays the
// same, wall-clock time and UTC advance together, so that part is searched in wall-clock minutes.
// If the result lies after the next change of offset, the search starts again at that change.
// The result is the same as checking every minute: skipped times do not occur, repeated times
// occur twice.

/**
 * An upper bound, in minutes, on how far a change of offset moves the wall clock: two days, because
 * an offset is less than a day. A search can skip ahead to this distance from a match.
 */
const MAX_SHIFT = 2 * 1440;

/** Whether the wall clock matches at a whole UTC minute. */
export function matchesMinute(bits: Bits, zone: Zone, minute: number): boolean {
  seek(zone, minute);
  return matchesLocal(bits, minute + zone.offset);
}

/** The first matching minute from `from` up to and including `through`, else `Infinity`. */
export function nextMinute(bits: Bits, zone: Zone, from: number, through: number): number {
  let minute = from;
  while (minute <= through) {
    seek(zone, minute);
    const { until, offset } = zone;
    const found = nextLocal(bits, minute + offset) - offset;
    if (found < until) return found <= through ? found : Number.POSITIVE_INFINITY;
    minute = until < minute + MAX_SHIFT ? until : Math.max(until, found - MAX_SHIFT);
  }
  return Number.POSITIVE_INFINITY;
}

/** The last matching minute from `from` back to and including `through`, else `-Infinity`. */
export function previousMinute(bits: Bits, zone: Zone, from: number, through: number): number {
  let minute = from;
  while (minute >= through) {
    seek(zone, minute);
    const { from: start, offset } = zone;
    const found = previousLocal(bits, minute + offset) - offset;
    if (found >= start) return found >= through ? found : Number.NEGATIVE_INFINITY;
    const before = start - 1;
    minute = before > minute - MAX_SHIFT ? before : Math.min(before, found + MAX_SHIFT);
  }
  return Number.NEGATIVE_INFINITY;
}
