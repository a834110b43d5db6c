// Reads the text that a worker stores for a thrown error. Any other text is one plain message.

import { plainText } from "./terminal-text.ts";

/** The thrown error, or one that is nested in it. */
export interface ErrorPart {
  /** What a reader needs of its message, on one line. */
  readonly line: string;
  /** The lines of the message that `line` leaves out. */
  readonly omitted: readonly string[];
  /** Its `code`, `status` and the like. */
  readonly codes: readonly string[];
}

const FRAMES = /\n[ \t]+at .*/g;
const NESTED = /\n *(?:Caused by|errors\[.*?\]): /;
const CODE = /\n +code: "?(.*?)"?(?=\n|$)/;
const FIELDS = /\n +\{ \w+: .*/;
const CODE_FIELD = /[{,] (?:status|(?:status|response|error|decline)_?code): "?([\w.-]+)/gi;

/** The error's message and its root cause on one line, for an event, a list or a group. */
export const summarizeError = (text: string): string =>
  withRootCause(splitError(text).map(({ line }) => line));

/** Joins the first of these lines with the last, unless it quotes that already. */
export function withRootCause([own = "", ...nested]: readonly string[]): string {
  const cause = nested.at(-1) ?? "";
  return own.includes(cause) ? own : `${own} (caused by ${cause})`;
}

/** A stored error without the frames of its stack traces. */
export const withoutFrames = (text: string): string => text.replace(FRAMES, "");

/** The thrown error, followed by its `errors` and causes. The root cause is last. */
export const splitError = (text: string): readonly ErrorPart[] =>
  text.split(NESTED).map((part) => partOf(withoutFrames(plainText(part))));

/** The first line may say nothing: validators go on with JSON, and ORMs end with the cause. */
function partOf(text: string): ErrorPart {
  const inFields = [...(FIELDS.exec(text)?.[0] ?? "").matchAll(CODE_FIELD)];
  const codes = [CODE.exec(text), ...inFields].flatMap((match) => match?.[1] ?? []);
  const [first = "", ...rest] = text
    .replace(CODE, "")
    .replace(FIELDS, "")
    .split("\n")
    // A bar escapes a line of the message that looks like a stored detail.
    .map((line) => line.replace(/^\|/, "").trim())
    .filter((line) => line !== "");
  if (/[[{]$/.test(first)) return { line: [first, ...rest].join(" "), omitted: [], codes };
  if (!first.endsWith(":")) return { line: first, omitted: rest, codes };
  const line = [first, ...rest.slice(-1)].join(" ").replace(/:$/, "");
  return { line, omitted: rest.slice(0, -1), codes };
}
