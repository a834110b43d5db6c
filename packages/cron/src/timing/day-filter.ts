import type { Instant } from "@mesh/input";
import { monthOf, nthDay, selectedDays } from "../model/calendar.ts";
import type { CronExpression } from "../model/expression.ts";
import type { CronSchedule } from "../model/schedule.ts";
import { bitsOf } from "../parse/parse.ts";
import { MINUTE } from "../search/instants.ts";
import { matchesCron, type Zoned } from "../search/occurrences.ts";
import { offsetSecondsAt, zoneIn } from "../zones/zone.ts";
import { DAY_MS, type Sequence } from "./timing.ts";

// A search takes the next candidate and checks its local date. If that date is rejected, it
// jumps over the rest of the day, so the cost is per day and not per occurrence.

/** The instants of `source` whose local day, counted from 1970-01-01, is accepted. */
export function filterDays(
  source: Sequence,
  accepts: (day: number) => boolean,
  options: Zoned & { readonly cron: CronExpression | CronSchedule | undefined },
): Sequence {
  const { cron } = options;
  const zone = zoneIn(options);
  const offsetAt = (at: Instant): number => offsetSecondsAt(zone, at) * 1000;

  const dayOf = (at: Instant): number => {
    const local = at + offsetAt(at);
    const day = Math.floor(local / DAY_MS);
    // `dst: "Once"` moves a time that is skipped just before midnight to 00:00 of the next day.
    // Such an occurrence still belongs to the day before.
    const mayBeMoved = cron !== undefined && local - day * DAY_MS < MINUTE;
    return mayBeMoved && !matchesCron(cron, at, { ...options, dst: "Literal" }) ? day - 1 : day;
  };

  /**
   * The instant of the local time `edge`. If the offset there differs from the one at `at`, a
   * nearer instant with the same offset, so that the jump does not overshoot at a clock change.
   */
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
 * Whether `day` is at `position` (1 is the first, -1 the last) among the days of its month that
 * match `cron`. Days that `counts` rejects are not counted.
 */
export function hasPosition(
  cron: CronExpression | CronSchedule,
  day: number,
  position: number,
  counts?: (day: number) => boolean,
): boolean {
  const { year, month, first, length } = monthOf(day);
  let mask = selectedDays(bitsOf(cron), year, month, first, length);
  for (let i = 0; counts !== undefined && i < length; i++) {
    if (!counts(first + i)) mask &= ~(2 << i);
  }
  return (nthDay(mask, position) & (2 << (day - first))) !== 0;
}
