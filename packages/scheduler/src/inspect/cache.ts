import type { Runtime } from "../runtime/context.ts";

/**
 * A result is reused for this many times as long as it took, up to `MAX_AGE_MS`. A query of 200 ms
 * or less thus takes 2% of a service's time, however many dashboards are open.
 */
const FACTOR = 50;
const MAX_AGE_MS = 10_000;
/** No query takes more than a tenth, however slow it is. */
const MIN_FACTOR = 10;

interface Entry {
  readonly result: Promise<unknown>;
  expiresAt: number;
}

const caches = new WeakMap<Runtime, Map<string, Entry>>();

/** Runs `query`, unless one with the same key is in progress or has a recent result. */
export function cached<T>(runtime: Runtime, key: string, query: () => Promise<T>): Promise<T> {
  const cache = caches.get(runtime) ?? new Map<string, Entry>();
  caches.set(runtime, cache);
  const startedAt = performance.now();
  for (const [other, { expiresAt }] of cache) if (expiresAt <= startedAt) cache.delete(other);
  const known = cache.get(key);
  if (known !== undefined) return known.result as Promise<T>;
  const result = query();
  const entry: Entry = { result, expiresAt: Infinity };
  cache.set(key, entry);
  const keep = (): void => {
    const now = performance.now();
    const tookMs = now - startedAt;
    entry.expiresAt = now + Math.max(MIN_FACTOR * tookMs, Math.min(FACTOR * tookMs, MAX_AGE_MS));
  };
  result.then(keep, () => cache.delete(key));
  return result;
}

/** The dashboard must show its own changes at once. */
export const clearCache = (runtime: Runtime): void => void caches.delete(runtime);
