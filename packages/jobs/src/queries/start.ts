import { checkNumber, checkObject, checkTime, type Instant } from "@mesh/input";

/** What a worker knows about a Job that it has claimed, just before it would call the handler. */
export interface StartFacts {
  /** The Job's `deadlineOf`. */
  readonly deadlineAt: Instant | undefined;
  /** When the lease or reservation ends. */
  readonly heldUntil: Instant;
  /** The length of a full lease. */
  readonly leaseMs: number;
  readonly now: Instant;
}

/**
 * Whether a claimed Job may start. `expire` fails a Job whose deadline has come, without an
 * attempt. `release` returns it to the queue, because its first heartbeat, which is due after a
 * third of the lease, is already late.
 *
 * @example
 * decideStart({ deadlineAt: 5_000, heldUntil: 35_000, leaseMs: 30_000, now: 5_000 }); // "expire"
 */
export function decideStart(facts: StartFacts): "start" | "expire" | "release" {
  const { deadlineAt = Infinity, heldUntil, leaseMs, now } = checkObject(facts, "facts");
  checkTime(deadlineAt, "deadlineAt");
  checkTime(heldUntil, "heldUntil");
  checkNumber(leaseMs, "leaseMs");
  checkTime(now, "now");
  if (now >= deadlineAt) return "expire";
  return heldUntil - now >= (2 * leaseMs) / 3 ? "start" : "release";
}
