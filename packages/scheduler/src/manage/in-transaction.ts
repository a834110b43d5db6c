import { StoreError, unknownJob } from "../errors/errors.ts";
import { loadUnreserved } from "../jobs/transitions.ts";
import type { JobKey, JobRecord, JobWrite } from "../model/records.ts";
import type { InternalStore } from "../stores/store.ts";

/** A round repeats only if the Job changed between the read and the write. */
const MAX_ROUNDS = 20;

export interface Target {
  readonly key: JobKey;
  readonly transaction: unknown;
}

/**
 * Changes one Job in a caller's transaction, unless `check` rejects. Returns false if `writeOf` has
 * no write for it.
 */
export async function writeWithin(
  store: InternalStore,
  { key, transaction }: Target,
  writeOf: (record: JobRecord) => Promise<JobWrite | undefined> | JobWrite | undefined,
  check?: (record: JobRecord) => Promise<void>,
): Promise<boolean> {
  for (let round = 0; round < MAX_ROUNDS; round += 1) {
    // Where a transaction locks the whole database, no reservation can end while it is open.
    const [record] = await (store.transactions.mode === "synchronous"
      ? store.loadJobs([key], transaction)
      : loadUnreserved(store, [key], transaction));
    if (record === undefined) throw unknownJob(key);
    if (check !== undefined) await check(record);
    const write = await writeOf(record);
    if (write === undefined) return false;
    if (await store.jobData.saveWithin(transaction, write)) return true;
  }
  throw new StoreError("failed", `the Job ${key.id} keeps changing`, "repeat the call");
}
