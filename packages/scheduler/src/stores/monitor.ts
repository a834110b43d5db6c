import type { Instant } from "@mesh/input";
import type { JobRecord } from "../model/records.ts";
import type { RollupSpan } from "../model/tally.ts";
import type { WorkGroup } from "./flow.ts";

/** The part of a store behind the dashboard's overview and the metrics. */
export interface MonitorStore {
  /** Counts each handler's queued Jobs: up to `limit` that are due, and some of the others. */
  countQueued(works: readonly string[], limit: number): Promise<readonly QueuedCount[]>;
  /** Counts the queued Jobs in a bounded, even sample of all Jobs. */
  sampleQueued(): Promise<readonly QueuedCount[]>;
  /**
   * Counts each handler's Jobs that are queued again after a failed attempt or a snooze. A store
   * may count only a window of them: the `window` Jobs that are due next, and the `window` Jobs
   * that became due last.
   */
  countRequeued(works: readonly string[], window: number): Promise<readonly RequeuedCount[]>;
  /**
   * The Jobs that await a retry, within each handler's window (see `countRequeued`). If a handler
   * has more than `limit`, it gets an even sample of that size.
   */
  listRetries(handlers: readonly RetryWindow[], limit: number): Promise<readonly JobRecord[]>;
  /**
   * The queued Jobs whose last attempts were refused with a `RateLimitError`, within each handler's
   * window (see `countRequeued`).
   */
  listRefused(handlers: readonly RetryWindow[]): Promise<readonly RefusedJob[]>;
  /**
   * Reads the roll-ups (statistics per time bucket) of a span, for all handlers unless `work` is
   * given. A store may omit those from `until` on.
   */
  rollups(
    span: RollupSpan & { readonly until?: Instant },
    work?: string,
  ): Promise<readonly Rollup[]>;
  /** Atomically merges `added` into the stored roll-ups, and deletes those older than `kept`. */
  addRollups(
    added: readonly Rollup[],
    merge: (stored: string, added: string) => string,
    kept: readonly RollupSpan[],
  ): Promise<void>;
}

/**
 * Constants for an even sample: sort row numbers by `n * step % period`, and take the first few.
 * These are spread evenly over all rows, because `step` and `period` are in the golden ratio.
 */
export const SHUFFLE = { step: 46_368, period: 75_025 } as const;

export interface QueuedCount extends WorkGroup {
  /**
   * Why the Jobs wait, judged by their rows and not by limits. `ordered` is a run that waits for an
   * earlier run of its schedule.
   */
  readonly state:
    | "due"
    | "delayed"
    | "backoff"
    | "snoozed"
    | "debounced"
    | "dependency"
    | "ordered";
  /** The Jobs depend on a failed Job. A store may check only a few dependencies of each. */
  readonly hasFailedDependency?: boolean | undefined;
  readonly count: number;
  /** The earliest `dueSince` of these Jobs, if they are due. */
  readonly dueSince?: Instant | undefined;
}

export type RefusedJob = Pick<JobRecord, "namespace" | "id" | "work" | "history">;

export interface RetryWindow {
  readonly work: string;
  readonly window: number;
}

export interface RequeuedCount {
  readonly work: string;
  /** The number of requeued Jobs found. It is exact if it is less than the requested window. */
  readonly count: number;
}

/** The statistics of one handler, or of all if `work` is empty, for the time bucket from `at`. */
export interface Rollup {
  readonly bucketMs: number;
  readonly at: Instant;
  readonly work: string;
  /** JSON. */
  readonly tally: string;
}

export const rollupKey = ({ bucketMs, at, work }: Omit<Rollup, "tally">): string =>
  `${bucketMs} ${at} ${work}`;
