import type { Instant } from "@mesh/input";
import type { JobRecord } from "../model/records.ts";
import type { RollupSpan } from "../model/tally.ts";
import type { Scope } from "./flow.ts";

/** The part of a store behind the dashboard's overview and the metrics. */
export interface MonitorStore {
  /** Counts each handler's queued Jobs: up to `limit` that are due, and some of the others. */
  countQueued(works: readonly string[], limit: number): Promise<readonly QueuedCount[]>;
  /** Counts the queued Jobs in a bounded, even sample of all Jobs. */
  sampleQueued(): Promise<readonly QueuedCount[]>;
  /**
   * Counts each handler's Jobs that are queued again after a failed attempt or a snooze. A store
   * may stop at the `window` that are due next, and as many that became due last.
   */
  countRequeued?(works: readonly string[], window: number): Promise<readonly RequeuedCount[]>;
  /** The retrying Jobs in each handler's window, or an even sample of `limit` for each. */
  listRetries?(handlers: readonly RetryWindow[], limit: number): Promise<readonly JobRecord[]>;
  /** Those of all handlers unless `work` is given. A store may omit those from `until` on. */
  rollups(
    span: RollupSpan & { readonly until?: Instant },
    work?: string,
  ): Promise<readonly Rollup[]>;
  /** Adds to the stored roll-ups, and deletes those before each kept span, atomically. */
  addRollups(
    added: readonly Rollup[],
    merge: (stored: string, added: string) => string,
    kept: readonly RollupSpan[],
  ): Promise<void>;
}

/**
 * Sorted by `n * step % period`, any prefix of consecutive numbers is spread evenly over all of
 * them, because the two are in the golden ratio.
 */
export const SHUFFLE = { step: 46_368, period: 75_025 } as const;

export interface QueuedCount extends Scope {
  /** What the Jobs' own rows tell. `ordered` is a run behind an earlier run of its schedule. */
  readonly state:
    | "due"
    | "delayed"
    | "backoff"
    | "snoozed"
    | "debounced"
    | "dependency"
    | "ordered";
  /** They wait for a failed Job. A store may examine only a few of a Job's open dependencies. */
  readonly hasFailedDependency?: boolean | undefined;
  readonly count: number;
}

export interface RetryWindow {
  readonly work: string;
  readonly window: number;
}

export interface RequeuedCount {
  readonly work: string;
  /** If it is less than the window, these are all. */
  readonly count: number;
}

/** What one handler, or with an empty `work` all of them, did in the step that starts `at`. */
export interface Rollup {
  readonly stepMs: number;
  readonly at: Instant;
  readonly work: string;
  /** JSON. */
  readonly tally: string;
}

export const rollupKey = ({ stepMs, at, work }: Omit<Rollup, "tally">): string =>
  `${stepMs} ${at} ${work}`;
