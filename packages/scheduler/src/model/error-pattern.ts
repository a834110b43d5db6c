import { explainJobReason } from "@mesh/jobs";
import type { WorkState } from "./job-state.ts";
import { fieldOf, messageOf } from "./thrown.ts";

const MAX_LENGTH = 300;

/** What a Job last failed with. */
export interface ErrorSummary {
  /** The message and its root cause on one line. */
  readonly line: string;
  /** The same with `*` for what varies between failures with one cause. */
  readonly pattern: string;
}

/** `spec` is the Job's JSON, which tells quoted data from quoted names in the code. */
export function lastErrorOf(
  { job, tasks = [] }: Partial<WorkState>,
  spec: string,
  redact: (text: string) => string = String,
): ErrorSummary {
  const task = lastFailureOf(job?.status, tasks);
  if (task?.message?.trim()) return summarizeError(redact(task.message.replace(FRAMES, "")), spec);
  const reason = task?.failureReason ?? (task?.exitCode ? undefined : job?.reason);
  const line = reason ? explainJobReason(reason) : `exit code ${task?.exitCode ?? "unknown"}`;
  return { line, pattern: line };
}

/** Whether two thrown values differ at most in an id, a number or an address. Never throws. */
export const isSameError = (a: unknown, b: unknown): boolean => signatureOf(a) === signatureOf(b);

/** The HTTP status of a thrown value, in the places where clients put it. */
export const statusOf = (error: unknown): number | undefined =>
  [error, fieldOf(error, "response"), fieldOf(error, "cause")]
    .map((holder) => fieldOf(holder, "status") ?? fieldOf(holder, "statusCode"))
    .find((found) => typeof found === "number");

function signatureOf(error: unknown): string {
  const status = statusOf(error);
  // The text of a 429 often names the request that was refused.
  if (status === 429) return "429";
  const code = fieldOf(error, "code");
  const { pattern } = summarizeError(messageOf(error).replace(FRAMES, ""), "");
  return `${status} ${typeof code === "string" || typeof code === "number" ? code : ""} ${pattern}`;
}

/** Replaces a schedule's key where it is a whole word. A number that is left is a status code. */
export function withoutKey(pattern: string, key: string): string {
  if (/^\d+$/.test(key)) return pattern;
  const isInWord = (at: number): boolean => /[\p{L}\d]/u.test(pattern.charAt(at));
  return pattern.replaceAll(key, (_, at: number) =>
    isInWord(at - 1) || isInWord(at + key.length) ? key : "*",
  );
}

/** An earlier attempt's message does not explain a later timeout. */
function lastFailureOf(status: string | undefined, tasks: WorkState["tasks"]) {
  if (status === "failed") return tasks.at(-1);
  return tasks.findLast(({ message, actualStatus }) => message || actualStatus === "failed");
}

// These parse the text that `messageOf` writes.
const FRAMES = /\n[ \t]+at .*/g;
const NESTED = /\n *(?:Caused by|errors\[.*?\]): /;

function summarizeError(message: string, spec: string): ErrorSummary {
  const [own = "", ...nested] = message.split(NESTED);
  const parts = [own, ...nested.slice(-1)].map(oneLine);
  const join = (texts: readonly string[]): string => {
    const [head = "", cause] = texts.map((text) =>
      text.slice(0, MAX_LENGTH).replace(/[\0\p{Cs}]/gu, ""),
    );
    return cause ? `${head} (caused by ${cause})` : head || "no error message";
  };
  return { line: join(parts), pattern: join(parts.map((part) => patternOf(part, spec))) };
}

/** The first line, unless it says nothing: validators print JSON, and ORMs end with the cause. */
function oneLine(text: string): string {
  const [first = "", ...rest] = text
    .replace(/\n +code: .*/, "")
    .replace(/\n +\{ \w+: .*\}\s*$/, "")
    .trim()
    .split(/\s*\n\s*/);
  if (/[[{]$/.test(first)) return [first, ...rest].join(" ");
  return first.endsWith(":") ? [first, ...rest.slice(-1)].join(" ").replace(/:$/, "") : first;
}

const QUOTED = /(?<![\p{L}\d])(["'])(.+?)\1(?![\p{L}\d])/gu;
const PROPER_NAME = /^\p{Lu}\S*(?: \p{Lu}\S*)+$/u;
const WORD = /[\p{L}\d_]+(?:[-.:+@][\p{L}\d_]+)*/gu;
const FIXED_WORD = /^(?:S3|EC2|IPv[46]|(?:utf|UTF)-?8|\w+Error|ORA-\d+)$/;
const CODE = /^(?:[A-Z\d]{1,5}|\d\.\d\.\d+)$/;
const BEFORE_CODE =
  /(?:error|https?|smtp|status|code|errno|sqlstate|returned|responded|with)\W{1,3}$/i;

/** Replaces quoted data, e-mail addresses and words with a digit, but no status code. */
function patternOf(line: string, spec: string): string {
  const isData = (text: string): boolean =>
    PROPER_NAME.test(text) || spec.includes(`:${JSON.stringify(text)}`);
  return line
    .replace(QUOTED, (all, quote: string, text: string) =>
      isData(text) ? `${quote}*${quote}` : all,
    )
    .replace(WORD, (word, at: number, text: string) => {
      if (!/[\d@]/.test(word) || FIXED_WORD.test(word)) return word;
      if (CODE.test(word) && BEFORE_CODE.test(text.slice(Math.max(0, at - 20), at))) return word;
      // As in `503 Service Unavailable`.
      return /^[45]\d\d [A-Z][a-z]/.test(text.slice(at)) ? word : "*";
    });
}
