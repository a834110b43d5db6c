import { hasBrand, mapOf, setBrand } from "@mesh/input";
import { duration, durationMs } from "../../validation/durations.ts";
import { anyValue, check } from "../../validation/input.ts";

const RETRY_AFTER_ERROR = /* @__PURE__ */ Symbol.for("@mesh/scheduler/RetryAfterError");
const optionsShape = /* @__PURE__ */ mapOf({ seconds: duration }, { cause: anyValue });

/**
 * Thrown by a handler or a step, fails its attempt like any error, and sets the delay before the
 * retry. If the Job's deadline comes first, it fails then.
 */
export class RetryAfterError extends Error {
  override name = "RetryAfterError";
  /** Replaces the backoff. 0 or less means now. */
  readonly seconds: number;

  constructor(message: string, options: { readonly seconds: number; readonly cause?: unknown }) {
    super(message, options);
    check(options, optionsShape, `RetryAfterError (${this.message}) received invalid options`);
    this.seconds = options.seconds;
    setBrand(this, RETRY_AFTER_ERROR);
  }
}

/**
 * The delay that a thrown `RetryAfterError` asks for, or undefined for any other value. The error
 * may come from another copy of this package.
 */
export function retryAfterMsOf(error: unknown): number | undefined {
  try {
    if (!hasBrand(error, RETRY_AFTER_ERROR)) return undefined;
    const { seconds } = error as RetryAfterError;
    check(seconds, duration, "seconds was overwritten");
    return durationMs(seconds);
  } catch {
    // An error with invalid `seconds` must still fail the attempt, with the normal backoff.
    return undefined;
  }
}
