import { type Bits, highestBit, lowestBit } from "../model/bits.ts";
import { DAY_MINUTES, monthLength, monthOf, selectedDays } from "../model/calendar.ts";

// This search knows no time zones. It works with wall-clock minutes, named `local`, which count
// from 1970-01-01T00:00 on the wall clock. `zoned.ts` adds the time zones.

/** Whether a wall-clock minute matches all five fields. */
export function matchesLocal(bits: Bits, local: number): boolean {
  const day = Math.floor(local / DAY_MINUTES);
  const time = local - day * DAY_MINUTES;
  const hour = (time / 60) | 0;
  const minute = time - hour * 60;
  return (
    (bits.hour & (1 << hour)) !== 0 &&
    ((minute < 32 ? bits.minuteLow : bits.minuteHigh) & (1 << (minute & 31))) !== 0 &&
    dayMatches(bits, day)
  );
}

/**
 * The first matching wall-clock minute at or after `local`. The expression must have
 * `bits.possible`, or the search does not end. The result is at most 40 years later, which is the
 * gap for 29 February on a given weekday around a year such as 2100 that has no leap day.
 */
export function nextLocal(bits: Bits, local: number): number {
  const day = Math.floor(local / DAY_MINUTES);
  const time = local - day * DAY_MINUTES;
  const { firstTime, lastTime } = bits;
  if (time > firstTime && time <= lastTime && dayMatches(bits, day)) {
    return day * DAY_MINUTES + nextTime(bits, time);
  }
  return nextDay(bits, time > firstTime ? day + 1 : day) * DAY_MINUTES + firstTime;
}

/** The last matching wall-clock minute at or before `local`. Never ends without `bits.possible`. */
export function previousLocal(bits: Bits, local: number): number {
  const day = Math.floor(local / DAY_MINUTES);
  const time = local - day * DAY_MINUTES;
  const { firstTime, lastTime } = bits;
  if (time >= firstTime && time < lastTime && dayMatches(bits, day)) {
    return day * DAY_MINUTES + previousTime(bits, time);
  }
  return previousDay(bits, time < lastTime ? day - 1 : day) * DAY_MINUTES + lastTime;
}

function dayMatches(bits: Bits, day: number): boolean {
  if (bits.everyDay) return true;
  const { year, month, first, length } = monthOf(day);
  return (selectedDays(bits, year, month, first, length) & (2 << (day - first))) !== 0;
}

/** The first matching minute of the day at or after `time`, which is at most `lastTime`. */
function nextTime(bits: Bits, time: number): number {
  const hour = (time / 60) | 0;
  if ((bits.hour & (1 << hour)) !== 0) {
    const minute = nextMinute(bits, time - hour * 60);
    if (minute >= 0) return hour * 60 + minute;
  }
  const later = bits.hour & (-2 << hour);
  return lowestBit(later) * 60 + (bits.firstTime % 60);
}

function nextMinute(bits: Bits, minute: number): number {
  let high = bits.minuteHigh;
  if (minute < 32) {
    const low = bits.minuteLow & (-1 << minute);
    if (low !== 0) return lowestBit(low);
  } else {
    high &= -1 << (minute - 32);
  }
  return high === 0 ? -1 : 32 + lowestBit(high);
}

function previousTime(bits: Bits, time: number): number {
  const hour = (time / 60) | 0;
  if ((bits.hour & (1 << hour)) !== 0) {
    const minute = previousMinute(bits, time - hour * 60);
    if (minute >= 0) return hour * 60 + minute;
  }
  const earlier = bits.hour & ((1 << hour) - 1);
  return highestBit(earlier) * 60 + (bits.lastTime % 60);
}

function previousMinute(bits: Bits, minute: number): number {
  let low = bits.minuteLow;
  if (minute >= 32) {
    const high = bits.minuteHigh & ((2 << (minute - 32)) - 1);
    if (high !== 0) return 32 + highestBit(high);
  } else {
    low &= (2 << minute) - 1;
  }
  return low === 0 ? -1 : highestBit(low);
}

/** The first matching day at or after `from`. It checks one month after the other. */
function nextDay(bits: Bits, from: number): number {
  if (bits.everyDay) return from;
  let { year, month, first, length } = monthOf(from);
  let days = selectedDays(bits, year, month, first, length) & (-2 << (from - first));
  while (days === 0) {
    first += length;
    if (++month > 12) {
      month = 1;
      year++;
    }
    length = monthLength(year, month);
    if (bits.month & (1 << month)) days = selectedDays(bits, year, month, first, length);
  }
  return first + lowestBit(days) - 1;
}

/** The last matching day at or before `from`. */
function previousDay(bits: Bits, from: number): number {
  if (bits.everyDay) return from;
  let { year, month, first, length } = monthOf(from);
  let days = selectedDays(bits, year, month, first, length) & ((4 << (from - first)) - 1);
  while (days === 0) {
    if (--month < 1) {
      month = 12;
      year--;
    }
    length = monthLength(year, month);
    first -= length;
    if (bits.month & (1 << month)) days = selectedDays(bits, year, month, first, length);
  }
  return first + highestBit(days) - 1;
}
