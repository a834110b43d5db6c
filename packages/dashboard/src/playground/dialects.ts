import {
  type CronExpression,
  describeCron,
  formatCron,
  type Instant,
  isSatisfiable,
  matchesCron,
  occurrences,
  occurrencesBetween,
  safeParseCron,
  safeParseSchedule,
} from "@mesh/cron";
import { type CrontabLine, convertCrontab } from "@mesh/cron/crontab";
import { clock, day, HOUR, MINUTE } from "../format/times.ts";
import {
  type ClockChange,
  changedTimes,
  hasFixedTime,
  isSkip,
  type Reading,
  shown,
} from "./clock-changes.ts";

// What a line means to other cron programs, next to what it means here.

/** How one other program reads the expression. */
export interface Elsewhere {
  readonly name: string;
  /** What its lines are found in. */
  readonly of: string;
  readonly verdict:
    | "Same"
    | "Nearly the same"
    | "Different"
    | "Accepted"
    | "Not accepted"
    | "No equivalent";
  readonly why?: string | undefined;
  /** Together they mean here what the line means there. */
  readonly here?: readonly string[] | undefined;
  /** The settings that `here` needs for that. */
  readonly timeZone?: string | undefined;
  readonly dst?: Reading["dst"];
  /** This means there what the line means here. */
  readonly there?: string | undefined;
}

/** What is known before the first program is asked. */
interface Question extends Reading {
  readonly now: Instant;
  readonly changes: readonly ClockChange[];
}

type Result = Omit<Elsewhere, "name" | "of">;

/** `own` matches what only this program knows. The converter refuses it for the others as well. */
const PROGRAMS = [
  { name: "Vixie cron", of: "crontab on Linux", dialect: "vixie", own: /^@reboot\b|~/ },
  { name: "Kubernetes", of: "CronJob", dialect: "kubernetes", own: /^@every\b/ },
  { name: "Quartz", of: "Java", dialect: "quartz", own: /^[\d*][\dA-Z*?,/# -]+$/ },
] as const;

/** What Vixie cron, Kubernetes and Quartz make of a line, if their clocks are in the same zone. */
export function readElsewhere(text: string, question: Question): readonly Elsewhere[] {
  const parsed = safeParseCron(text);
  return PROGRAMS.map(({ name, of, dialect, own }): Elsewhere => {
    const [line] = convertCrontab(text, { dialect });
    const program = { name, of, timeZone: line?.timeZone, dst: line?.dst };
    if (parsed.ok) {
      if (dialect === "quartz") return { ...program, ...inQuartz(parsed.value, question) };
      return { ...program, ...compare(parsed.value, line, question) };
    }
    const there = safeParseSchedule(text, { dialect });
    if (!there.ok) return { ...program, ...meaning(line, own.test(text.trim())) };
    const here = line?.expressions.map(({ source }) => source);
    return { ...program, verdict: "Accepted", why: describeCron(there.value), here };
  });
}

/** What a line means there that is refused here. */
function meaning(line: CrontabLine | undefined, isOwn: boolean): Result {
  if (line === undefined) return { verdict: "Not accepted", why: "This is not a schedule." };
  const { expressions, notes } = line;
  const error = notes.find(({ severity }) => severity === "error");
  if (expressions.length === 0) {
    const why = error === undefined ? "This is not a schedule." : sentence(error.message);
    if (error?.code !== "crontab.no-equal") return { verdict: "Not accepted", why };
    return isOwn
      ? { verdict: "No equivalent", why }
      : { verdict: "Not accepted", why: "It does not support this syntax." };
  }
  const means = expressions.map(describeCron).join(" ");
  // Kubernetes has refused a time zone in the text since it has a field for it.
  const why = line.timeZone === undefined ? means : `${means} New versions refuse the time zone.`;
  return { verdict: "Accepted", why, here: expressions.map(({ source }) => source) };
}

export const sentence = (message: string): string =>
  `${message.charAt(0).toUpperCase()}${message.slice(1)}${message.endsWith("?") ? "" : "."}`;

/** What is different there for a line that is accepted here. */
function compare(cron: CronExpression, line: CrontabLine | undefined, question: Question): Result {
  const { expressions = [], dst } = line ?? {};
  if (expressions.length === 0) {
    return isSatisfiable(cron) ? meaning(line, false) : { verdict: "Same", why: "It never runs." };
  }
  const there = { timeZone: question.timeZone, dst };
  const [only] = expressions;
  if (only === undefined || expressions.length > 1 || !hasSameDays(cron, only)) {
    const first = Math.min(...expressions.map((one) => firstOnlyThere(cron, one, there, question)));
    const example = Number.isFinite(first) ? ` First ${sayRun(first, true, question)}` : "";
    const why = `There a day needs to match only one of the two day fields.${example}`;
    return { verdict: "Different", why, here: expressions.map(({ source }) => source) };
  }
  const odd = clockDifference(cron, only, there, question);
  if (odd !== undefined) {
    const why = `Not when the clock changes: ${sayRun(odd.at, odd.isThere, question)}`;
    return { verdict: "Nearly the same", why };
  }
  const why = dst === "Literal" ? oddClock(cron, question) : manySkipped(only, question);
  return why === undefined ? { verdict: "Same" } : { verdict: "Nearly the same", why };
}

/** Kubernetes looks for a day by its midnight, and for a time in steps of whole hours. */
function oddClock(cron: CronExpression, { changes, timeZone }: Question): string | undefined {
  const { dayOfMonth, month, dayOfWeek } = cron;
  const isDaily = dayOfMonth.length + month.length + dayOfWeek.length === 31 + 12 + 7;
  const isOdd = (change: ClockChange) =>
    (change.to - change.from) % HOUR !== 0 ||
    (!isDaily && isSkip(change) && shown(change.from) === "00:00");
  if (!changes.some(isOdd)) return undefined;
  return `When the clock of ${timeZone} changes, it may run at a wrong time there.`;
}

/** Vixie cron makes up for each fixed time that the clock skips. */
function manySkipped(cron: CronExpression, { changes }: Question): string | undefined {
  const isMany = (change: ClockChange) => isSkip(change) && changedTimes(cron, change).length > 1;
  if (!hasFixedTime(cron) || !changes.some(isMany)) return undefined;
  return "There it runs once for each time that the clock skips.";
}

function hasSameDays(one: CronExpression, other: CronExpression): boolean {
  const days = ({ dayOfMonth, dayOfWeek }: CronExpression) => `${dayOfMonth} ${dayOfWeek}`;
  return days(one) === days(other);
}

function sayRun(at: Instant, isThere: boolean, { now, timeZone }: Question): string {
  const when = `${day(at, now, timeZone)} at ${clock(at, timeZone)}`;
  return `on ${when} it runs ${isThere ? "there, not here" : "here, not there"}.`;
}

/** A day has so many minutes, and days that match here are never all there are. */
const MAX_RUNS = 8 * 1_440;

/** The first run of an expression that the line does not have here. */
function firstOnlyThere(
  cron: CronExpression,
  other: CronExpression,
  there: Reading,
  { now, timeZone, dst }: Question,
): Instant {
  let count = 0;
  for (const at of occurrences(other, { after: now }, there)) {
    if (!matchesCron(cron, at, { timeZone, dst })) return at;
    count += 1;
    if (count === MAX_RUNS) break;
  }
  return Number.POSITIVE_INFINITY;
}

/** The first run around a change of the clock that only one of the two has. */
function clockDifference(
  cron: CronExpression,
  other: CronExpression,
  there: Reading,
  { timeZone, dst, changes }: Question,
): { readonly at: Instant; readonly isThere: boolean } | undefined {
  for (const { at, from, to } of changes) {
    const size = Math.abs(to - from);
    const window = { after: at - size - MINUTE, through: at + size };
    const limit = Number.POSITIVE_INFINITY;
    const runsHere = occurrencesBetween(cron, window, { timeZone, dst, limit });
    const runsThere = occurrencesBetween(other, window, { ...there, limit });
    const index = runsHere.findIndex((run, place) => run !== runsThere[place]);
    const [own, its] = [runsHere[index], runsThere[index < 0 ? runsHere.length : index]];
    if (own === undefined && its === undefined) continue;
    const isThere = own === undefined || (its !== undefined && its < own);
    return { at: (isThere ? its : own) as Instant, isThere };
  }
  return undefined;
}

const WEEKDAYS = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];

/** Quartz accepts no line of five fields. */
function inQuartz(cron: CronExpression, { changes }: Question): Result {
  const there = formatQuartz(cron);
  const why = "There a line begins with the seconds, and one of the day fields is a ?.";
  if (there === undefined) {
    return { verdict: "Not accepted", why: `${why} A day cannot be made to match both.` };
  }
  const repeats = changes.some((one) => !isSkip(one) && changedTimes(cron, one).length > 0);
  const once = repeats ? " Of an hour that comes twice, it uses only the second." : "";
  return { verdict: "Not accepted", why: why + once, there };
}

/** The schedule of Quartz that means the same, if there is one. Names avoid its other numbers. */
export function formatQuartz(cron: CronExpression): string | undefined {
  const [minute, hour, date, month] = formatCron(cron).split(" ");
  const { dayOfMonth, dayOfWeek } = cron;
  const time = `0 ${minute} ${hour}`;
  if (dayOfWeek.length === 7) return `${time} ${date} ${month} ?`;
  const names = dayOfWeek.map((weekday) => WEEKDAYS[weekday]);
  if (dayOfMonth.length === 31) return `${time} ? ${month} ${names.join(",")}`;
  // One weekday in the third seven days of a month is the third one.
  const [first = 0] = dayOfMonth;
  const last = Math.min(first + 6, 31);
  const isWeek = first % 7 === 1 && dayOfMonth.length === last - first + 1;
  if (!isWeek || names.length > 1 || dayOfMonth.at(-1) !== last) return undefined;
  return `${time} ? ${month} ${names[0]}#${(first + 6) / 7}`;
}
