import { hasBrand, mapOf, oneOf, setBrand } from "@mesh/input";
import { durationMs } from "../../validation/durations.ts";
import { anyValue, check, satisfying } from "../../validation/input.ts";

const RATE_LIMIT_ERROR = /* @__PURE__ */ Symbol.for("@mesh/scheduler/RateLimitError");

/** The shortest pause. Rate limit errors use no retries, so a pause of 0 would be a hot loop. */
const MIN_SECONDS = 1;
/**
 * The longest pause, one day. A larger value is most likely a timestamp that was passed by mistake.
 */
const MAX_SECONDS = 86_400;

const optionsShape = /* @__PURE__ */ mapOf(
  { seconds: /* @__PURE__ */ satisfying((value) => typeof value === "number", "a number") },
  { scope: /* @__PURE__ */ oneOf(["queue", "group"]), cause: anyValue },
);

/**
 * Thrown by a handler or a step, pauses the Job's queue or group in every process, and puts the Job
 * back without using a retry or calling `onError`. It never shortens a pause, and `resumeWork` ends
 * its pause early. If it is caught, or wrapped in another error, nothing is paused.
 */
export class RateLimitError extends Error {
  override name = "RateLimitError";
  /** The length of the pause: rounded up, at least 1 (also for `NaN`), and at most a day. */
  readonly seconds: number;
  /** For a Job without a group, `"group"` pauses the queue. */
  readonly scope: "queue" | "group" | undefined;

  constructor(options: {
    readonly seconds: number;
    /** By default `"group"` if the queue has a `perGroup` limit, and else `"queue"`. */
    readonly scope?: "queue" | "group" | undefined;
    readonly cause?: unknown;
  }) {
    check(options, optionsShape, "RateLimitError received invalid options");
    const seconds = pauseSeconds(options.seconds);
    super(`rate limited for ${seconds} s`, options);
    this.seconds = seconds;
    this.scope = options.scope;
    setBrand(this, RATE_LIMIT_ERROR);
  }
}

/** The pause that a `RateLimitError` asks for. */
export type RateLimit = Pick<RateLimitError, "seconds" | "scope">;

/**
 * The pause that a thrown `RateLimitError` asks for, or undefined for any other value. The error
 * may come from another copy of this package.
 */
export function rateLimitOf(error: unknown): RateLimit | undefined {
  try {
    if (!hasBrand(error, RATE_LIMIT_ERROR)) return undefined;
    const { seconds, scope } = error as RateLimitError;
    return { seconds: pauseSeconds(seconds), scope };
  } catch {
    // A handler can throw any value, such as a revoked proxy.
    return undefined;
  }
}

function pauseSeconds(seconds: number): number {
  if (seconds >= MAX_SECONDS) return MAX_SECONDS;
  return seconds > MIN_SECONDS ? Math.ceil(durationMs(seconds) / 1000) : MIN_SECONDS;
}
