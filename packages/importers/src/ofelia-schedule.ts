import {
  type ConvertedTiming,
  type CrontabLine,
  convertTimings,
  dialectStarts,
} from "@mesh/cron/crontab";
import type { Entry } from "./entry.ts";
import type { FirstField } from "./ofelia-setup.ts";

/** A schedule of Ofelia as expressions, or why it has none. */
interface OfeliaSchedule {
  readonly timings: readonly ConvertedTiming[];
  /** Set if the schedule names a time zone itself. */
  readonly timeZone?: string | undefined;
  readonly notes: readonly string[];
  readonly warnings?: readonly string[];
  readonly error?: { readonly message: string; readonly help: string };
  readonly startsThere?: Entry["startsThere"];
}

/**
 * Reads a schedule as Ofelia does: with the seconds first, with five fields, a word such as
 * `@daily`, or `@every` with a length of time. The rest is the schedule of Kubernetes.
 */
export function readOfeliaSchedule(
  text: string,
  timeZone: string,
  firstField: FirstField,
): OfeliaSchedule {
  if (text.startsWith("@every")) return readEvery(text);
  const [, fields = ""] = splitZone(text);
  const hasFive = fields.split(/\s+/).length === 5;
  if (!hasFive || firstField === "minute") return readFields(text, timeZone);
  if (firstField === "unknown") {
    const warning =
      "the first of five fields is taken as the minute, but Ofelia 0.3 reads it as seconds, and\n" +
      "the tag latest can be 0.3: give --ofelia-version, or write six fields";
    return { ...readFields(text, timeZone), startsThere: undefined, warnings: [warning] };
  }
  const read = readFields(`${text} *`, timeZone);
  const cause = `Ofelia 0.3 reads the first of five fields as seconds, so ${text} ran as ${text} *`;
  const help = `if you meant minutes, write 0 ${fields}`;
  if (read.error === undefined) return { ...read, warnings: [`${cause};\n${help}`] };
  return refused(`${cause}: ${read.error.message}`, `${help}; otherwise ${read.error.help}`);
}

function readFields(text: string, timeZone: string): OfeliaSchedule {
  const [zone = "", fields = ""] = splitZone(text);
  const [, seconds, five] = /^(\S+)\s+((?:\S+\s+){4}\S+)$/.exec(fields) ?? [];
  if (seconds !== undefined && !/^\d+$/.test(seconds)) {
    const message = `${text} fires several times a minute, which five fields cannot`;
    return refused(message, helpForSeconds(fields));
  }
  if (Number(seconds) > 59) return refused(`second ${seconds} is out of range`, "use 0 to 59");
  const notes: string[] = [];
  if (Number(seconds ?? 0) > 0) notes.push(`it starts at second 0 here, not at ${seconds}`);
  const [line] = convertTimings(`${zone}${five ?? fields}`, { dialect: "kubernetes" });
  if (line === undefined || line.timings.length === 0) return refusedLine(line);
  const { schedule = "", expressions } = line;
  notes.push(...line.notes.map(({ message }) => message));
  return {
    timings: line.timings,
    timeZone: line.timeZone,
    notes,
    startsThere: (search) =>
      expressions.length === 0
        ? []
        : dialectStarts(schedule, { dialect: "kubernetes", timeZone, ...line, ...search }),
  };
}

/** Suggests an interval only if it has the same occurrences as the six fields. */
function helpForSeconds(fields: string): string {
  const [isEveryMinute, step = 1] =
    /^(?:\*|(?:\*|0|0-59)\/(\d+))(?:\s+[*?]){5}$/.exec(fields) ?? [];
  if (isEveryMinute && 60 % Number(step) === 0) return `write it as an interval: @every ${step}s`;
  return "write a CronJob with dialect: cron-parser, which has seconds";
}

/** `CRON_TZ=…` before the fields, and the fields. */
function splitZone(text: string): readonly string[] {
  return /^((?:CRON_)?TZ=\S*\s+)?(.*)$/s.exec(text)?.slice(1) ?? [];
}

function refused(message: string, help: string): OfeliaSchedule {
  return { timings: [], notes: [], error: { message, help } };
}

function refusedLine(line: CrontabLine | undefined): OfeliaSchedule {
  const error = line?.notes.find(({ severity }) => severity === "error");
  const { message = "there is no schedule", help = "add a schedule" } = error ?? {};
  return refused(message, help);
}

/** `@every 6h` as times of the day if it divides an hour or a day, and otherwise as an interval. */
function readEvery(text: string): OfeliaSchedule {
  const [line] = convertTimings(text, { dialect: "kubernetes" });
  const seconds = line?.timings[0]?.everySeconds;
  if (line === undefined || seconds === undefined) {
    return refused(`${text} is not an interval of whole seconds`, "write it like @every 1m30s");
  }
  const source = sourceOfEvery(seconds / 60);
  if (source === undefined)
    return { timings: line.timings, notes: line.notes.map(({ message }) => message) };
  const note = `${text} counted from the start of Ofelia; here it is ${source}, by the clock`;
  return { timings: [{ schedule: source }], notes: [note] };
}

function sourceOfEvery(minutes: number): string | undefined {
  if (!Number.isInteger(minutes)) return undefined;
  if (minutes === 1) return "* * * * *";
  if (minutes === 60) return "0 * * * *";
  if (minutes === 1440) return "0 0 * * *";
  if (minutes > 1 && 60 % minutes === 0) return `*/${minutes} * * * *`;
  const hours = minutes / 60;
  return Number.isInteger(hours) && hours > 1 && 24 % hours === 0
    ? `0 */${hours} * * *`
    : undefined;
}
