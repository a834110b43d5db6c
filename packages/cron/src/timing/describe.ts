import { checkList, checkNumber, checkObject, checkString } from "@mesh/input";
import { parseSchedule } from "../dialects/recurrence.ts";
import { describeCron } from "../format/describe.ts";
import { duration, every, ordinal } from "../format/describe-words.ts";
import type { Timing } from "./timing.ts";

/**
 * A timing in English, without its time zone. With `keepExpression`, a cron expression is shown as
 * written, with its dialect, and only the other fields are described. Throws an error that
 * names a missing argument or a field of the wrong type.
 *
 * @example describeTiming({ everySeconds: 90 }) // "every 90 seconds"
 */
export function describeTiming(
  timing: Timing & { readonly spreadSeconds?: number | undefined },
  options: { readonly keepExpression?: boolean | undefined } = {},
): string {
  checkTypes(timing);
  const { schedule = "", everySeconds, monthlyPosition, excludedDates = [] } = timing;
  const { dialect, startAt, endAt, spreadSeconds } = timing;
  const written = dialect === undefined ? schedule : `${schedule} (${dialect})`;
  const expression = () =>
    options.keepExpression
      ? written
      : describeCron(parseSchedule(schedule, { dialect })).slice(0, -1);
  const dates =
    excludedDates.length > 2 ? `${excludedDates.length} dates` : excludedDates.join(" and ");
  const parts = [
    everySeconds === undefined ? expression() : every(everySeconds),
    monthlyPosition && `only on the ${position(monthlyPosition)} matching day of the month`,
    dates && `except on ${dates}`,
    startAt && `from ${shortInstant(startAt)}`,
    endAt && `until ${shortInstant(endAt)}`,
    spreadSeconds && `delayed by up to ${duration(spreadSeconds)}`,
  ];
  return parts.filter(Boolean).join(", ");
}

/** Checks types only, so that a stored timing with a value out of range can still be shown. */
function checkTypes(timing: Timing & { readonly spreadSeconds?: number | undefined }): void {
  checkObject(timing, "timing");
  if (timing.everySeconds === undefined) checkString(timing.schedule as string, "timing.schedule");
  for (const key of ["startAt", "endAt"] as const) checkString(timing[key] ?? "", `timing.${key}`);
  for (const key of ["everySeconds", "monthlyPosition", "spreadSeconds"] as const) {
    checkNumber(timing[key] ?? 0, `timing.${key}`);
  }
  for (const date of checkList(timing.excludedDates ?? [], "timing.excludedDates")) {
    checkString(date, "each of timing.excludedDates");
  }
}

function position(nth: number): string {
  if (nth > 0) return ordinal(nth);
  return nth === -1 ? "last" : `${ordinal(-nth)} to last`;
}

const shortInstant = (text: string): string => text.replace(/(:00)?\.000Z$/, "Z");
