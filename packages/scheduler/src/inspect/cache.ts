import type { Runtime } from "../runtime/context.ts";

// All queries share one budget: a result is reused until the time that it and the queries before it
// have taken is 2% of the time that has passed. So neither more dashboards nor more queries in a
// view cost a service more.

const FACTOR = 50;
/** A dashboard must not lag by more than this, even if it then exceeds the budget. */
const MAX_AGE_MS = 10_000;
/** No query takes more than a tenth, however slow it is. */
const MIN_FACTOR = 10;

interface Entry {
  readonly result: Promise<unknown>;
  expiresAt: number;
}

interface Cache {
  readonly entries: Map<string, Entry>;
  /** When the last query ended. */
  endedAt: number;
  /** When the queries so far are within the budget again. */
  repaidAt: number;
}

const caches = new WeakMap<Runtime, Cache>();

/** Runs `query`, unless one with the same key is in progress or has a recent result. */
export function cached<T>(runtime: Runtime, key: string, query: () => Promise<T>): Promise<T> {
  const cache: Cache = caches.get(runtime) ?? { entries: new Map(), endedAt: 0, repaidAt: 0 };
  caches.set(runtime, cache);
  const { entries } = cache;
  const startedAt = performance.now();
  for (const [other, { expiresAt }] of entries) if (expiresAt <= startedAt) entries.delete(other);
  const known = entries.get(key);
  if (known !== undefined) return known.result as Promise<T>;
  const result = query();
  const entry: Entry = { result, expiresAt: Infinity };
  entries.set(key, entry);
  const keep = (): void => {
    const now = performance.now();
    // Time in which several queries ran counts once.
    const busyMs = now - Math.max(startedAt, cache.endedAt);
    cache.endedAt = now;
    cache.repaidAt = Math.min(Math.max(cache.repaidAt, now) + FACTOR * busyMs, now + MAX_AGE_MS);
    entry.expiresAt = Math.max(cache.repaidAt, now + MIN_FACTOR * (now - startedAt));
  };
  result.then(keep, () => entries.delete(key));
  return result;
}

/** The dashboard must show its own changes at once. */
export const clearCache = (runtime: Runtime): void => void caches.delete(runtime);
