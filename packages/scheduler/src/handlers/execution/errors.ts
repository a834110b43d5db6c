// The errors that the functions of a handler's context throw to the handler.

import type { RetryDoubt } from "@mesh/views";
import { isCallError, PermanentError } from "../../errors/errors.ts";

/**
 * The sentinel that `snooze` returns. A step whose function returns it stores no result, and waits.
 * Middleware gets it as the error of `next()` when the Job begins to wait.
 */
export const SNOOZE: unknown = /* @__PURE__ */ Object.assign(new Error("the Job is snoozed"), {
  code: "snoozed",
});

const FATAL = /* @__PURE__ */ new WeakMap<object, RetryDoubt | undefined>();

/**
 * Marks the error of a step or wait so that it fails the attempt, even if the handler catches it.
 * With `doubt`, a forced retry can get past it.
 */
export function fatal<E extends Error>(error: E, doubt?: RetryDoubt): E {
  FATAL.set(error, doubt);
  return error;
}

export const isFatal = (error: unknown): boolean => FATAL.has(error as object);

export const doubtOf = (error: unknown): RetryDoubt | undefined => FATAL.get(error as object);

/** The error for a write by an attempt that has lost its lease, was cancelled or timed out. */
export function leaseLost(what: string): Error {
  const message = `${what}: the attempt lost its lease, was cancelled or passed its deadline`;
  return Object.assign(new Error(message), { code: "leaseLost" });
}

export const isLeaseLost = (error: unknown): boolean =>
  (error as { code?: unknown } | undefined)?.code === "leaseLost";

/**
 * Calls `run`, and turns its validation errors into a `PermanentError`, because a retry would fail
 * the same way.
 */
export async function asPermanent<T>(call: string, run: () => T | Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    if (!isCallError(error)) throw error;
    const { message, code, cause } = error;
    const fields = cause === undefined ? { code } : { code, cause };
    throw Object.assign(new PermanentError(`${call}: ${message}`), fields);
  }
}
