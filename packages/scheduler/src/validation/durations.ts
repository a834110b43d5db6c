import { type Check, type Instant, isPlainMap, problem, quote } from "@mesh/input";
import type { JobPolicy } from "@mesh/jobs";
import { wholeMs } from "@mesh/jobs/internal";
import type { When } from "../model/enqueued-job.ts";
import { optionalInstantOf } from "./instants.ts";

// Callers compute durations from dates, so they can be negative and have any fraction. They are
// normalized here, because a Job's spec and the stores accept neither.

/** About 31 years, which is less than any current timestamp. */
const MAX_SECONDS = 1_000_000_000;

const DEADLINES = ["activeDeadlineSeconds", "attemptDeadlineSeconds"] as const;
const TTLS = [
  "ttlSecondsAfterFinished",
  "ttlSecondsAfterSucceeded",
  "ttlSecondsAfterFailed",
] as const;

type Policy = Omit<JobPolicy, "name">;

/** The two ways to say when something may start. */
export interface StartOptions {
  readonly startAt?: When | undefined;
  readonly delaySeconds?: number | undefined;
}

/** Accepts a number of seconds from now, which may have passed. */
export const duration: Check = (value, pointer, problems) => {
  if (isNumber(value) && value <= MAX_SECONDS) return;
  const found = quote(value);
  const help = "pass seconds from now, such as (date - Date.now()) / 1000 for a valid date";
  problems.push(
    isNumber(value)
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

/** Whether one of the deadlines leaves no time for an attempt. */
export const hasPassedDeadline = (policy: Policy): boolean =>
  DEADLINES.some((field) => hasPassed(policy[field]));

/** The policy with the shortest deadline that can be stored, instead of those that have passed. */
export function withShortestDeadline<P extends Policy>(policy: P): P {
  const { activeDeadlineSeconds = 1, attemptDeadlineSeconds } = policy;
  return {
    ...policy,
    activeDeadlineSeconds: isNumber(activeDeadlineSeconds) ? 1 : activeDeadlineSeconds,
    attemptDeadlineSeconds: hasPassed(attemptDeadlineSeconds) ? 1 : attemptDeadlineSeconds,
  };
}

/**
 * The policy as it is stored: deadlines and TTLs rounded up to whole seconds, and 0 for a TTL or
 * backoff that has passed. Invalid values and passed deadlines are left for `createJob` to refuse.
 */
export function storablePolicy<P extends Policy>(given: P): P {
  const wholeSeconds = (seconds: number): number => Math.ceil(durationMs(seconds) / 1000);
  const policy = mapNumbers(mapNumbers(given, TTLS, wholeSeconds), DEADLINES, (seconds) =>
    seconds > 0 ? Math.max(1, wholeSeconds(seconds)) : seconds,
  );
  if (!isPlainMap(policy.backoff)) return policy;
  return { ...policy, backoff: withoutNegative(policy.backoff, ["delaySeconds", "maxSeconds"]) };
}

/** The object with 0 in those of the fields that are negative. */
export const withoutNegative = <T extends object>(given: T, fields: readonly string[]): T =>
  mapNumbers(given, fields, (seconds) => Math.max(0, seconds));

/** Copies the object only if a field changes. */
function mapNumbers<T extends object>(
  given: T,
  fields: readonly string[],
  map: (value: number) => number,
): T {
  let result = given;
  for (const field of fields) {
    const value: unknown = Reflect.get(given, field);
    if (isNumber(value) && map(value) !== value) result = { ...result, [field]: map(value) };
  }
  return result;
}

const isNumber = (value: unknown): value is number => Number.isFinite(value);
const hasPassed = (seconds: unknown): boolean => isNumber(seconds) && seconds <= 0;
