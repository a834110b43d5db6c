// Selects Jobs for background work, which must neither wait for a lock nor load too much.

import { MAX_INPUT_BYTES } from "../model/input.ts";
import { byKeyText, type JobKey, type JobRecord, keyText } from "../model/records.ts";
import { MAX_LIST_BYTES } from "./listing.ts";
import type { WriteStore } from "./store.ts";

/**
 * Filters out the Jobs that an open transaction has locked, so background work never waits on one.
 */
export async function unlockedOf(
  store: WriteStore,
  jobs: readonly JobRecord[],
): Promise<readonly JobRecord[]> {
  if (jobs.length === 0) return jobs;
  const locked = byKeyText(await store.lockedJobs(jobs));
  return jobs.filter((job) => !locked.has(keyText(job)));
}

/**
 * Splits the items into batches whose Jobs are small enough in total to be loaded together. Without
 * `maxItems`, the items of one Job stay in one batch.
 */
export async function loadableBatches<T extends JobKey>(
  store: WriteStore,
  items: readonly T[],
  maxItems = items.length,
): Promise<readonly (readonly T[])[]> {
  const keys = [...byKeyText(items).values()];
  const mayExceed = keys.length * MAX_INPUT_BYTES > MAX_LIST_BYTES;
  const large = mayExceed ? await store.largeSizes(keys) : [];
  const batchOf = new Map<string, number>();
  let total = 0;
  for (const job of large) {
    batchOf.set(keyText(job), Math.floor(total / MAX_LIST_BYTES));
    total += job.bytes;
  }
  const bySize = Map.groupBy(items, (item) => `${batchOf.get(keyText(item)) ?? 0}`);
  return [...bySize.values()].flatMap((batch) =>
    Array.from({ length: Math.ceil(batch.length / maxItems) }, (_, n) =>
      batch.slice(n * maxItems, (n + 1) * maxItems),
    ),
  );
}
