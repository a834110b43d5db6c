// `Store` is public, so each of its members must be supported for ever, and it gains no more. What
// the scheduler needs beyond it is declared here, and kept under a key that no entry point exports.
// `{ ...store }` copies that key. A caller's own store lacks it: see `custom/fallbacks.ts`.

import type { JobKey } from "../model/records.ts";
import type { Store } from "./store.ts";

/** What only the built-in stores provide. */
export interface InternalStore {
  /** Those of the Jobs that an open transaction has locked. */
  lockedJobs(keys: readonly JobKey[]): Promise<readonly JobKey[]>;
}

/**
 * Each entry point of the CommonJS build has its own copy of this module, so the symbol is global.
 * Raise its number when a released member changes, because a store can come from another version.
 */
export const INTERNAL: unique symbol = Symbol.for("@mesh/scheduler/internal.1");

export const internalOf = (store: Store): Partial<InternalStore> =>
  Reflect.get(store, INTERNAL) ?? {};
