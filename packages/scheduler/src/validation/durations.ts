import { type Check, type Instant, problem, quote } from "@mesh/input";
import { wholeMs } from "@mesh/jobs/internal";
import type { When } from "../model/enqueued-job.ts";
import { optionalInstantOf } from "./instants.ts";

// Callers compute durations from dates, so they can be negative and have any fraction. They are
// normalized here, because a Job's spec and the stores accept neither.

/** About 31 years, which is less than any current timestamp. */
const MAX_SECONDS = 1_000_000_000;

/** The two ways to say when something may start. */
export interface StartOptions {
  readonly startAt?: When | undefined;
  readonly delaySeconds?: number | undefined;
}

/** Accepts a number of seconds from now, which may have passed. */
export const duration: Check = (value, pointer, problems) => {
  if (Number.isFinite(value) && Number(value) <= MAX_SECONDS) return;
  const found = quote(value);
  const help = "pass seconds from now, such as (date - Date.now()) / 1000 for a valid date";
  problems.push(
    Number.isFinite(value)
      ? problem("limit.range", pointer, `must be at most ${MAX_SECONDS}`, { found, help })
      : problem("shape.type", pointer, "must be a number", { found, help }),
  );
};

/** Refuses `StartOptions` that have both fields. */
export const oneStart: Check = (value, pointer, problems) => {
  const { startAt, delaySeconds } = value as StartOptions;
  if (startAt === undefined || delaySeconds === undefined) return;
  const help = "remove one of them: both set the earliest start";
  problems.push(
    problem("shape.type", `${pointer}/delaySeconds`, "cannot be combined with startAt", { help }),
  );
};

/** A duration in whole milliseconds, rounded up. 0 if it has passed. */
export const durationMs = (seconds: number): number => wholeMs(seconds * 1000);

/** The earliest start that the options ask for, or undefined if they ask for no wait. */
export function startAtOf(
  { startAt, delaySeconds = 0 }: StartOptions,
  now: Instant,
): Instant | undefined {
  const delayMs = durationMs(delaySeconds);
  return optionalInstantOf(delayMs > 0 ? now + delayMs : startAt, "startAt", now);
}
