import type { Instant } from "@mesh/input";
import type { JobRecord } from "../model/records.ts";

/**
 * Storage for the retention sweep, which finds Jobs that were stored under a longer retention than
 * the current one. Processes with the same retention `settings` share the sweep's positions.
 */
export interface SweepStore {
  /** Examines the next page of finished Jobs by creation time. Undefined if none are left. */
  examine(query: SweepQuery): Promise<SweepPage | undefined>;
  positions(settings: string): Promise<readonly SweepPosition[]>;
  /**
   * Stores the position. It may also delete the positions, of any settings, whose sweep began
   * before `keptSince`.
   */
  save(settings: string, position: SweepPosition, keptSince: Instant): Promise<void>;
}

export interface SweepQuery {
  readonly status: "succeeded" | "failed" | "cancelled";
  /** The retention of that status. Only older Jobs are examined. */
  readonly keepMs: number;
  /** Only Jobs that were created after this time are examined. */
  readonly after: Instant;
  /** The page size. A page can exceed it, because Jobs with one creation time are never split. */
  readonly limit: number;
}

export interface SweepPage {
  /** The Jobs that may be stored with a longer retention. */
  readonly jobs: readonly Pick<JobRecord, "namespace" | "id" | "work">[];
  /** The creation time of the last Job that was examined. */
  readonly throughAt: Instant;
  readonly hasMore: boolean;
}

export interface SweepPosition {
  /** The status of the swept Jobs, or `history`. */
  readonly subject: string;
  readonly startedAt: Instant;
  /** Everything that was created up to this time has been examined. */
  readonly throughAt: Instant;
}
