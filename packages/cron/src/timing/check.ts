import {
  checkOptions,
  type Diagnostic,
  type Instant,
  isInstant,
  parseInstant,
  problem,
  quote,
  wholeNumber,
} from "@mesh/input";
import { instantOf, type When } from "../model/instant.ts";
import type { Zoned } from "../search/occurrences.ts";
import { type LocalTime, localTime } from "../zones/local-time.ts";
import { admitTimeZone } from "../zones/names.ts";
import type { ZoneSource } from "../zones/source.ts";
import { cycleFieldOf } from "./cycle.ts";
import { cronOf, timetable } from "./timetable.ts";
import {
  boundOf,
  DAY_MS,
  dayOfDate,
  readTiming,
  type Timing,
  type TimingArgument,
  timeZoneOf,
} from "./timing.ts";

const MAX_INTERVAL_SECONDS = 1e9;
const MAX_CYCLE = 1000;
const MAX_EXCLUDED_DATES = 1000;

/**
 * The errors of a timing, each with a JSON pointer: invalid values, conflicting fields, or no
 * occurrence later than `after` (since 1970 if absent). The fields must have their declared types,
 * and the expression and zone must have passed `admitSchedule` and `admitTimeZone`.
 */
export function checkTiming<InCall = true>(
  timing: TimingArgument<InCall>,
  options: {
    readonly after?: When | null | undefined;
    readonly zones?: ZoneSource | null | undefined;
  } = {},
): readonly Diagnostic[] {
  const timeZone = timeZoneOf(timing, checkOptions(options, "after"));
  const after = instantOf(options.after ?? -1, "after");
  const fields = readTiming(timing);
  const zoned = { timeZone, zones: options.zones ?? undefined };
  const conflicts = findConflicts(fields, zoned);
  const problems = [...conflicts, ...checkNumbers(fields), ...checkDates(fields, zoned)];
  return problems.length > 0 ? problems : checkOccurs(fields, after, zoned.zones);
}

/** If the timing has no occurrence after `after`, an error that points to the field at fault. */
function checkOccurs(timing: Timing, after: Instant, zones: ZoneSource | undefined): Diagnostic[] {
  const hasYears = timing.dialect !== undefined && "years" in (cronOf(timing) ?? {});
  const field = (["endAt", "monthlyPosition", "startAt", "schedule"] as const).find((name) =>
    name === "schedule" ? hasYears : timing[name] !== undefined,
  );
  if (field === undefined) return [];
  // Search without `endAt`, so that the default horizon applies even if `endAt` is very far away.
  const first = timetable({ ...timing, endAt: undefined }, { zones }).first(after);
  if (first !== undefined && first <= (boundOf(timing.endAt, "endAt") ?? first)) return [];
  const selection = timing.monthlyPosition ? "monthlyPosition" : cycleFieldOf(timing);
  const withoutEnd = hasYears ? "schedule" : (selection ?? field);
  const cause = first === undefined ? withoutEnd : field;
  const [why, help] = NEVER[cause];
  const date = cause === "everyDays" ? `, ${startDateOf(timing, zones)}` : "";
  const message = `the schedule can never run: ${why}${date}`;
  return [problem("timing.never", `/${cause}`, message, { found: quote(timing[cause]), help })];
}

function startDateOf(timing: Timing, zones: ZoneSource | undefined): string {
  const timeZone = timeZoneOf(timing, undefined) ?? "UTC";
  const { local } = localTime(boundOf(timing.startAt, "startAt") as Instant, { timeZone, zones });
  return `${local.slice(0, 10)} in ${timeZone}`;
}

const NEVER = {
  schedule: ["no occurrence is left in its years", "add a later year, or remove the schedule"],
  endAt: ["no occurrence is left up to endAt", "move endAt later, or remove the schedule"],
  startAt: ["no occurrence follows startAt", "move startAt earlier"],
  everyWeeks: [
    "the expression matches no day in these weeks",
    "move startAt, or let the expression match more days",
  ],
  everyDays: [
    "the expression matches none of these days, which count from the local date of startAt",
    "move startAt to a day that matches, or use everyWeeks",
  ],
  monthlyPosition: [
    "no month has an occurrence at this position",
    "choose another position, or let the expression match more days",
  ],
} as const;

function findConflicts(timing: Timing, zoned: Zoned): Diagnostic[] {
  const { schedule, dialect, everySeconds, everyWeeks, everyDays, monthlyPosition, dst } = timing;
  if (everySeconds === undefined) {
    const fix = {
      help: "write a cron expression, such as 0 9 * * *",
      advice: "for an interval, set everySeconds",
    };
    if (schedule === "") return [problem("shape.empty", "/schedule", "must not be empty", fix)];
    if (schedule) return checkCycle(timing, zoned);
    return [problem("shape.missing", "/schedule", "schedule is missing", fix)];
  }
  const isOnce = dst === "Once";
  const conflicts = { schedule, dialect, everyWeeks, everyDays, monthlyPosition, dst: isOnce };
  return Object.entries(conflicts)
    .filter(([, value]) => value)
    .map(([field]) =>
      problem("timing.conflict", `/${field}`, `${field} cannot be combined with everySeconds`, {
        help: "remove one of them: an interval counts elapsed time, not calendar time",
      }),
    );
}

function checkCycle(timing: Timing, zoned: Zoned): Diagnostic[] {
  const field = cycleFieldOf(timing);
  if (field === "everyWeeks" && timing.everyDays !== undefined) {
    const message = "everyDays cannot be combined with everyWeeks";
    return [problem("timing.conflict", "/everyDays", message, { help: "remove one of them" })];
  }
  if (field === undefined || timing.startAt !== undefined) return [];
  const example = withOffset(Date.UTC(2027, 2, 2, 10, 30), zoned);
  const help = `set startAt to a fixed instant, such as the first run: ${example}`;
  const message = `startAt is missing, and ${field} counts from it`;
  return [problem("shape.missing", "/startAt", message, { help })];
}

function checkNumbers(timing: Timing): Diagnostic[] {
  const { everySeconds = 1, everyWeeks = 1, everyDays = 1, monthlyPosition = 1 } = timing;
  const problems: Diagnostic[] = [];
  wholeNumber(1, MAX_INTERVAL_SECONDS)(everySeconds, "/everySeconds", problems);
  wholeNumber(1, MAX_CYCLE)(everyWeeks, "/everyWeeks", problems);
  wholeNumber(1, MAX_CYCLE)(everyDays, "/everyDays", problems);
  wholeNumber(-31, 31)(monthlyPosition, "/monthlyPosition", problems);
  if (monthlyPosition === 0) {
    const help = "use 1 for the first matching day, or -1 for the last";
    problems.push(
      problem("limit.range", "/monthlyPosition", "monthlyPosition must not be 0", { help }),
    );
  }
  return problems;
}

function checkDates({ excludedDates = [], startAt, endAt }: Timing, zoned: Zoned): Diagnostic[] {
  if (excludedDates.length > MAX_EXCLUDED_DATES) {
    const message = `must have at most ${MAX_EXCLUDED_DATES} dates`;
    const details = { found: `${excludedDates.length}`, help: "remove dates that have passed" };
    return [problem("limit.range", "/excludedDates", message, details)];
  }
  const problems = excludedDates.flatMap((date, i) => {
    if (typeof date === "string" && dayOfDate(date) !== undefined) return [];
    const details = { found: quote(date), help: "write an existing date as YYYY-MM-DD" };
    return [problem("timing.date", `/excludedDates/${i}`, "the date is not valid", details)];
  });
  for (const [field, text] of Object.entries({ startAt, endAt })) {
    const parsed = text === undefined ? undefined : parseInstant(text);
    if (parsed?.ok !== false) continue;
    const example = withOffset(meantWallTime(String(text), field), zoned);
    const details = { found: quote(text), help: `write it like ${example}` };
    const message = `${field} is not a valid instant: ${parsed.reason}`;
    problems.push(problem("timing.date", `/${field}`, message, details));
  }
  return problems;
}

/**
 * The wall-clock time to suggest for an invalid `startAt` or `endAt`, encoded as if it were UTC:
 * the time in `text` if that only lacks an offset, or else an example.
 */
function meantWallTime(text: string, field: string): Instant {
  const isEnd = field === "endAt";
  const wall = parseInstant(`${text} Z`);
  if (!wall.ok) return isEnd ? Date.UTC(2027, 11, 31, 23, 59) : Date.UTC(2027, 0, 1);
  return isEnd && !text.includes(":") ? wall.value + DAY_MS - 60_000 : wall.value;
}

/**
 * Formats a wall-clock time (encoded as if it were UTC) with the zone's offset. A time that a clock
 * change skips or repeats gets the offset from before the change.
 */
function withOffset(wall: Instant, { timeZone: name, zones }: Zoned): string {
  const timeZone = name ?? "UTC";
  const text = new Date(wall).toISOString().slice(0, 19).replace(/:00$/, "");
  const isZoned = timeZone !== "UTC" && admitTimeZone(timeZone, { zones }).ok;
  if (!isZoned || !isInstant(wall - 2 * DAY_MS) || !isInstant(wall + 2 * DAY_MS)) return `${text}Z`;
  const clockAt = (at: Instant): LocalTime => localTime(at, { timeZone, zones });
  // Cut off seconds: historical offsets can have them, but `startAt` and `endAt` cannot.
  const [before, after] = [-DAY_MS, DAY_MS].map(
    (shift) => text + clockAt(wall + shift).offset.slice(0, 6),
  ) as [string, string];
  return [before, after].find((at) => at.startsWith(clockAt(Date.parse(at)).local)) ?? before;
}
