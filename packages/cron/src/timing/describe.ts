import type { DayRule } from "../dialects/days.ts";
import { parseSchedule, type Recurrence } from "../dialects/recurrence.ts";
import { describeCron, describeSeconds, lowerFirst } from "../format/describe.ts";
import type { Timing } from "./timing.ts";

/**
 * A timing in English, without its time zone. With `keepExpression`, a cron expression is shown as
 * written, with its dialect, and only the other fields are described.
 *
 * @example describeTiming({ everySeconds: 90 }) // "every 90 seconds"
 */
export function describeTiming(
  timing: Timing & { readonly spreadSeconds?: number | undefined },
  options: { readonly keepExpression?: boolean | undefined } = {},
): string {
  const { schedule = "", everySeconds, monthlyPosition, excludedDates = [] } = timing;
  const { dialect, startAt, endAt, spreadSeconds } = timing;
  const written = dialect === undefined ? schedule : `${schedule} (${dialect})`;
  const expression = () =>
    options.keepExpression ? written : describeRecurrence(parseSchedule(schedule, dialect));
  const dates =
    excludedDates.length > 2 ? `${excludedDates.length} dates` : excludedDates.join(" and ");
  const parts = [
    everySeconds === undefined
      ? expression()
      : `every ${duration(everySeconds).replace(/^1 /, "")}`,
    monthlyPosition && `only on the ${position(monthlyPosition)} matching day of the month`,
    dates && `except on ${dates}`,
    startAt && `from ${shortInstant(startAt)}`,
    endAt && `until ${shortInstant(endAt)}`,
    spreadSeconds && `delayed by up to ${duration(spreadSeconds)}`,
  ];
  return parts.filter(Boolean).join(", ");
}

function describeRecurrence({ expressions, seconds }: Recurrence): string {
  const text = expressions
    .map(describeRule)
    .map((sentence, index) => (index === 0 ? sentence : lowerFirst(sentence)))
    .join(", and ");
  return describeSeconds(text, seconds);
}

function describeRule({ cron, monthlyPosition }: DayRule): string {
  const text = describeCron(cron).replace(/\.$/, "");
  if (monthlyPosition === undefined) return text;
  const day = cron.dayOfWeek.length === 7 ? "day" : "such day";
  return `${text}, only on the ${position(monthlyPosition)} ${day} of the month`;
}

/** Hours are the largest unit, because a calendar day does not always have 24 of them. */
function duration(seconds: number): string {
  const count = (value: number, unit: string) => `${value} ${unit}${value === 1 ? "" : "s"}`;
  if (seconds % 3600 === 0) return count(seconds / 3600, "hour");
  return seconds % 60 === 0 ? count(seconds / 60, "minute") : count(seconds, "second");
}

function position(nth: number): string {
  if (nth < 0) return nth === -1 ? "last" : `${position(-nth)} to last`;
  const suffix = nth > 10 && nth < 14 ? undefined : ["st", "nd", "rd"][(nth % 10) - 1];
  return `${nth}${suffix ?? "th"}`;
}

const shortInstant = (text: string): string => text.replace(/(:00)?\.000Z$/, "Z");
