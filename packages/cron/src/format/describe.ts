import type { CronExpression } from "../model/expression.ts";
import type { CronSchedule, Recurrence } from "../model/schedule.ts";
import { minuteValues, valuesOf } from "../model/values.ts";
import { bitsOf } from "../parse/parse.ts";
import { describeDays, withYears } from "./describe-days.ts";
import { describeTimes } from "./describe-times.ts";

/**
 * One English sentence that says when an expression or a schedule occurs. It is exact: a step that
 * leaves a shorter gap, such as 7 minutes, is not called an interval, and different local times or
 * days get different sentences. It does not say what happens at a clock change.
 *
 * @example describeCron(parseCron("0 9 * * 1-5")) // "At 09:00 on Monday through Friday."
 */
export function describeCron(cron: CronExpression | CronSchedule): string {
  const { possible } = bitsOf(cron);
  const text = describeValues(
    "expressions" in cron ? cron : { expressions: [{ cron }], seconds: [0] },
  );
  if (!possible) return `Never: no such date exists${text && ` (${text})`}.`;
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
}

/** The times, days and years, in that order. Empty if no rule selects a day. */
function describeValues({ expressions, seconds, years }: Recurrence): string {
  if (expressions[0] === undefined) return "";
  const { minuteLow, minuteHigh, hour, month } = bitsOf(expressions[0].cron);
  const minutes = minuteValues(minuteLow, minuteHigh);
  const times = describeTimes({ hours: valuesOf(hour), minutes, seconds });
  const dates = withYears(describeDays(expressions, valuesOf(month)), years);
  // "At 09:00" and "At 09:00 in January" would read as one occurrence.
  const needsEveryDay = /^(?:in |$)/.test(dates) && !times.includes("every");
  return `${times} ${needsEveryDay ? "every day " : ""}${dates}`.trimEnd();
}
