import type { Recurrence } from "@mesh/cron";
import { type Diagnostic, problem } from "@mesh/input";
import { defaultMissed, type ScheduleSpec } from "../model/spec.ts";

const DAY_SECONDS = 86_400;

/**
 * A warning for each valid setting that does not do what it seems to say. `spec` is as written,
 * without defaults, and `recurrence` is its parsed expression, which an interval lacks.
 */
export function ineffectiveSettings(
  spec: ScheduleSpec,
  recurrence: Recurrence | undefined,
): readonly Diagnostic[] {
  const found = [zeroDeadline(spec), intervalOfDays(spec), queueDropsRuns(spec, recurrence)];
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

function queueDropsRuns(
  { concurrencyPolicy, missed }: ScheduleSpec,
  recurrence: Recurrence | undefined,
): Diagnostic | undefined {
  if (concurrencyPolicy !== "Queue" || missed !== undefined) return undefined;
  if (defaultMissed(recurrence) === "All") return undefined;
  const timing = recurrence === undefined ? "an interval" : "several occurrences in a minute";
  const message =
    `missed defaults to Latest for ${timing}, ` +
    "so Queue runs only the newest of the occurrences that wait";
  const help = "set missed to All if every occurrence must run, or to Latest to accept this";
  return problem("schedule.queue-drops-runs", "/concurrencyPolicy", message, { help });
}
