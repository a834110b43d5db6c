import type { Instant } from "@mesh/input";
import { leaseExpiredAt } from "../model/phase.ts";
import type { LeasedJob } from "../stores/flow.ts";
import type { InternalStore } from "../stores/store.ts";

/** The Jobs of one handler that had started on one worker, whose lease expired at `since`. */
export interface Loss {
  readonly work: string;
  readonly leases: readonly LeasedJob[];
  readonly since: Instant;
}

/** A worker renews all its leases together, so one Job of each worker and handler is read. */
export async function findLost(
  store: InternalStore,
  leases: readonly LeasedJob[],
): Promise<readonly Loss[]> {
  const started = leases.filter(({ worker }) => worker !== "");
  const lost: Loss[] = [];
  for (const own of Map.groupBy(started, ({ work, worker }) => `${worker} ${work}`).values()) {
    const [job] = await store.loadJobs([own[0] as LeasedJob]);
    const since = job && leaseExpiredAt(job, store.now());
    if (job && since !== undefined) lost.push({ work: job.work, leases: own, since });
  }
  return lost;
}
