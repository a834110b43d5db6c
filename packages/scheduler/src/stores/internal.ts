// `Store` is public, so each of its members must be supported for ever, and it gains no more. What
// the scheduler needs beyond it is declared here, and kept under a key that no entry point exports.
// `{ ...store }` copies that key. A caller's own store lacks it: see `custom/fallbacks.ts`.

import type { Instant } from "@mesh/input";
import type { JobKey, JobRecord } from "../model/records.ts";
import type { Store } from "./store.ts";

/** What only the built-in stores provide. */
export interface InternalStore {
  /** Those of the Jobs that an open transaction has locked. */
  lockedJobs(keys: readonly JobKey[]): Promise<readonly JobKey[]>;
  /**
   * The groups with a failed Job that was created since an instant, the most recent first. It
   * examines `limit` groups at most, those of handlers before those of schedules.
   */
  failureGroups(since: Instant, limit: number): Promise<readonly IndexedFailureGroup[]>;
  /** Up to `limit` failed Jobs before each cursor, newest first and without their attempts. */
  failuresOfGroups(
    cursors: readonly (IndexedFailureGroup & Pick<JobRecord, "createdAt" | "id">)[],
    since: Instant,
    limit: number,
  ): Promise<readonly JobRecord[]>;
}

/** The failed Jobs of a schedule, or the other ones of a handler in one namespace. */
export interface IndexedFailureGroup {
  /** The `failureGroupOf` of its Jobs. */
  readonly storeKey: string;
  /** Only the store interprets it. */
  readonly indexKey: string;
}

/**
 * Each entry point of the CommonJS build has its own copy of this module, so the symbol is global.
 * Raise its number when a released member changes, because a store can come from another version.
 */
export const INTERNAL: unique symbol = Symbol.for("@mesh/scheduler/internal.1");

export const internalOf = (store: Store): Partial<InternalStore> =>
  Reflect.get(store, INTERNAL) ?? {};
