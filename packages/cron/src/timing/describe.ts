import { checkList, checkNumber, checkObject, checkString } from "@mesh/input";
import { parseSchedule } from "../dialects/recurrence.ts";
import { describeCron } from "../format/describe.ts";
import { count, duration, every, ordinal } from "../format/describe-words.ts";
import { readTiming, type Timing, type TimingArgument } from "./timing.ts";

/**
 * A timing in English, without its time zone. With `keepExpression`, a cron expression is shown as
 * written, with its dialect, and only the other fields are described. Throws an error that
 * names a missing argument or a field of the wrong type.
 *
 * @example describeTiming({ everySeconds: 90 }) // "every 90 seconds"
 */
export function describeTiming<InCall = true>(
  timing: TimingArgument<InCall> & { readonly spreadSeconds?: number | null | undefined },
  options: { readonly keepExpression?: boolean | null | undefined } = {},
): string {
  const fields = readTiming(checkObject(timing, "timing"));
  const spreadSeconds = checkNumber(timing.spreadSeconds ?? 0, "timing.spreadSeconds");
  checkTypes(fields);
  const { schedule = "", everySeconds, monthlyPosition, excludedDates = [] } = fields;
  const { dialect, everyWeeks, everyDays, startAt, endAt } = fields;
  const written = dialect === undefined ? schedule : `${schedule} (${dialect})`;
  const expression = (): string => {
    if (options.keepExpression) return written;
    const text = describeCron(parseSchedule(schedule, { dialect })).slice(0, -1);
    // These fields select some of the days, which "every day" would contradict.
    return everyWeeks || everyDays || monthlyPosition ? text.replace(" every day", "") : text;
  };
  const dates =
    excludedDates.length > 2 ? `${excludedDates.length} dates` : excludedDates.join(" and ");
  const parts = [
    everySeconds === undefined ? expression() : every(everySeconds),
    everyWeeks && cycle(everyWeeks, "week"),
    everyDays && cycle(everyDays, "day"),
    monthlyPosition && `only on the ${position(monthlyPosition)} matching day of the month`,
    dates && `except on ${dates}`,
    startAt && `from ${shortInstant(startAt)}`,
    endAt && `until ${shortInstant(endAt)}`,
    spreadSeconds && `delayed by up to ${duration(spreadSeconds)}`,
  ];
  return parts.filter(Boolean).join(", ");
}

const NUMBERS = ["everySeconds", "everyWeeks", "everyDays", "monthlyPosition"] as const;

/** Checks types only, so that a stored timing with a value out of range can still be shown. */
function checkTypes(timing: Timing): void {
  if (timing.everySeconds === undefined) checkString(timing.schedule as string, "timing.schedule");
  for (const key of NUMBERS) checkNumber(timing[key] ?? 0, `timing.${key}`);
  for (const date of checkList(timing.excludedDates ?? [], "timing.excludedDates")) {
    checkString(date, "each of timing.excludedDates");
  }
}

const cycle = (nth: number, unit: string): string => `every ${count(nth, unit).replace(/^1 /, "")}`;

function position(nth: number): string {
  if (nth > 0) return ordinal(nth);
  return nth === -1 ? "last" : `${ordinal(-nth)} to last`;
}

const shortInstant = (text: string): string => text.replace(/(:00)?\.000Z$/, "Z");
