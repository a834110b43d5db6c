import type { Instant } from "@mesh/input";

// A provider's refusal pauses the Job's whole queue or group. Some Jobs are refused every time, for
// example for their size, so a Job that always ran first after the pause would starve the others.

/** The refusal that costs a Job its place in the queue. */
const PERSISTENT_REFUSALS = 3;
const MAX_EXTRA_DELAY_MS = 86_400_000;

/** A Job's consecutive runs that a provider refused with a rate limit. */
export interface Refusals {
  readonly count: number;
  readonly firstAt: Instant;
  readonly lastAt: Instant;
}

/** The refusals after one more. A run that made progress before its refusal starts a new count. */
export function addRefusal(
  earlier: Refusals | undefined,
  { at, hasProgressed }: { readonly at: Instant; readonly hasProgressed: boolean },
): Refusals {
  if (earlier === undefined || hasProgressed) return { count: 1, firstAt: at, lastAt: at };
  return { count: earlier.count + 1, firstAt: Math.min(earlier.firstAt, at), lastAt: at };
}

/** Whether the Job has been refused so often that it may be the cause itself. */
export const isPersistent = ({ count }: Refusals): boolean => count >= PERSISTENT_REFUSALS;

/**
 * How long a refused Job waits after the end of its pause: not at all until it is persistent, then
 * one more pause with each refusal, and a day at most.
 *
 * Moving the Job to the back would not be enough, because its priority or its group's turn could
 * still start it first. The growth leaves time for the others however many Jobs are refused, and is
 * linear so that Jobs are not delayed for long after a provider has refused all of them.
 */
export function extraDelayMs({ count }: Refusals, pauseMs: number): number {
  const pauses = Math.max(0, count - PERSISTENT_REFUSALS + 1);
  return Math.min(pauses * pauseMs, MAX_EXTRA_DELAY_MS);
}
