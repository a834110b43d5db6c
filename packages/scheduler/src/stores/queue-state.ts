import type { FlowLimits } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import type { QueueReport, QueueState } from "./exchange.ts";

// Each store's claim reports raw `Findings`. This file turns them into the state that the worker
// acts on, so that all stores use the same rules.

/** What a claim has found in one queue. An absent field is false. */
export interface Findings {
  readonly isPaused?: boolean | undefined;
  /** Due Jobs may be left. The next four fields say why; if none is set, the quota was used up. */
  readonly hasMore?: boolean | undefined;
  /** Another process was claiming from the queue. */
  readonly isLocked?: boolean | undefined;
  /** The queue is at a concurrency limit, or the worker has used up its share of one. */
  readonly isFull?: boolean | undefined;
  readonly isRateLimited?: boolean | undefined;
  /** The claim had no free slot for this queue. */
  readonly isSkipped?: boolean | undefined;
  /** The claim left capacity under a limit unused, for Jobs that another worker should run. */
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
  // A `nextAt` in the past belongs to the Jobs that were left for other workers, so it is ignored.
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
