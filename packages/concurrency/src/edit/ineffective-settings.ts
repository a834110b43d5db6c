import { localTime, timetable, type ZoneSource } from "@mesh/cron";
import { type Diagnostic, type Nullable, parseInstant, problem } from "@mesh/input";
import { hasCycle, type ScheduleInput, type ScheduleSpec } from "../model/spec.ts";

const DAY_SECONDS = 86_400;
const DAY_MS = DAY_SECONDS * 1000;
const NUMERIC_OFFSET = /(gmt|utc)? ?[+-]\d\d:?\d\d$/i;

/** The parsed copy with `startAt` as it was written, whose offset shows which date was meant. */
export const asWritten = (
  copy: ScheduleSpec,
  { startAt }: Nullable<Pick<ScheduleInput, "startAt">>,
): ScheduleSpec => (typeof startAt === "string" ? { ...copy, startAt } : copy);

/** A warning for each valid setting that may not mean what it seems to. `spec` is as written. */
export function ineffectiveSettings(spec: ScheduleSpec, zones?: ZoneSource): readonly Diagnostic[] {
  const found = [intervalOfDays(spec), cycleStart(spec, zones)];
  return found.flatMap((one) => (one ? { ...one, severity: "warning" } : []));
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

/**
 * An error if `startAt` is a midnight that falls on another date in the schedule's zone. With
 * `new Date("2027-03-05")` the user means 5 March, but in New York `everyWeeks` and `everyDays`
 * would count from 4 March.
 */
export function cycleStart(
  spec: ScheduleSpec,
  zones: ZoneSource | undefined,
): Diagnostic | undefined {
  const { startAt = "", timezone: timeZone = "UTC" } = spec;
  if (!hasCycle(spec) || (spec.everyWeeks ?? spec.everyDays) === 1) return undefined;
  const start = parseInstant(startAt);
  const written = parseInstant(startAt.trim().replace(NUMERIC_OFFSET, " Z"));
  if (!start.ok || !written.ok || written.value % DAY_MS !== 0) return undefined;
  const textOf = (at: number): string => {
    const { local, offset } = localTime(at, { timeZone, zones });
    return local + offset;
  };
  const [date, actual] = [new Date(written.value).toISOString().slice(0, 10), textOf(start.value)];
  if (actual.startsWith(date)) return undefined;
  const midnight = timetable({ schedule: "0 0 * * *", timezone: timeZone }, { zones })
    .between(written.value - DAY_MS, written.value + DAY_MS)
    .map(textOf)
    .find((text) => text.startsWith(date));
  if (midnight === undefined) return undefined;
  const actualDate = actual.slice(0, 10);
  const message = `the cycle starts on ${actualDate}, the date of startAt in ${timeZone}`;
  const help = `to start on ${date}, write ${midnight}; to keep ${actualDate}, write ${actual}`;
  return problem("timing.cycle-start", "/startAt", message, { help });
}
