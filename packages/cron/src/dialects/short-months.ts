import { nameMonths } from "../format/describe-days.ts";
import { monthLength } from "../model/calendar.ts";
import type { DayRule } from "../model/schedule.ts";
import type { Note } from "./notes.ts";

const COMMON_YEAR = 2001;

/**
 * The warning for dates such as the 31st, which some of the schedule's months do not have. A
 * schedule for 29 February alone, or for a fifth Friday, is meant to be rare and gets none.
 */
export function shortMonths(rules: readonly DayRule[]): Note | undefined {
  const earliest = Math.min(...rules.map(earliestDate));
  const months = rules[0]?.cron.month ?? [];
  const short = months.filter((month) => monthLength(COMMON_YEAR, month) < earliest);
  if (short.length === 0 || short.length === months.length) return undefined;
  const except = earliest === 29 ? ", except in a leap year" : "";
  return {
    code: "cron.short-months",
    severity: "warning",
    message: `it does not run in ${nameMonths(short)}${except}: there is no day ${earliest}`,
    help: "use a day from 1 to 28 to run in every month",
    advice: "for the last day of each month, use * with monthlyPosition -1, or L in a dialect",
  };
}

function earliestDate({ cron, monthDay }: DayRule): number {
  return cron.dayOfWeek.length < 7 ? 1 : (monthDay?.date ?? (cron.dayOfMonth[0] as number));
}
