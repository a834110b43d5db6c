// A database whose encoding is not UTF8 refuses some characters. What a handler returned or threw
// must be stored all the same, or its Job would run again. So a refused statement is sent once more
// with those values in ASCII. Anything else, such as an id or an input, is the caller's error.

import { isCallError, typeError } from "../../model/errors.ts";
import type { JobDataStore } from "../job-data.ts";
import { isRows } from "../sql/builder.ts";
import { sqlStateOf } from "./errors.ts";

/** Maps a parameter of a statement. */
export type Encode = (value: unknown) => unknown;

/** Calls `send`, and if the encoding lacks a character, again with `inAscii`. */
export function withAsciiFallback<T>(send: (encode: Encode) => Promise<T>): Promise<T> {
  return send((value) => value).catch((error: unknown) => {
    if (!isUntranslatable(error)) throw error;
    return send(inAscii).catch((again: unknown) => {
      throw isUntranslatable(again) ? encodingError(again as Error) : again;
    });
  });
}

/** The parameter with its results, steps, progress, logs and error messages in ASCII. */
export function inAscii(value: unknown): unknown {
  // A batch of results has one on each line.
  if (typeof value === "string") return value.split("\n").map(outcomeInAscii).join("\n");
  if (!isRows(value)) return value;
  const items = value.items.map((item) => {
    const { result, history, problem } = item as Partial<Record<string, string>>;
    return {
      ...item,
      result: result && escaped(result, "\\"),
      history: history && JSON.stringify(JSON.parse(history), messageInAscii),
      problem: problem && escaped(problem, "\\"),
    };
  });
  return { ...value, items };
}

/** Begins the name of a step that is stored as JSON. No valid name has a control character. */
const ESCAPED_NAME = "\x01";

/** Stores a step also if the encoding lacks a character of its name. */
export function withAnyStepName(data: JobDataStore): JobDataStore {
  return {
    ...data,
    read: async (...query) =>
      (await data.read(...query)).map((entry) =>
        entry.name.startsWith(ESCAPED_NAME)
          ? { ...entry, name: JSON.parse(entry.name.slice(1)) as string }
          : entry,
      ),
    writeStep: (job, entry) =>
      data.writeStep(job, entry).catch((error: unknown) => {
        if (!isCallError(error)) throw error;
        const name = ESCAPED_NAME + escaped(JSON.stringify(entry.name), "\\");
        return data.writeStep(job, { ...entry, name });
      }),
  };
}

/** `job_view` cannot decode a JSON escape of such a character, so a message has it as text. */
const messageInAscii = (key: string, value: unknown): unknown =>
  key === "message" && typeof value === "string" ? escaped(value, "\\") : value;

const outcomeInAscii = (text: string): string =>
  /^\{"(value|error|lines)":/.test(text) ? escaped(text, "\\") : text;

const escaped = (text: string, backslash: string): string =>
  text.replaceAll(
    /[\u0080-\uffff]/g,
    (unit) => `${backslash}u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );

/** The second state is for bytes that are invalid in a changed `client_encoding`. */
const isUntranslatable = (error: unknown): boolean => /^(22P05|22021)$/.test(sqlStateOf(error));

function encodingError(cause: Error): Error {
  const help =
    "use only characters of that encoding in names and inputs, " +
    "or use a database and a client_encoding that are UTF8";
  const message = `PostgreSQL cannot convert a string: ${cause.message}\nhelp: ${help}`;
  return Object.assign(typeError("invalidArgument", message), { cause });
}
