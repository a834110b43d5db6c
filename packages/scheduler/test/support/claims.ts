// Takes Jobs in one exchange, as another worker would. The test plays that worker, or lets it die.

import { rewriteJobs } from "../../src/manage/rewrite.ts";
import type { JobRecord } from "../../src/model/records.ts";
import { promotion } from "../../src/model/writes.ts";
import type { ReservedJob } from "../../src/stores/exchange.ts";
import { type InternalStore, internalOf, type Store } from "../../src/stores/store.ts";

export interface Claim {
  /** Handlers that are queues of their own. */
  readonly works: readonly string[];
  readonly worker: string;
  readonly limit: number;
  readonly leaseMs: number;
}

export async function claimJobs(store: Store, claim: Claim): Promise<readonly JobRecord[]> {
  return (await take(store, claim, false)).map(({ record }) => record);
}

export const reserveJobs = (store: Store, claim: Claim): Promise<readonly ReservedJob[]> =>
  take(store, claim, true);

async function take(store: Store, claim: Claim, mayReserve: boolean) {
  const { works, worker, limit, leaseMs } = claim;
  const { jobs, failure } = await internalOf(store).exchange({
    worker,
    leaseMs,
    writes: [],
    queues: works.map((name) => ({ name, running: 0, mayReserve })),
    slots: mayReserve ? 0 : limit,
    ahead: mayReserve ? limit : 0,
  });
  if (failure) throw failure.error;
  return jobs;
}

/** Makes a waiting Job due before its wait is over, which `promote` does not do. */
export async function wakeEarly(store: InternalStore, id: string): Promise<void> {
  const jobs = await store.loadJobs([{ namespace: "default", id }]);
  await rewriteJobs(store, jobs, (job) => promotion(job, store.now()));
}
