import { argumentRangeError, argumentTypeError, type Diagnostic } from "@mesh/input";
import { after, notesOfLine, type Part } from "../dialects/notes.ts";
import { spaceHelp } from "../parse/mistakes.ts";
import { type CrontabLine, type ReadLine, readKubernetes, readQuartz, readVixie } from "./lines.ts";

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

/** The most lines that are converted. Debian's cron and cronie also reject longer crontabs. */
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
  const results: CrontabLine[] = [];
  for (let line = 1, start = 0, end = 0; start < text.length; line++, start = end + 1) {
    end = text.indexOf("\n", start);
    if (end < 0) end = text.length;
    const whole = after({ text: text.slice(start, end).trimEnd(), at: start }, 0);
    if (whole.text === "" || whole.text.startsWith("#")) continue;
    const { addNote, notes } = notesOfLine(line, start);
    if (results.length === MAX_LINES) {
      const message = `the text has over ${MAX_LINES} lines to convert`;
      addNote(whole, { code: "too-long", message, help: "convert it in parts" });
      return [...results, { line, expressions: [], notes }];
    }
    const found = read(whole, addNote);
    if (found || notes.length > 0) {
      results.push({ line, expressions: [], ...found, notes: explainSpace(whole, notes, options) });
    }
  }
  return results;
}

/** The notes of a line. If a space splits a field, the help of the first error says so. */
function explainSpace(
  line: Part,
  notes: readonly Diagnostic[],
  options: CrontabOptions,
): readonly Diagnostic[] {
  const error = notes.find(isError);
  // Only a Quartz line can have one field too many without an error in the number of fields.
  const isQuartz = options.dialect === "quartz";
  if (error === undefined || (!isQuartz && error.code !== "crontab.fields")) return notes;
  const fields = line.text.replace(/^(?:CRON_)?TZ=\S*/, "");
  const help = spaceHelp(fields, isQuartz ? [6, 7] : [5, 5], (text) => {
    const joined = notesOfLine(1, 0);
    readerOf(options)(after({ text, at: 0 }, 0), joined.addNote);
    return !joined.notes.some(isError);
  });
  return notes.map((note) => (note === error && help ? { ...note, help } : note));
}

const isError = ({ severity }: Diagnostic): boolean => severity === "error";

function readerOf(options: CrontabOptions | undefined): ReadLine {
  const { dialect, userColumn = false } = options ?? {};
  if (dialect === "vixie") return readVixie(userColumn);
  if (dialect !== "kubernetes" && dialect !== "quartz") {
    throw argumentRangeError(`dialect must be vixie, kubernetes or quartz, not ${String(dialect)}`);
  }
  if (userColumn) throw argumentRangeError(`userColumn is for vixie: ${dialect} has no users`);
  return dialect === "kubernetes" ? readKubernetes() : readQuartz;
}
