import { type Diagnostic, problem } from "@mesh/input";
import type { ScheduleSpec } from "../model/spec.ts";

const DAY_SECONDS = 86_400;

/** A warning for each valid setting that does not do what it seems to say. */
export function ineffectiveSettings(spec: ScheduleSpec): readonly Diagnostic[] {
  const found = [zeroDeadline(spec), intervalOfDays(spec)];
  return found.flatMap((one) => (one ? { ...one, severity: "warning" } : []));
}

function zeroDeadline({ startingDeadlineSeconds }: ScheduleSpec): Diagnostic | undefined {
  if (startingDeadlineSeconds !== 0) return undefined;
  const message =
    "with startingDeadlineSeconds 0, an occurrence expires when it is a millisecond late, " +
    "so almost none runs";
  const help = "remove it to have no deadline, or allow some time, such as 60";
  return problem("schedule.zero-deadline", "/startingDeadlineSeconds", message, { help });
}

function intervalOfDays({ everySeconds, timezone = "UTC" }: ScheduleSpec): Diagnostic | undefined {
  if (everySeconds === undefined || everySeconds % DAY_SECONDS !== 0) return undefined;
  if (/^(Etc\/)?(UTC|GMT)$/.test(timezone)) return undefined;
  const days = everySeconds / DAY_SECONDS;
  const cycle = days % 7 === 0 ? `everyWeeks: ${days / 7}` : `everyDays: ${days}`;
  const [example, fields] = [
    days % 7 === 0 ? "30 10 * * 2" : "30 10 * * *",
    days === 1 || days === 7 ? "" : `, with ${cycle} and startAt`,
  ];
  const message = `everySeconds counts elapsed time, and does not follow the clocks of ${timezone}`;
  const help = `for a fixed local time, set a schedule such as "${example}" instead${fields}`;
  return problem("schedule.interval-of-days", "/everySeconds", message, { help });
}
