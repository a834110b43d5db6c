import { type Bits, FULL_DAYS, FULL_WEEKDAYS } from "./bits.ts";
import type { DayRule } from "./schedule.ts";

export const DAY_MINUTES = 1440;

/** From this minute on, the start of 2100, zone data has only rules that repeat every year. */
export const PERIOD_START = Date.UTC(2100, 0) / 60_000;
/** The calendar repeats after this many minutes, which are 400 years. */
export const PERIOD_MINUTES = 146_097 * DAY_MINUTES;

/** A month of the Gregorian calendar, which is used for all years. Day 0 is 1970-01-01. */
interface Month {
  year: number;
  /** 1 is January. */
  month: number;
  /** The month's first day, in days since 1970-01-01. */
  first: number;
  /** The number of days in the month. */
  length: number;
}

// `monthOf` always returns this one object, so that a search allocates no memory. It is also a
// cache, because the next call often asks for the same month.
const current: Month = { year: 1970, month: 1, first: 0, length: 31 };

/**
 * The month that contains a day. The next call overwrites the returned object. The calculation
 * starts each year in March, so that the leap day is the last day of the year (H. Hinnant,
 * "chrono-Compatible Low-Level Date Algorithms").
 */
export function monthOf(day: number): Readonly<Month> {
  if (day >= current.first && day < current.first + current.length) return current;
  const shifted = day + 719468;
  const era = Math.floor(shifted / 146097);
  const dayOfEra = (shifted - era * 146097) | 0;
  const yearOfEra =
    ((dayOfEra - ((dayOfEra / 1460) | 0) + ((dayOfEra / 36524) | 0) - ((dayOfEra / 146096) | 0)) /
      365) |
    0;
  const dayOfYear = dayOfEra - (365 * yearOfEra + ((yearOfEra / 4) | 0) - ((yearOfEra / 100) | 0));
  const marchMonth = ((5 * dayOfYear + 2) / 153) | 0;
  const month = marchMonth < 10 ? marchMonth + 3 : marchMonth - 9;
  current.month = month;
  current.year = yearOfEra + era * 400 + (month <= 2 ? 1 : 0);
  current.first = day - dayOfYear + (((153 * marchMonth + 2) / 5) | 0);
  current.length = monthLength(current.year, month);
  return current;
}

/** How many days a month has. */
export function monthLength(year: number, month: number): number {
  if (month === 2) return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0) ? 29 : 28;
  return 30 + ((month + (month >> 3)) & 1);
}

/**
 * The days of a month that match all three date fields, as a mask: bit `d` stands for day `d`.
 * `first` is the number of the month's first day. The mask of weekdays is moved to start at that
 * day and repeated every seven bits. A single AND then checks the whole month.
 */
export function matchingDays(bits: Bits, month: number, first: number, length: number): number {
  if ((bits.month & (1 << month)) === 0) return 0;
  const days = bits.dayOfMonth & ((2 << length) - 2);
  if (bits.dayOfWeek === FULL_WEEKDAYS) return days;
  // 1970-01-01 was a Thursday; 0 is Sunday.
  const weekday = ((first % 7) + 11) % 7;
  const week = ((bits.dayOfWeek >> weekday) | (bits.dayOfWeek << (7 - weekday))) & FULL_WEEKDAYS;
  return days & ((week | (week << 7) | (week << 14) | (week << 21) | (week << 28)) << 1);
}

/**
 * Keeps only the day at `position` in a mask of days: 1 is the first, -1 the last. Without a
 * position, returns the mask unchanged.
 */
export function nthDay(mask: number, position: number | undefined): number {
  if (position === undefined) return mask;
  const bits: number[] = [];
  for (let rest = mask; rest !== 0; rest &= rest - 1) bits.push(rest & -rest);
  return bits.at(position > 0 ? position - 1 : position) ?? 0;
}

/**
 * The mask of the one day that `monthDay` selects in a month. It is 0 if the month is too short,
 * and has all days if `monthDay` is absent.
 */
export function monthDayMask(day: DayRule["monthDay"], first: number, length: number): number {
  if (day === undefined) return FULL_DAYS;
  const date = day.date > 0 ? day.date : length + 1 + day.date;
  if (date < 1 || date > length) return 0;
  const weekday = day.nearestWeekday && (((first + date) % 7) + 10) % 7;
  if (weekday === 6) return 1 << (date === 1 ? 3 : date - 1);
  if (weekday === 0) return 1 << (date === length ? date - 2 : date + 1);
  return 1 << date;
}

/** Like `matchingDays`, for a schedule of any dialect. */
export function selectedDays(
  bits: Bits,
  year: number,
  month: number,
  first: number,
  length: number,
): number {
  return (
    bits.extension?.days(year, month, first, length) ?? matchingDays(bits, month, first, length)
  );
}
