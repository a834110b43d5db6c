import type { Bits } from "../model/bits.ts";
import { DAY_MINUTES, matchingDays, monthDayMask, monthLength, nthDay } from "../model/calendar.ts";
import type { CronExpression } from "../model/expression.ts";
import type { CronSchedule } from "../model/schedule.ts";

// This file reads only parsed schedules, so a bundle with the search needs no dialect's parser.

/** The years to test for a matching date: within 28 years, each date falls on each weekday. */
const CYCLE = { length: 28 };

/** The masks of a schedule's times, and what its dialect adds to them. */
export function scheduleBits(schedule: CronSchedule, bitsOf: (cron: CronExpression) => Bits): Bits {
  const { source, expressions, seconds, hasSeconds, years, dialect } = schedule;
  const times = bitsOf(expressions[0]?.cron ?? ({ source: "0 0 30 2 *" } as CronExpression));
  if (dialect === undefined) return times;
  const from = years ? firstDay(Math.min(...years), 0) * DAY_MINUTES : -Infinity;
  const through = years ? firstDay(Math.max(...years), 14) * DAY_MINUTES : Infinity;
  const days = (year: number, month: number, first: number, length: number): number => {
    // Outside the schedule's years, report the 1st as a match so that the search ends. The caller
    // discards any result beyond `from` and `through`.
    if (first * DAY_MINUTES < from || first * DAY_MINUTES > through) return 2;
    let mask = 0;
    for (const rule of years?.includes(year) === false ? [] : expressions) {
      const matching = matchingDays(bitsOf(rule.cron), month, first, length);
      mask |= nthDay(matching, rule.monthlyPosition) & monthDayMask(rule.monthDay, first, length);
    }
    return mask;
  };
  const possible = (years ?? Array.from(CYCLE, (_, i) => 2000 + i)).some((year) =>
    expressions[0]?.cron.month.some((month) =>
      days(year, month, firstDay(year, month), monthLength(year, month)),
    ),
  );
  const offsets = seconds.map((second) => second * 1000);
  const extension = { hasSeconds, days, from, through, offsets };
  const fixedTime = times.fixedTime && !hasMinuteStar(times.source);
  return { ...times, source, everyDay: false, possible, fixedTime, extension };
}

/** A dialect's strict expressions have a `*` in the minutes only if it follows the clock there. */
export const hasMinuteStar = (strict: string): boolean => /^\S*\*/.test(strict);

/** A month's first day, in days since 1970. A month outside 1 to 12 rolls into another year. */
const firstDay = (year: number, month: number): number => Date.UTC(year, month - 1) / 86_400_000;
