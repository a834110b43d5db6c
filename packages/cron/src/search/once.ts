import type { Bits } from "../model/bits.ts";
import { seek, showings, type Zone } from "../zones/zone.ts";
import { nextLocal } from "./wall-clock.ts";
import { nextMinute, previousMinute } from "./zoned.ts";

// The search for `dst: "Once"`. A wall-clock minute that is shown twice counts only the first time.
// A minute that the clock skips counts at the end of the gap. The plain search finds the rest;
// only those within two days after a change of offset need a second check.

const NEAR = 2 * 1440;

/** The first occurrence from `from` up to and including `through`, else `Infinity`. */
export function nextOnce(bits: Bits, zone: Zone, from: number, through: number): number {
  let minute = from;
  while (minute <= through) {
    seek(zone, minute);
    const { until } = zone;
    const plain = nextMinute(bits, zone, minute, Math.min(through, until - 1));
    if (endsGapWithMatch(bits, zone, minute)) return minute;
    if (plain === Number.POSITIVE_INFINITY) {
      minute = until;
      continue;
    }
    if (isFirstShowing(zone, plain)) return plain;
    minute = plain + 1;
  }
  return Number.POSITIVE_INFINITY;
}

/** The last occurrence from `from` back to and including `through`, else `-Infinity`. */
export function previousOnce(bits: Bits, zone: Zone, from: number, through: number): number {
  let minute = from;
  while (minute >= through) {
    const start = zoneStart(zone, minute);
    const plain = previousMinute(bits, zone, minute, Math.max(through, start));
    if (plain >= start && isFirstShowing(zone, plain)) return plain;
    if (plain > start) {
      minute = plain - 1;
      continue;
    }
    if (start >= through && endsGapWithMatch(bits, zone, start)) return start;
    minute = start - 1;
  }
  return Number.NEGATIVE_INFINITY;
}

function zoneStart(zone: Zone, minute: number): number {
  seek(zone, minute);
  return zone.from;
}

function isFirstShowing(zone: Zone, minute: number): boolean {
  seek(zone, minute);
  return minute >= zone.from + NEAR || firstShowing(zone, minute + zone.offset) === minute;
}

/** The first whole UTC minute at which the clock shows `local`, `undefined` if it never does. */
function firstShowing(zone: Zone, local: number): number | undefined {
  return showings(zone, local)[0];
}

/** Whether the clock jumps forward at the UTC minute `minute`, and skips a matching local time. */
function endsGapWithMatch(bits: Bits, zone: Zone, minute: number): boolean {
  if (zoneStart(zone, minute) !== minute) return false;
  const gapEnd = minute + zone.offset;
  seek(zone, minute - 1);
  for (let local = minute + zone.offset; ; local++) {
    local = nextLocal(bits, local);
    if (local >= gapEnd) return false;
    if (firstShowing(zone, local) === undefined) return true;
  }
}
