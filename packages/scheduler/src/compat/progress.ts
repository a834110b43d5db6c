// `InternalStore.progress` for any store. The memory store, a caller's own store, or a `read` that
// a wrapper has replaced, is asked for one Job at a time.

import { type JobRecord, keyText } from "../model/records.ts";
import { internalOf } from "../stores/internal.ts";
import type { Store } from "../stores/store.ts";
import { checkPart, partsOf } from "./fallbacks.ts";

/** Reads the progress of the Jobs, by `keyText`. Jobs without any are omitted. */
export async function readProgress(
  store: Store,
  jobs: readonly JobRecord[],
): Promise<ReadonlyMap<string, string>> {
  checkPart(store, "jobData");
  const own = internalOf(store).progress;
  const { jobData } = partsOf(store);
  if (own?.replaces === jobData.read && jobs.length > 0) return own.read(jobs);
  const found = new Map<string, string>();
  for (const job of jobs) {
    const entry = (await jobData.read(job, "progress")).find(({ kind }) => kind === "progress");
    if (entry !== undefined) found.set(keyText(job), entry.value);
  }
  return found;
}
