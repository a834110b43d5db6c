import type { Instant } from "@mesh/input";
import type { DayRule } from "../dialects/days.ts";
import { matchingDays, monthOf } from "../model/calendar.ts";
import type { CronExpression } from "../model/expression.ts";
import { bitsOf } from "../parse/parse.ts";
import { matchesCron, type Zoned } from "../search/occurrences.ts";
import { offsetSecondsAt, zoneIn } from "../zones/zone.ts";
import { DAY_MS, type Sequence } from "./timing.ts";

// A search takes the next candidate and checks its local date. If that date is rejected, it
// jumps over the rest of the day, so the cost is per day and not per occurrence.

/** The instants of `source` whose local day, counted from 1970-01-01, is accepted. */
export function filterDays(
  source: Sequence,
  accepts: (day: number) => boolean,
  options: Zoned & { readonly cron: CronExpression | undefined },
): Sequence {
  const { cron, dst } = options;
  const zone = zoneIn(options);
  const offsetAt = (at: Instant): number => offsetSecondsAt(zone, at) * 1000;

  const dayOf = (at: Instant): number => {
    const days = (at + offsetAt(at)) / DAY_MS;
    // `Once` moves a time that is skipped just before midnight into the next day.
    const mayBeMoved = dst === "Once" && cron !== undefined && Number.isInteger(days);
    if (mayBeMoved && !matchesCron(cron, at, { ...options, dst: "Literal" })) return days - 1;
    return Math.floor(days);
  };

  /** An instant from `at` towards the local time `edge`, before any clock change between them. */
  const jump = (at: Instant, edge: number): Instant => {
    const offset = offsetAt(at);
    let distance = edge - offset - at;
    while (offsetAt(at + distance) !== offset) distance = Math.trunc(distance / 2);
    return at + distance;
  };

  return {
    first(after, through) {
      let at = source.first(after, through);
      while (at !== undefined && !accepts(dayOf(at))) {
        at = source.first(Math.max(at, jump(at, (dayOf(at) + 1) * DAY_MS - 1)), through);
      }
      return at;
    },
    last(after, through) {
      let at = source.last(after, through);
      while (at !== undefined && !accepts(dayOf(at))) {
        at = source.last(after, Math.min(at - 1, jump(at, dayOf(at) * DAY_MS)));
      }
      return at;
    },
  };
}

/**
 * Whether one of the rules selects `day`. With a `position`, the day must also have that position
 * among the selected days of its month that are not excluded.
 */
export function isSelectedDay(
  rules: readonly DayRule[],
  day: number,
  position?: number,
  excluded?: ReadonlySet<number>,
): boolean {
  const { month, first, length } = monthOf(day);
  let mask = 0;
  for (const { cron, monthlyPosition } of rules) {
    mask |= pick(matchingDays(bitsOf(cron), month, first, length), monthlyPosition);
  }
  for (let i = 0; excluded !== undefined && i < length; i++) {
    if (excluded.has(first + i)) mask &= ~(2 << i);
  }
  return (pick(mask, position) & (2 << (day - first))) !== 0;
}

/** Only the nth set bit of a mask, counted from the highest if negative; all without a position. */
function pick(mask: number, position: number | undefined): number {
  if (position === undefined) return mask;
  const bits: number[] = [];
  for (let rest = mask; rest !== 0; rest &= rest - 1) bits.push(rest & -rest);
  return bits.at(position > 0 ? position - 1 : position) ?? 0;
}
