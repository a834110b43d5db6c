// A PostgreSQL database that is not UTF8 rejects the characters that its encoding lacks. Mesh does
// not install in such a database, but opens one that already has its tables.

import { PermanentError, typeError } from "../errors/errors.ts";
import { fieldOf } from "../errors/thrown.ts";

/** The encoding lacks a character (22P05), or bytes are invalid in `client_encoding` (22021). */
const UNTRANSLATABLE = /^(22P05|22021)$/;

const HELP = "use only characters of that encoding, or make the database and client_encoding UTF8";

/** The driver's error for a rejected character: `error` itself, or the cause that it wraps. */
const rejectionIn = (error: unknown): unknown =>
  [error, fieldOf(error, "cause")].find((one) => UNTRANSLATABLE.test(String(fieldOf(one, "code"))));

/** Whether a statement failed because the database's encoding rejects one of its characters. */
export const isEncodingError = (error: unknown): boolean => rejectionIn(error) !== undefined;

const describe = (subject: string, error: unknown): string =>
  `PostgreSQL cannot store ${subject}: ${fieldOf(rejectionIn(error), "message")}\nhelp: ${HELP}`;

/** The error that refuses a call, such as an enqueue, after an encoding error. */
export const unstorableArgument = (cause: unknown): Error =>
  Object.assign(typeError("invalidArgument", describe("a string", cause)), { cause });

/** The error that fails a Job after an encoding error. A retry would be rejected too. */
export const unstorableOutcome = (subject: string, cause: unknown): PermanentError =>
  new PermanentError(describe(subject, cause));

/** A `catch` callback that rethrows its error, and an encoding error as an `unstorableOutcome`. */
export const rethrowUnstorable =
  (subject: string) =>
  (error: unknown): never => {
    throw isEncodingError(error) ? unstorableOutcome(subject, error) : error;
  };

/** Writes each character beyond ASCII as a `\u` escape, which does not change a JSON value. */
export const escapeNonAscii = (text: string): string =>
  text.replaceAll(
    /[\u0080-\uffff]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
