import { argumentRangeError, checkInstant, checkString, type Instant, isLabel } from "@mesh/input";

/**
 * The maximum length of a schedule's name. The longest run name then has the 63 characters of a DNS
 * label, not counting a `secondsSuffix`.
 */
export const MAX_SCHEDULE_NAME = 40;
const MAX_ID = 8;

/**
 * The name of the run for an occurrence: `<schedule>-<YYYYMMDDhhmm>`. The time is in UTC, whatever
 * the schedule's zone; seconds are ignored. The same occurrence always gives the same name.
 *
 * @example
 * occurrenceName("report", 1791882000000); // "report-202610130900"
 */
export function occurrenceName(scheduleName: string, at: Instant): string {
  checkString(scheduleName, "scheduleName");
  return `${scheduleName}-${minuteStamp(checkInstant(at, "at"))}`;
}

/**
 * The suffix that keeps the names of runs in the same minute apart, as with `everySeconds`: `s01`
 * to `s59`, for the second of the occurrence. Empty for an occurrence on a whole minute.
 */
export function secondsSuffix(at: Instant): string {
  const instant = checkInstant(at, "at");
  if (instant % 60_000 === 0) return "";
  return `s${twoDigits(new Date(instant).getUTCSeconds())}`;
}

/**
 * The name of a run that was triggered manually: `<schedule>-t<id>`. The id has 1 to 8 lower-case
 * letters, digits or inner hyphens; any other id gives a `RangeError`.
 */
export function triggerName(scheduleName: string, id: string): string {
  checkString(scheduleName, "scheduleName");
  return `${scheduleName}-t${checkId(id)}`;
}

/**
 * The name of a backfilled run: `<schedule>-b<id>-<YYYYMMDDhhmm>`, in UTC. The id is as in
 * {@link triggerName}.
 */
export function backfillName(scheduleName: string, id: string, at: Instant): string {
  checkString(scheduleName, "scheduleName");
  return `${scheduleName}-b${checkId(id)}-${minuteStamp(checkInstant(at, "at"))}`;
}

/**
 * The name of a run that repeats an occurrence: `<schedule>-r<id>-<YYYYMMDDhhmm>`, in UTC. The id
 * is as in {@link triggerName}.
 */
export function rerunName(scheduleName: string, id: string, at: Instant): string {
  checkString(scheduleName, "scheduleName");
  return `${scheduleName}-r${checkId(id)}-${minuteStamp(checkInstant(at, "at"))}`;
}

/**
 * The name of the schedule that a run belongs to, read from the run's name: the part before a
 * hyphen, twelve digits and an optional {@link secondsSuffix}. `undefined` for a name of another
 * form. Whether that schedule exists is not checked.
 *
 * For a manual run, a backfill or a rerun, also pass its `origin`, such as `trigger:x1`. A number
 * as `origin` is ignored, so that `names.map(scheduleOfRun)` works.
 *
 * @example
 * scheduleOfRun("report-202610130900"); // "report"
 * scheduleOfRun("report-tx1", "trigger:x1"); // "report"
 */
export function scheduleOfRun(runName: string, origin?: string | number): string | undefined {
  const name = /^(.+)-[0-9]{12}(?:s[0-5][0-9])?$/.exec(checkString(runName, "runName"))?.[1];
  const [kind = "", id] = typeof origin === "string" ? origin.split(":") : [];
  if (id === undefined) return name;
  const [whole, end] = [name ?? runName, `-${kind[0]}${id}`];
  return whole.endsWith(end) ? whole.slice(0, -end.length) : undefined;
}

function checkId(id: string): string {
  if (typeof id === "string" && isLabel(id, MAX_ID)) return id;
  const rule = `id must be 1 to ${MAX_ID} lower-case letters, digits or inner hyphens`;
  throw argumentRangeError(`${rule}, found ${JSON.stringify(id)}`);
}

/** `YYYYMMDDhhmm` in UTC. Formatting one number of twelve digits would take twice as long. */
function minuteStamp(at: Instant): string {
  const date = new Date(at);
  const day = (date.getUTCFullYear() * 100 + date.getUTCMonth() + 1) * 100 + date.getUTCDate();
  return (
    `${day}`.padStart(8, "0") + twoDigits(date.getUTCHours()) + twoDigits(date.getUTCMinutes())
  );
}

function twoDigits(value: number): string {
  return value < 10 ? `0${value}` : `${value}`;
}
