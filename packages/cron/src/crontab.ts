import { argumentRangeError, argumentTypeError } from "@mesh/input";
import { type ReadLine, readKubernetes, readQuartz, readVixie } from "./crontab/lines.ts";
import { after, notesOfLine } from "./crontab/notes.ts";
import { type ConvertedTiming, extractTiming } from "./crontab/timing.ts";
import type { CronExpression, Diagnostic } from "./index.ts";

export { dialectStarts, type StartsOptions } from "./crontab/starts.ts";
export type { ConvertedTiming } from "./crontab/timing.ts";
export type {
  CronExpression,
  Diagnostic,
  Instant,
  Position,
  Timing,
  When,
  Zoned,
  ZoneOffset,
  ZoneSource,
} from "./index.ts";

/** The dialect of a crontab, and whether its lines name a user. */
export interface CrontabOptions {
  /**
   * `vixie`: a crontab of Debian's cron or of cronie. `kubernetes`: a schedule on each line, as in
   * a CronJob. `quartz`: a schedule on each line, which begins with the seconds.
   */
  readonly dialect: "vixie" | "kubernetes" | "quartz";
  /** Whether a user is named before each command, as in `/etc/crontab` and `/etc/cron.d`. */
  readonly userColumn?: boolean | undefined;
}

/** The result for one line. You can also pass it as the options of `nextOccurrence`. */
export interface CrontabLine {
  /** The number of the line in the text, from 1. */
  readonly line: number;
  /** The schedule as the text has it, without a time zone. Absent if the line has none. */
  readonly schedule?: string;
  /** They occur exactly when the line starts, each at other minutes. Empty after an error. */
  readonly expressions: readonly CronExpression[];
  /** The time zone that the text names. If absent, the line uses that of its machine. */
  readonly timeZone?: string;
  /** Set if the dialect starts a time only once that a clock change skips or repeats. */
  readonly dst?: "Once";
  readonly user?: string;
  /** The command as the shell gets it. */
  readonly command?: string;
  /** The standard input of the command: what follows a `%`. Each further `%` ends a line. */
  readonly input?: string;
  /** What the settings above give to the command, such as `PATH`; absent if there are none. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Warnings about what was changed, and errors that say why a line cannot be converted. */
  readonly notes: readonly Diagnostic[];
}

/** Debian's cron and cronie refuse longer crontabs too. */
const MAX_LINES = 10_000;

/**
 * The lines of a crontab, converted to expressions that occur at exactly the same minutes. Notes
 * say what was changed. A line that cannot be converted has no expressions, and its notes say why;
 * this error is not thrown. Comments, empty lines and settings that need no note are left out. At
 * most 10,000 lines are converted.
 *
 * @example convertCrontab("0 9 * * MON-FRI", { dialect: "vixie" }) // [{ line: 1, … }]
 */
export function convertCrontab(text: string, options: CrontabOptions): readonly CrontabLine[] {
  if (typeof text !== "string")
    throw argumentTypeError("text must be a string: the crontab itself");
  const read = readerOf(options);
  const answers: CrontabLine[] = [];
  for (let line = 1, start = 0, end = 0; start < text.length; line++, start = end + 1) {
    end = text.indexOf("\n", start);
    if (end < 0) end = text.length;
    const whole = after({ text: text.slice(start, end).trimEnd(), at: start }, 0);
    if (whole.text === "" || whole.text.startsWith("#")) continue;
    const { addNote, notes } = notesOfLine(line, start);
    if (answers.length === MAX_LINES) {
      const message = `the text has over ${MAX_LINES} lines to convert`;
      addNote(whole, { code: "too-long", message, help: "convert it in parts" });
      return [...answers, { line, expressions: [], notes }];
    }
    const found = read(whole, addNote);
    if (found || notes.length > 0) answers.push({ line, expressions: [], ...found, notes });
  }
  return answers;
}

/** A line of {@link convertTimings}. Its `expressions` are empty if it needs a timing field. */
export interface TimingLine extends CrontabLine {
  /** One for each schedule that the line needs. Empty after an error. */
  readonly timings: readonly ConvertedTiming[];
}

/**
 * Like {@link convertCrontab}, but `@every 90s` becomes `everySeconds`, and `L`, `L-2`, `LW` and
 * `5L` become `monthlyPosition`.
 */
export function convertTimings(
  text: string,
  options: CrontabOptions & { readonly dialect: "vixie" | "kubernetes" },
): readonly TimingLine[] {
  const lines = convertCrontab(text, options);
  const source = text.split("\n");
  const extracted = new Map(
    lines
      .filter(({ notes }) => notes.some(({ severity }) => severity === "error"))
      .map(({ line }) => [line, extractTiming(source[line - 1] ?? "")]),
  );
  // The whole text is converted again, because a line depends on the settings above it.
  const rewritten = source.map((line, i) => extracted.get(i + 1)?.text ?? line).join("\n");
  const retried = rewritten === text ? lines : convertCrontab(rewritten, options);
  return lines.map((line, i): TimingLine => {
    const found = extracted.get(line.line);
    const plain = retried[i];
    if (found === undefined || plain?.expressions[0] === undefined) {
      return { ...line, timings: line.expressions.map(({ source }) => ({ schedule: source })) };
    }
    const note = {
      code: "crontab.rewritten",
      severity: "warning",
      message: found.message,
      help: "check the next start times",
    } as const;
    const timings = [{ schedule: plain.expressions[0].source, ...found.fields }];
    return {
      ...plain,
      schedule: line.schedule ?? "",
      expressions: [],
      timings,
      notes: [note, ...plain.notes],
    };
  });
}

function readerOf(options: CrontabOptions | undefined): ReadLine {
  const { dialect, userColumn = false } = options ?? {};
  if (dialect === "vixie") return readVixie(userColumn);
  if (dialect !== "kubernetes" && dialect !== "quartz") {
    throw argumentRangeError(`dialect must be vixie, kubernetes or quartz, not ${String(dialect)}`);
  }
  if (userColumn) throw argumentRangeError(`userColumn is for vixie: ${dialect} has no users`);
  return dialect === "kubernetes" ? readKubernetes() : readQuartz;
}
