/**
 * A cron expression as bit masks, which the search reads. Bit `v` stands for the value `v`.
 * Minutes take two masks: `minuteLow` has 0–31, and bit `v` of `minuteHigh` is minute `32 + v`.
 */
export interface Bits {
  readonly source: string;
  readonly minuteLow: number;
  readonly minuteHigh: number;
  readonly hour: number;
  readonly dayOfMonth: number;
  readonly month: number;
  readonly dayOfWeek: number;
  /** The first matching time of a day, in minutes after midnight. */
  readonly firstTime: number;
  /** The last matching time of a day, in minutes after midnight. */
  readonly lastTime: number;
  /** Whether the day, month and weekday allow every value. The search then needs no calendar. */
  readonly everyDay: boolean;
  /** Whether any date can match: 30 February cannot. */
  readonly possible: boolean;
  /** Whether the hour field has no `*`. All 24 hours with `*` in the minutes do not count. */
  readonly fixedTime: boolean;
  /** Set for a schedule with a dialect. */
  readonly extension: Extension | undefined;
}

/** What a dialect adds to the masks of minutes and hours. */
export interface Extension {
  /** Whether the text has a field for seconds. */
  readonly hasSeconds: boolean;
  /** The mask of a month's matching days. The search uses it instead of the three date masks. */
  readonly days: (year: number, month: number, first: number, length: number) => number;
  /** The minutes since the epoch between which all occurrences lie, in every zone. */
  readonly from: number;
  readonly through: number;
  /** The seconds field: each occurrence's offset from the start of its minute, in milliseconds. */
  readonly offsets: readonly number[];
}

export const FULL_DAYS = -2;
export const FULL_MONTHS = 0x1ffe;
export const FULL_WEEKDAYS = 0x7f;
const FEBRUARY = 1 << 2;
const LONG_MONTHS = (1 << 1) | (1 << 3) | (1 << 5) | (1 << 7) | (1 << 8) | (1 << 10) | (1 << 12);

/** Position of the lowest set bit of a mask that is not 0. */
export function lowestBit(mask: number): number {
  return 31 - Math.clz32(mask & -mask);
}

/** Position of the highest set bit of a mask that is not 0. */
export function highestBit(mask: number): number {
  return 31 - Math.clz32(mask);
}

/**
 * Whether any of the days exists in any of the months. The weekday does not matter: every date,
 * also 29 February, falls on each weekday in some year.
 */
export function datePossible(dayOfMonth: number, month: number): boolean {
  const earliest = lowestBit(dayOfMonth);
  if (earliest <= 29) return true;
  return (month & (earliest === 30 ? ~FEBRUARY : LONG_MONTHS)) !== 0;
}
