import type { Diagnostic } from "@mesh/input";
import { type Dialect, KUBERNETES, QUARTZ, VIXIE } from "../dialects/dialect.ts";
import {
  type AddNote,
  after,
  type Note,
  noteRewritten,
  noteWrongFields,
  type Part,
  splitWords,
  upTo,
} from "../dialects/notes.ts";
import { convertFields, convertMacro, datesOfWeek, splitQuartz } from "../dialects/schedule.ts";
import type { CronExpression } from "../model/expression.ts";
import { FIELD_ORDER } from "../model/field-rules.ts";
import { bitsOf } from "../parse/parse.ts";
import { hasMinuteStar } from "../parse/schedule-bits.ts";
import { admitTimeZone } from "../zones/names.ts";

/**
 * The conversion of one crontab line. It has `timeZone` and `dst`, so you can also pass it as the
 * options of `nextOccurrence`.
 */
export interface CrontabLine {
  /** The number of the line in the text, from 1. */
  readonly line: number;
  /** The line's schedule as written, without a time zone prefix. Absent if the line has none. */
  readonly schedule?: string;
  /**
   * Expressions that together match exactly the minutes at which the line runs. No two match the
   * same minute. Empty after an error.
   */
  readonly expressions: readonly CronExpression[];
  /** The time zone that the crontab sets for this line. If absent, the machine's zone applies. */
  readonly timeZone?: string;
  /** The `dst` that is closest to what the original program does at a clock change. */
  readonly dst?: "Literal" | "Once";
  readonly user?: string;
  /** The command as the shell gets it. */
  readonly command?: string;
  /** The standard input of the command: what follows a `%`. Each further `%` ends a line. */
  readonly input?: string;
  /** The variables that earlier lines set for the command, such as `PATH`. Absent if none. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Warnings about what was changed, and errors that say why a line cannot be converted. */
  readonly notes: readonly Diagnostic[];
}

/** Converts one line. Returns `undefined` if the line has no result except its notes. */
export type ReadLine = (
  line: Part,
  addNote: AddNote,
) => Omit<CrontabLine, "line" | "notes"> | undefined;

/** The time zone options for the entries that follow; `undefined` after an unknown `CRON_TZ`. */
type ZoneOptions = Pick<CrontabLine, "timeZone" | "dst"> | undefined;

/**
 * Reads lines of Debian's cron and cronie. A line is a setting, or an entry: five fields or a word
 * such as `@daily`, then a user if there is such a column, then a command.
 */
export function readVixie(userColumn: boolean): ReadLine {
  const isKnownZone = zoneCheck();
  let time: ZoneOptions = { dst: "Once" };
  const environment = new Map<string, string>();
  return (line, addNote) => {
    const setting = /^(?:"([^"=]*)"|'([^'=]*)'|([^\s"'=][^\s=]*))\s*=/.exec(line.text);
    if (setting === null) {
      const entry = readEntry(line, userColumn, time, addNote);
      if (entry === undefined || environment.size === 0) return entry;
      return { ...entry, environment: Object.fromEntries(environment) };
    }
    const name = setting[1] ?? setting[2] ?? setting[3] ?? "";
    const value = after(line, setting[0].length).text.replace(/^(["'])(.*)\1$/, "$2");
    if (!FOR_CRON.has(name)) environment.set(name, value);
    if (name === "CRON_TZ") {
      const known = value !== "" && isKnownZone(value, line, addNote);
      // With `CRON_TZ`, cronie does not treat fixed times specially when the clock changes.
      time =
        value === "" ? { dst: "Once" } : known ? { timeZone: value, dst: "Literal" } : undefined;
    }
    const note = value === "" ? undefined : SETTINGS.get(name);
    return note && addNote(line, { severity: "warning", ...note });
  };
}

/** Crontab variables that configure cron itself. All others, even `TZ`, go to the commands. */
const FOR_CRON: ReadonlySet<string> = new Set(["CRON_TZ", "RANDOM_DELAY"]);

/** The warning for each crontab variable whose effect is easily mistaken or is not converted. */
const SETTINGS: ReadonlyMap<string, Note> = new Map([
  [
    "CRON_TZ",
    {
      code: "timezone",
      message: "cronie reads the lines below in this time zone, Debian's cron ignores it",
      help: "if they come from Debian, use the machine's own time zone for them",
    },
  ],
  [
    "TZ",
    {
      code: "timezone-of-commands",
      message: "TZ changes the time zone of the commands, but not when they start",
      help: "use the machine's time zone for the expressions, and set TZ for the work",
    },
  ],
  [
    "RANDOM_DELAY",
    {
      code: "random-delay",
      message: "cronie starts the lines below with a random delay; here they start on time",
      help: "let the work itself wait, if it must not start together with other work",
    },
  ],
]);

function readEntry(line: Part, userColumn: boolean, time: ZoneOptions, addNote: AddNote) {
  // Skip a leading hyphen, which only tells cronie not to log the run.
  const entry = line.text.startsWith("-") ? after(line, 1) : line;
  const last = splitWords(entry, 5)[entry.text.startsWith("@") ? 0 : 4];
  if (last === undefined) return noteWrongFields(line, "five fields and a command", addNote);
  const schedule = upTo(entry, last);
  let command = after(entry, schedule.text.length);
  const [next] = splitWords(command, 1);
  if (next && SIXTH_FIELD.test(next.text)) {
    const message = "expected a command, found a sixth field";
    const help = `write five fields before the command: ${FIELD_ORDER}`;
    const advice = "read this with the dialect that it was written for";
    return addNote(next, { code: "fields", message, help, advice });
  }
  const user = userColumn && next ? { user: next.text } : {};
  if (userColumn && next) command = after(command, next.text.length);
  if (time === undefined) {
    const message = "the time zone that CRON_TZ sets for this line is not known";
    addNote(schedule, { code: "timezone-unknown", message, help: "correct CRON_TZ above" });
  }
  const expressions = time === undefined ? [] : convertSchedule(schedule, VIXIE, addNote);
  // Unlike the strict form, cron follows the clock if the minutes begin with `*`.
  const differs = expressions.some((one) => hasMinuteStar(one.source) && bitsOf(one).fixedTime);
  return {
    schedule: schedule.text,
    expressions,
    ...time,
    ...(differs && { dst: "Literal" as const }),
    ...user,
    ...(command.text === "" ? {} : readCommand(command, addNote)),
  };
}

/**
 * Matches a word that looks like a weekday field, not like a command. As the sixth word of an
 * entry, it shows that the schedule has six fields and begins with seconds.
 */
const SIXTH_FIELD = /^(?:[\d*?,/-]|sun|mon|tue|wed|thu|fri|sat){1,99}$/i;

/** The command as the shell gets it: it ends at a `%`, and `\%` stands for a `%`. */
function readCommand(part: Part, addNote: AddNote): { command: string; input?: string } {
  const { text } = part;
  const sign = /\\\\|\\?%/g;
  let found = sign.exec(text);
  while (found && found[0] !== "%") found = sign.exec(text);
  if (found) {
    addNote(after(part, found.index), {
      code: "standard-input",
      severity: "warning",
      message: "% ends the command: the text after it is its standard input",
      help: "let the work read this input from a file or a pipe",
    });
  }
  const command = text.slice(0, found?.index);
  const written = command.replace(/\\%/g, "%");
  if (written !== command) {
    const at = part.at + command.indexOf("\\%");
    noteRewritten({ text: "\\%", at }, "%", "write % as it is", addNote);
  }
  return found
    ? { command: written, input: readInput(text.slice(found.index + 1)) }
    : { command: written };
}

/** The standard input as cron writes it: a `%` is a line break, and there is one at the end. */
function readInput(text: string): string {
  const input = text.replace(/\\?%/g, (sign) => (sign === "%" ? "\n" : "%"));
  return input === "" || input.endsWith("\n") ? input : `${input}\n`;
}

/**
 * Reads schedules of Kubernetes CronJobs: five fields or a macro such as `@daily`. A schedule for
 * an old version of Kubernetes can begin with `TZ=` or `CRON_TZ=`.
 */
export function readKubernetes(): ReadLine {
  const isKnownZone = zoneCheck();
  return (line, addNote) => {
    const [prefix = "", timeZone] = /^(?:CRON_)?TZ=([^ \t]*)/.exec(line.text) ?? [];
    const schedule = after(line, prefix.length);
    const zone = timeZone === undefined ? {} : { timeZone };
    if (timeZone !== undefined) {
      const part = { text: prefix, at: line.at };
      if (!isKnownZone(timeZone, part, addNote)) return undefined;
      addNote(part, {
        code: "timezone",
        severity: "warning",
        message: `${prefix} is converted to the option timeZone`,
        help: "use timeZone in a CronJob too: new versions of Kubernetes refuse it in the schedule",
      });
    }
    if (!schedule.text.startsWith("@") && splitWords(schedule, 6).length !== 5) {
      return noteWrongFields(schedule, "five fields", addNote);
    }
    const expressions = convertSchedule(schedule, KUBERNETES, addNote);
    return { schedule: schedule.text, expressions, ...zone, dst: "Literal" };
  };
}

const KEEP_DIALECT = "use parseSchedule, or a schedule with the dialect quartz";

/** Reads schedules of Quartz: seconds, the five fields, and sometimes a year. */
export const readQuartz: ReadLine = (line, addNote) => {
  const [second] = splitWords(line, 1);
  const count = splitWords(line, 8).length;
  if (second && (count === 6 || count === 7) && !/^00?$/.test(second.text)) {
    const message = `the seconds are ${second.text}, but a schedule always starts at second 0 here`;
    return addNote(second, { code: "no-equal", message, help: "write 0", advice: KEEP_DIALECT });
  }
  const { fields: words, year } = splitQuartz(line, QUARTZ, addNote) ?? {};
  if (words === undefined) return undefined;
  if (year && year.text !== "*") {
    const message = `the year is ${year.text}, but five fields apply to every year`;
    return addNote(year, { code: "no-equal", message, help: "write *", advice: KEEP_DIALECT });
  }
  const schedule = after(upTo(line, words[5]), words[0].text.length);
  const fields = convertNthWeekday(words.slice(1, 6), addNote);
  const expressions = convertFields(schedule, fields, { ...QUARTZ, positions: undefined }, addNote);
  return { schedule: line.text, expressions, dst: "Once" };
};

/**
 * Rewrites Quartz's `#` as a range of dates: `6#3`, the third Friday, becomes Friday and 15-21.
 * This is exact because a strict expression requires a day to match both day fields.
 */
function convertNthWeekday(fields: readonly Part[], addNote: AddNote): readonly Part[] {
  const [minute, hour, date, month, weekday] = fields as readonly [Part, Part, Part, Part, Part];
  const [, day, count] = /^([^#,]+)#([1-5])$/.exec(weekday.text) ?? [];
  if (day === undefined) return fields;
  const dates = datesOfWeek(Number(count));
  const written = `day of month ${dates} and Quartz weekday ${day}`;
  noteRewritten(weekday, written, "use both fields: a day must match both", addNote);
  return [minute, hour, { ...date, text: dates }, month, { ...weekday, text: day }];
}

function convertSchedule(schedule: Part, dialect: Dialect, addNote: AddNote) {
  return schedule.text.startsWith("@")
    ? convertMacro(schedule, dialect, addNote)
    : convertFields(schedule, splitWords(schedule, 5), dialect, addNote);
}

/** The most time zones that a crontab may name, because finding suggestions for a typo is slow. */
const MAX_ZONES = 100;

/**
 * Returns a function that tells whether a time zone is known, and adds an error note if it is not.
 * The function caches the result for each name.
 */
function zoneCheck(): (timeZone: string, part: Part, addNote: AddNote) => boolean {
  const diagnostics = new Map<string, Diagnostic | undefined>();
  return (timeZone, part, addNote) => {
    if (!diagnostics.has(timeZone)) {
      if (diagnostics.size === MAX_ZONES) {
        const message = `the text names over ${MAX_ZONES} time zones`;
        addNote(part, { code: "too-long", message, help: "convert it in parts" });
        return false;
      }
      const result = admitTimeZone(timeZone);
      diagnostics.set(timeZone, result.ok ? undefined : result.diagnostics[0]);
    }
    const diagnostic = diagnostics.get(timeZone);
    if (diagnostic === undefined) return true;
    const { message, help = "use an IANA name", allowed } = diagnostic;
    addNote(part, { code: "timezone-unknown", message, help, ...(allowed ? { allowed } : {}) });
    return false;
  };
}
