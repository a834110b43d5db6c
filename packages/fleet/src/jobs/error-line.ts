import { stripVTControlCharacters } from "node:util";

/** How much of the end of a run's output is worth passing to `errorLine`, in characters. */
export const SEARCHED_CHARACTERS = 65_536;

const MAX_LENGTH = 200;
/** An error that is followed by more lines than this was probably survived. */
const RECENT_LINES = 30;

const anyOf = (...patterns: readonly RegExp[]): RegExp =>
  new RegExp(patterns.map(({ source }) => source).join("|"), "i");

/** The forms in which programs report an error. */
const DIAGNOSTIC = anyOf(
  /(error|exception|fatal|panic)( \[\w+\])?(: |\])|^[\w.]+(error|exception)$/,
  /(^|\d |level\W{1,3})(error|fatal|critical)[ :"]/,
  /: (cannot|can't|could not|unable to|failed to) |^curl: \(\d+\)|: (command )?not found$/,
  /permission denied|no such file|no space left|read-only file system|input\/output error/,
  /not permitted|quota exceeded|connection (refused|reset|timed out)|out of memory/,
  /: syntax error/,
);
/** Prose that may describe an error. */
const COMPLAINT = /(^| )(error|failed|cannot|can't|could not|unable to|invalid|denied|not found) /i;
/** Says that something has failed, where an earlier line may say why. */
const SUMMARY = anyOf(
  /previous errors|error is not recoverable|broken pipe|^rsync error: |source file could not be/,
  /(exit|exited with|returned) (code|status):? [1-9]|\] error \d+$|(^|[^\d] )failed[.!]?$/,
);
/** Warnings, and counts of no errors. */
const HARMLESS = /^\W?warn|: warning:|\b(0|no) errors?\b|errors?: 0$/i;
/** What Mesh adds to the output, whether or not the run fails. */
const NOTICE = /^mesh: (cannot enter the home|waiting for the)/;
/** A file that tar or rsync lists, whose name may contain any word. */
const PATH = /^(?!.*: )[^\s:]*\//;

/**
 * The line of a failed run's output that most likely names the cause, shortened to 200 characters.
 * The last line often does not: programs end with a summary or a stack, and buffered standard
 * output arrives after the error. So this is the last diagnostic, else the last complaint, else
 * the last summary, else the last line.
 */
export function errorLine(output: string): string | undefined {
  const printed = stripVTControlCharacters(output)
    .split(/[\r\n]+/)
    .map((line) => line.replace(/(?!\t)\p{Cc}/gu, "").trimEnd())
    .filter((line) => line !== "");
  const own = printed.filter((line) => !NOTICE.test(line));
  const all = own.length > 0 ? own : printed;
  const lines = all.filter((line, index) => !isStack(line, all[index + 1]));
  const summary = lines.findLast((line) => SUMMARY.test(line) && !PATH.test(line));
  const candidates = (summary === undefined ? lines.slice(-RECENT_LINES) : lines).filter(
    (line) => ![SUMMARY, HARMLESS, PATH].some((pattern) => pattern.test(line)),
  );
  const chosen =
    candidates.findLast((line) => DIAGNOSTIC.test(line)) ??
    candidates.slice(-RECENT_LINES).findLast((line) => COMPLAINT.test(line)) ??
    (summary !== undefined && lines.slice(-RECENT_LINES).includes(summary) ? summary : all.at(-1));
  return chosen === undefined ? undefined : shorten(chosen.trim());
}

const SHOWN_LINES = 20;
const SHOWN_CHARACTERS = 4096;

/** The end of the output, as a notification has it. */
export function lastLines(output: string): string {
  return output.slice(-SHOWN_CHARACTERS).trimEnd().split("\n").slice(-SHOWN_LINES).join("\n");
}

/** Frames and details are indented, and quoted source code is followed by a caret. */
function isStack(line: string, next = ""): boolean {
  const isDetail = /^\s/.test(line) && !line.trimStart().startsWith("[cause]");
  return isDetail || /^\s*\^+$/.test(next);
}

function shorten(line: string): string {
  if (line.length <= MAX_LENGTH) return line;
  const start = line.slice(0, MAX_LENGTH).replace(/\p{Cs}$/u, "");
  return `${start.trimEnd()}…`;
}
