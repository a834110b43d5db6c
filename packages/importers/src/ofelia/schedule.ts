import { type CrontabLine, convertTimings, dialectStarts } from "@mesh/cron/crontab";
import type { CronJobManifest } from "@mesh/declaration";
import type { Obstacle } from "../model/draft.ts";
import type { Entry } from "../model/entry.ts";
import type { FirstField } from "./setup.ts";

/** A schedule of Ofelia as timings, or why it has none. */
interface OfeliaSchedule {
  readonly timings: readonly Pick<CronJobManifest, "schedule" | "dialect" | "everySeconds">[];
  /** Set if the schedule names a time zone itself. */
  readonly timeZone?: string | undefined;
  readonly notes: readonly string[];
  readonly obstacle?: Obstacle;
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
    const obstacle = {
      message: "Ofelia 0.3 reads the first of five fields as seconds, and 0.4 as minutes",
      help: "its image has no version, so give that",
      options: ["--ofelia-version <0.3|0.4>"],
    };
    return { obstacle, ...readFields(text, timeZone) };
  }
  const read = readFields(`${text} *`, timeZone);
  const note =
    `Ofelia 0.3 reads the first of five fields as seconds, so ${text} ran as ${text} *;\n` +
    "if you meant minutes, import with --ofelia-version 0.4";
  return { ...read, notes: [note, ...read.notes] };
}

/** Whether the start times are the same in every time zone, apart from the minute. */
export const needsNoZone = (text: string): boolean =>
  /^(?:@every|@hourly|(?:CRON_)?TZ=)|^\S+(?:\s+\S+)?(?:\s+[*?]){4}$/.test(text);

function readFields(text: string, timeZone: string): OfeliaSchedule {
  const [zone = "", fields = ""] = splitZone(text);
  const [, seconds = "0", five] = /^(\S+)\s+((?:\S+\s+){4}\S+)$/.exec(fields) ?? [];
  const [line] = convertTimings(`${zone}${five ?? fields}`, { dialect: "kubernetes" });
  if (line === undefined || line.timings.length === 0) return refusedLine(line);
  const { schedule = "", expressions } = line;
  const notes = line.notes.map(({ message }) => message);
  if (!/^0+$/.test(seconds)) {
    // Only a dialect has seconds. Its five other fields mean the same if one day field is open.
    const [timing, second] = line.timings;
    if (second || !/\S+ \S+ (?:\* .*|.* \*)$/.test(timing?.schedule ?? "")) {
      return refused(`${text} has seconds and two day fields`, "write a CronJob with a dialect");
    }
    const withSeconds = `${seconds.replace(/^(\d+)\//, "$1-59/")} ${timing?.schedule}`;
    const timings = [{ schedule: withSeconds, dialect: "cron-parser" } as const];
    return { timings, timeZone: line.timeZone, notes };
  }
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

/** `CRON_TZ=…` before the fields, and the fields. */
function splitZone(text: string): readonly string[] {
  return /^((?:CRON_)?TZ=\S*\s+)?(.*)$/s.exec(text)?.slice(1) ?? [];
}

function refused(message: string, help: string): OfeliaSchedule {
  return { timings: [], notes: [], obstacle: { message, help } };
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
