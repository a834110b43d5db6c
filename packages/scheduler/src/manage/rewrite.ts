import { isStateError } from "@mesh/jobs";
import { isFinished } from "../model/phase.ts";
import { type JobRecord, type JobWrite, keyText } from "../model/records.ts";
import { removal } from "../model/writes.ts";
import type { Store } from "../stores/store.ts";
import { reloadJobs } from "./retry.ts";

/** The write that deletes or promotes a Job, or undefined if that does not apply to it. */
export type WriteOf = (record: JobRecord) => JobWrite | undefined;

/** A cancelled Job whose attempt is still stopping is not finished. */
export const deletion: WriteOf = (record) => (isFinished(record) ? removal(record) : undefined);

/** How often a Job that keeps changing is tried. */
export const MAX_ROUNDS = 10;

/** Returns how many Jobs were written. One whose status has changed meanwhile is left alone. */
export async function rewriteJobs(
  store: Store,
  records: readonly JobRecord[],
  writeOf: WriteOf,
): Promise<number> {
  const statuses = new Map(records.map((job) => [keyText(job), job.status]));
  let count = 0;
  let writes = writesOf(records, writeOf);
  for (let round = 0; round < MAX_ROUNDS && writes.length > 0; round += 1) {
    const saved = new Set((await store.saveJobs(writes)).map(keyText));
    count += saved.size;
    const conflicts = writes.map(({ before }) => before).filter((job) => !saved.has(keyText(job)));
    const reloaded = await reloadJobs(store, conflicts);
    writes = writesOf(
      reloaded.filter((job) => job.status === statuses.get(keyText(job))),
      writeOf,
    );
  }
  return count;
}

export function writesOf(records: readonly JobRecord[], writeOf: WriteOf): readonly JobWrite[] {
  return records.flatMap((record) => {
    try {
      return writeOf(record) ?? [];
    } catch (error) {
      // A newer release wrote it.
      if (isStateError(error)) return [];
      throw error;
    }
  });
}
