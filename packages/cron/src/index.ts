// A cron expression is parsed once into bit masks, one for each field:
//
//   parseCron(text)                      -> a frozen expression that carries its masks
//   parseSchedule(text, { dialect })     -> strict expressions, seconds and years
//   nextOccurrence(cron, after, options) -> the first matching minute after an instant
//
// The search never steps through minutes. It finds the next set bit of the masks on the wall
// clock, converts that time to UTC, and starts again if the zone's offset changes before it.
// `timetable` adds intervals, bounds and excluded dates on top of that search.
//
// Start with `parse/parse.ts`, then follow `search/occurrences.ts` into `instants.ts`, `zoned.ts`
// and `wall-clock.ts`.

export type { Diagnostic, Instant, ParseResult, Position } from "@mesh/input";
export { CRON_DIALECTS } from "./dialects/read.ts";
export {
  admitCron,
  admitSchedule,
  type ParseScheduleOptions,
  parseSchedule,
  safeParseSchedule,
} from "./dialects/recurrence.ts";
export { describeCron } from "./format/describe.ts";
export { formatCron } from "./format/format.ts";
export {
  CronSyntaxError,
  isCronSyntaxError,
  isTimeZoneError,
  TimeZoneError,
} from "./model/errors.ts";
export type { CronExpression } from "./model/expression.ts";
export type { CronField } from "./model/field-rules.ts";
export type { When } from "./model/instant.ts";
export type { CronDialect, CronSchedule, DayRule, Recurrence } from "./model/schedule.ts";
export { isSatisfiable, parseCron, safeParseCron } from "./parse/parse.ts";
export {
  type Horizon,
  matchesCron,
  nextOccurrence,
  occurrences,
  occurrencesBetween,
  previousOccurrence,
  type Zoned,
} from "./search/occurrences.ts";
export { checkTiming } from "./timing/check.ts";
export { describeTiming } from "./timing/describe.ts";
export { type Timetable, timetable } from "./timing/timetable.ts";
export type { Sequence, Timing, TimingInput } from "./timing/timing.ts";
export { engineZones } from "./zones/engine.ts";
export { type LocalTime, localTime } from "./zones/local-time.ts";
export { admitTimeZone, isTimeZone } from "./zones/names.ts";
export type { ZoneOffset, ZoneSource } from "./zones/source.ts";
