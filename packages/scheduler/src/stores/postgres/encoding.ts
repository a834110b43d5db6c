// A database whose encoding is not UTF8 rejects some characters. A handler's result or error must
// be stored anyway, or its Job would run again. So a rejected statement is sent once more, with
// those values escaped to ASCII. Such a character anywhere else, as in an id or an input, is the
// caller's error.

import { isCallError, typeError } from "../../model/errors.ts";
import type { JobDataStore } from "../job-data.ts";
import { isRows } from "../sql/builder.ts";
import { sqlStateOf } from "./errors.ts";

/** Maps a parameter of a statement. */
export type Encode = (value: unknown) => unknown;

/** Calls `send`. If the database's encoding lacks a character, calls it again with `inAscii`. */
export function withAsciiFallback<T>(send: (encode: Encode) => Promise<T>): Promise<T> {
  return send((value) => value).catch((error: unknown) => {
    if (!isUntranslatable(error)) throw error;
    return send(inAscii).catch((again: unknown) => {
      throw isUntranslatable(again) ? encodingError(again as Error) : again;
    });
  });
}

/**
 * Escapes the non-ASCII characters in a statement's parameter, but only in results, steps,
 * progress, logs and error messages.
 */
export function inAscii(value: unknown): unknown {
  // A string parameter can be a batch of results, one on each line.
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

/**
 * The prefix of a step name that is stored as escaped JSON. It is unambiguous, because no valid
 * name contains a control character.
 */
const ESCAPED_NAME = "\x01";

/** Wraps the store so that a step name which the database's encoding rejects is stored escaped. */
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

/**
 * A `JSON.stringify` replacer that writes non-ASCII characters of a message as literal `\uXXXX`
 * text. `job_view` could not decode a real JSON escape of a character that the encoding lacks.
 */
const messageInAscii = (key: string, value: unknown): unknown =>
  key === "message" && typeof value === "string" ? escaped(value, "\\") : value;

const outcomeInAscii = (text: string): string =>
  /^\{"(value|error|lines)":/.test(text) ? escaped(text, "\\") : text;

const escaped = (text: string, backslash: string): string =>
  text.replaceAll(
    /[\u0080-\uffff]/g,
    (unit) => `${backslash}u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );

/**
 * Whether the encoding lacks a character (22P05), or the bytes are invalid in a changed
 * `client_encoding` (22021).
 */
const isUntranslatable = (error: unknown): boolean => /^(22P05|22021)$/.test(sqlStateOf(error));

function encodingError(cause: Error): Error {
  const help =
    "use only characters of that encoding in names and inputs, " +
    "or use a database and a client_encoding that are UTF8";
  const message = `PostgreSQL cannot convert a string: ${cause.message}\nhelp: ${help}`;
  return Object.assign(typeError("invalidArgument", message), { cause });
}
