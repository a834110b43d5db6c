import type { JobKey, JobRecord, JobWrite } from "../model/records.ts";
import type { Address } from "../model/waits.ts";
import type { Edge, EdgeState } from "./job-data.ts";

// The part of a store that wakes waiting Jobs and unblocks dependents: see docs/internals/waits.md.
// Each method takes one round trip, unless it finds large Jobs.

/**
 * A stored request to check a Job. A store adds one atomically when the Job gets a message, one of
 * its children ends, or one of its dependencies fails. For a watched Job, it also adds one when the
 * Job is queued again or ends.
 */
export interface Notice extends JobKey {
  readonly token: string;
  readonly cause: "changed" | "ended" | "dependency";
  /** The dependency that has failed. */
  readonly afterId?: string | null | undefined;
}

/** Which kinds of work there are. */
export interface PendingWork {
  readonly hasNotices: boolean;
  /** Whether a dependency edge is new, or its dependency has ended. */
  readonly hasEdges: boolean;
}

export const hasWork = (work: PendingWork): boolean => work.hasNotices || work.hasEdges;

interface FoundJob extends JobKey {
  /** Undefined if the Job was deleted. */
  readonly record: JobRecord | undefined;
}

/** A Job's notices, and facts that are at least as recent as they are. */
export interface JobCheck extends FoundJob {
  readonly notices: readonly Notice[];
  /** The addresses of the Job's unread messages. */
  readonly unread: readonly Address[];
  /** False only if no child of the Job is unfinished. */
  readonly mayHaveUnfinishedChildren: boolean;
  /** Whether the store will add a `Notice` when the Job ends. */
  readonly isWatched: boolean;
}

/** A Job with all of its dependency edges. */
export interface Dependent extends FoundJob {
  readonly edges: readonly EdgeState[];
}

/**
 * A dependency edge to delete. If its Job is still blocked, the edge is deleted only if the Job has
 * this creation time and version, for which the edge was found to be unnecessary.
 */
export interface SpentEdge extends Edge {
  readonly createdAt?: number | undefined;
  readonly version?: number | undefined;
}

export interface WakeChange {
  /** Writes that make Jobs due. One with a version conflict is skipped. */
  readonly writes?: readonly JobWrite[];
  /**
   * The notices to delete. Those of a Job that still waits or is blocked in spite of its write are
   * kept.
   */
  readonly notices?: readonly Notice[];
  readonly edges?: readonly SpentEdge[];
}

export interface WakeResult {
  /** How many of the writes were stored. */
  readonly count: number;
  /** The notices that this call has deleted. */
  readonly dismissed: readonly Notice[];
  readonly left: PendingWork;
}

export interface WakeStore {
  pending(): Promise<PendingWork>;
  /** Reads up to `limit` notices, except those of locked Jobs. */
  checks(limit: number): Promise<readonly JobCheck[]>;
  /**
   * Records the ends of dependencies on their edges, and reads the Jobs of up to `limit` edges
   * whose dependency has succeeded or never will. `hasChanged` is true if any edge has changed.
   */
  settle(
    limit: number,
  ): Promise<{ readonly dependents: readonly Dependent[]; readonly hasChanged: boolean }>;
  /** Stores the change atomically, and notifies the workers of the Jobs that have become due. */
  commit(change: WakeChange): Promise<WakeResult>;
  /**
   * Calls `listener` when a write of this process may have left work. While there is a listener,
   * other processes leave that work to it until their next poll.
   */
  onWork(listener: (work: PendingWork) => void): () => void;
}
