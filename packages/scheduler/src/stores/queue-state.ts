import type { FlowLimits } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import type { QueueReport, QueueState } from "./exchange.ts";

// A claim only says what it has found. What that means for the worker is decided here, once for all
// stores.

/** What a claim has found in one queue. An absent field is false. */
export interface Findings {
  readonly isPaused?: boolean | undefined;
  /** Due Jobs may be left. The next four fields say what has left them, if not the quota. */
  readonly hasMore?: boolean | undefined;
  /** Another process was claiming from the queue. */
  readonly isLocked?: boolean | undefined;
  /** It is at a concurrency limit, or the worker has its share of one. */
  readonly isFull?: boolean | undefined;
  readonly isRateLimited?: boolean | undefined;
  /** The claim had no slot for it. */
  readonly isSkipped?: boolean | undefined;
  /** Room was left for the Jobs of another worker. */
  readonly hasLeftRoom?: boolean | undefined;
  /** A Job may be waiting for its group or its debounce key. */
  readonly mayHaveBlockedJobs?: boolean | undefined;
  /** When the pause or the rate limit ends, or else when the next Job is due. */
  readonly nextAt?: Instant | undefined;
}

/** Why the claim took no more Jobs, and when time alone can change that. */
export function stateOf(found: Findings, now: Instant): Pick<QueueReport, "state" | "nextAt"> {
  const { nextAt = Infinity } = found;
  const until = (state: QueueState, at: Instant) => ({ state, nextAt: at });
  if (found.isPaused) return until("paused", nextAt);
  if (found.hasMore) {
    if (found.isLocked) return until("locked", now);
    if (found.isFull) return until("full", Infinity);
    if (found.isRateLimited) return until("paused", nextAt);
    return until(found.isSkipped ? "skipped" : "backlog", now);
  }
  // The Jobs that are due already are the ones that were left.
  if (found.hasLeftRoom) return until("waiting", nextAt > now ? nextAt : Infinity);
  return until(found.mayHaveBlockedJobs ? "waiting" : "drained", nextAt);
}

/** What a worker must know about the limits of a queue. */
export function limitsReport(
  limits: FlowLimits | undefined,
  hasDebouncedJobs: boolean,
): Pick<QueueReport, "isLimited" | "hasProcessLimit"> {
  return {
    isLimited: limits !== undefined || hasDebouncedJobs,
    hasProcessLimit: limits?.concurrency?.perProcess !== undefined,
  };
}
