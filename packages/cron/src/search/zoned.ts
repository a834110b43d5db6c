import type { Bits } from "../model/bits.ts";
import { seek, showings, type Zone } from "../zones/zone.ts";
import { nextLocal, previousLocal } from "./wall-clock.ts";

// The search goes through whole UTC minutes, counted since the epoch. While the offset stays the
// same, wall-clock time and UTC advance together, so that part is searched in wall-clock minutes.
// If the result lies after the next change of offset, the search starts again at that change.
// The result is the same as checking every minute: skipped times do not occur, repeated times
// occur twice.
//
// `isOnce` adds the two rules of `dst: "Once"`: a skipped time counts at the end of the gap, and a
// repeated time counts only the first time. Each costs one comparison unless a change is near.

/**
 * An upper bound, in minutes, on how far a change of offset moves the wall clock: two days, because
 * an offset is less than a day. A search can skip ahead to this distance from a match.
 */
export const MAX_SHIFT = 2 * 1440;

/** The first matching minute from `from` up to and including `through`, else `Infinity`. */
export function nextMinute(
  bits: Bits,
  zone: Zone,
  isOnce: boolean,
  from: number,
  through: number,
): number {
  let minute = from;
  // No wall-clock minute from `searched` up to `match` matches, whatever the offset is.
  let searched = 0;
  let match = -1;
  while (minute <= through) {
    seek(zone, minute);
    const { from: start, until, offset } = zone;
    if (isOnce && minute === start && endsGapWithMatch(bits, zone, minute)) return minute;
    if (minute + offset < searched || minute + offset > match) {
      searched = minute + offset;
      match = nextLocal(bits, searched);
    }
    const found = match - offset;
    if (found >= until) {
      minute = until < minute + MAX_SHIFT ? until : Math.max(until, found - MAX_SHIFT);
    } else if (isOnce && found - MAX_SHIFT < start && isRepeat(zone, found, offset)) {
      minute = found + 1;
    } else {
      return found <= through ? found : Number.POSITIVE_INFINITY;
    }
  }
  return Number.POSITIVE_INFINITY;
}

/** The last matching minute from `from` back to and including `through`, else `-Infinity`. */
export function previousMinute(
  bits: Bits,
  zone: Zone,
  isOnce: boolean,
  from: number,
  through: number,
): number {
  let minute = from;
  while (minute >= through) {
    seek(zone, minute);
    const { from: start, offset } = zone;
    const found = previousLocal(bits, minute + offset) - offset;
    const isNear = isOnce && Math.abs(found - start) <= MAX_SHIFT;
    if (found >= start && !(isNear && isRepeat(zone, found, offset))) {
      return found >= through ? found : Number.NEGATIVE_INFINITY;
    }
    if (found > start) {
      minute = found - 1;
      continue;
    }
    if (isNear && start >= through && endsGapWithMatch(bits, zone, start)) return start;
    const before = start - 1;
    minute = before > minute - MAX_SHIFT ? before : Math.min(before, found + MAX_SHIFT);
  }
  return Number.NEGATIVE_INFINITY;
}

/** Whether the wall clock has already shown the time that it shows at `minute`. */
function isRepeat(zone: Zone, minute: number, offset: number): boolean {
  return showings(zone, minute + offset)[0] !== minute;
}

/** Whether the clock jumps forward at `minute`, over a matching time that it never shows. */
function endsGapWithMatch(bits: Bits, zone: Zone, minute: number): boolean {
  seek(zone, minute);
  const gapEnd = minute + zone.offset;
  seek(zone, minute - 1);
  for (let local = minute + zone.offset; ; local++) {
    local = nextLocal(bits, local);
    if (local >= gapEnd) return false;
    if (showings(zone, local).length === 0) return true;
  }
}
