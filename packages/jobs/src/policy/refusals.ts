import type { Instant } from "@mesh/input";

// A refusal is a rate-limit error from an external service (the provider) that a Job calls. It
// pauses the Job's whole queue or group. Some Jobs are refused every time, for example for their
// size, so a Job that always ran first after the pause would starve the others.

/** After this many rate-limit refusals in a row, a Job loses its place in the queue. */
const PERSISTENT_REFUSALS = 3;
const MAX_EXTRA_DELAY_MS = 86_400_000;

/** A Job's consecutive runs that a provider refused with a rate limit. */
export interface Refusals {
  readonly count: number;
  readonly firstAt: Instant;
  readonly lastAt: Instant;
}

/** Counts one more refusal. The count restarts if the run made progress before it was refused. */
export function addRefusal(
  earlier: Refusals | undefined,
  { at, hasProgressed }: { readonly at: Instant; readonly hasProgressed: boolean },
): Refusals {
  if (earlier === undefined || hasProgressed) return { count: 1, firstAt: at, lastAt: at };
  return { count: earlier.count + 1, firstAt: Math.min(earlier.firstAt, at), lastAt: at };
}

/** Whether a Job was refused so often in a row that the Job itself may cause the rate limit. */
export const isPersistent = ({ count }: Refusals): boolean => count >= PERSISTENT_REFUSALS;

/**
 * How much longer than its queue's pause a rate-limited Job waits. The delay is 0 for the first two
 * refusals in a row, and then grows by `pauseMs` with each refusal, up to a day.
 *
 * Moving the Job to the back of the queue would not be enough, because its priority or its group's
 * turn could still start it first. A growing delay leaves time for other Jobs, however many are
 * refused. It grows linearly, so that Jobs are not delayed for long after a provider has refused
 * all of them.
 */
export function extraDelayMs({ count }: Refusals, pauseMs: number): number {
  const pauses = Math.max(0, count - PERSISTENT_REFUSALS + 1);
  return Math.min(pauses * pauseMs, MAX_EXTRA_DELAY_MS);
}
