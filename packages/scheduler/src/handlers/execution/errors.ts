// The errors that the functions of a handler's context throw to the handler.

import { isCallError, PermanentError } from "../../errors/errors.ts";

/**
 * The sentinel that `snooze` returns. A step whose function returns it stores no result, and throws
 * it to the handler.
 */
export const SNOOZE: unknown = /* @__PURE__ */ Object.assign(new Error("the Job is snoozed"), {
  code: "snoozed",
});

const FATAL = /* @__PURE__ */ new WeakSet<object>();

/**
 * Marks the error of a step or wait so that it fails the attempt, even if the handler catches it.
 */
export function fatal<E extends Error>(error: E): E {
  FATAL.add(error);
  return error;
}

export const isFatal = (error: unknown): boolean => FATAL.has(error as object);

/** The error for a write by an attempt that has lost its lease, was cancelled or timed out. */
export function leaseLost(what: string): Error {
  const message = `${what}: the attempt lost its lease, was cancelled or passed its deadline`;
  return Object.assign(new Error(message), { code: "leaseLost" });
}

/**
 * Calls `run`, and turns its validation errors into a `PermanentError`, because a retry would fail
 * the same way.
 */
export async function asPermanent<T>(call: string, run: () => T | Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    if (!isCallError(error)) throw error;
    const { message, code } = error;
    throw Object.assign(new PermanentError(`${call}: ${message}`), { code });
  }
}
