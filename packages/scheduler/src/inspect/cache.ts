import type { Runtime } from "../runtime/context.ts";

// The queries of a runtime share one budget: a result is reused until its query and the earlier
// ones have taken 2% of the time. So more dashboards, or more queries in a view, cost no more.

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
  /** The number of queries in progress. */
  running: number;
  /** The time before this has been charged to the budget, or no query ran in it. */
  chargedUntil: number;
  /** When the charged time is within the budget again. */
  withinBudgetAt: number;
}

const caches = new WeakMap<Runtime, Cache>();

/** Runs `query`, unless one with the same key is in progress or has a recent result. */
export function cached<T>(runtime: Runtime, key: string, query: () => Promise<T>): Promise<T> {
  const cache = caches.get(runtime) ?? emptyCache();
  caches.set(runtime, cache);
  const { entries } = cache;
  const startedAt = performance.now();
  for (const [other, { expiresAt }] of entries) if (expiresAt <= startedAt) entries.delete(other);
  const known = entries.get(key);
  if (known !== undefined) return known.result as Promise<T>;
  if (cache.running === 0) cache.chargedUntil = startedAt;
  const result = query();
  cache.running += 1;
  const entry: Entry = { result, expiresAt: Infinity };
  entries.set(key, entry);
  const end = (isKept: boolean): void => {
    const now = performance.now();
    cache.running -= 1;
    charge(cache, now);
    if (!isKept) entries.delete(key);
    entry.expiresAt = Math.max(cache.withinBudgetAt, now + MIN_FACTOR * (now - startedAt));
  };
  result.then(
    () => end(true),
    () => end(false),
  );
  return result;
}

/** The dashboard must show its own changes at once. */
export const clearCache = (runtime: Runtime): void => void caches.delete(runtime);

const emptyCache = (): Cache => ({
  entries: new Map(),
  running: 0,
  chargedUntil: 0,
  withinBudgetAt: 0,
});

/** Time in which several queries ran counts once. */
function charge(cache: Cache, now: number): void {
  const delayMs = FACTOR * (now - cache.chargedUntil);
  cache.chargedUntil = now;
  cache.withinBudgetAt = Math.min(Math.max(cache.withinBudgetAt, now) + delayMs, now + MAX_AGE_MS);
}
