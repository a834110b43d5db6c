import type { Instant } from "@mesh/input";
import { groupBy } from "../../model/collections.ts";
import { flowOf } from "../../model/job-state.ts";
import { queuedStateOf } from "../../model/phase.ts";
import type { JobRecord } from "../../model/records.ts";
import type { FlowStore } from "../flow.ts";
import { type MonitorStore, type QueuedCount, type Rollup, rollupKey } from "../monitor.ts";
import type { Tables } from "./tables.ts";

export function memoryMonitor(
  jobs: Tables["jobs"],
  flow: FlowStore,
  now: () => Instant,
): MonitorStore {
  const rollups = new Map<string, Rollup>();
  const queued = (): JobRecord[] => [...jobs.values()].filter(({ status }) => status === "pending");
  const stateOf = async (job: JobRecord): Promise<QueuedCount["state"]> => {
    const state = queuedStateOf(job, now());
    if (state !== "due" || flowOf(job).debounceKey === undefined) return state;
    return (await flow.transact((tx) => tx.predecessors(job))).sameKey ? "debounced" : "due";
  };
  const count = async (records: readonly JobRecord[]): Promise<readonly QueuedCount[]> => {
    const counts = new Map<string, QueuedCount>();
    for (const job of records) {
      const row = { work: job.work, groupKey: flowOf(job).groupKey, state: await stateOf(job) };
      const key = JSON.stringify(row);
      counts.set(key, { ...row, count: (counts.get(key)?.count ?? 0) + 1 });
    }
    return [...counts.values()];
  };
  return {
    countQueued(works, limit) {
      const byHandler = groupBy(queued(), ({ work }) => work);
      return count(works.flatMap((work) => byHandler.get(work)?.slice(0, limit) ?? []));
    },
    sampleQueued: () => count(queued()),
    rollups: async ({ stepMs, since }, work) =>
      [...rollups.values()].filter(
        (row) => row.stepMs === stepMs && row.at >= since && row.work === (work ?? row.work),
      ),
    async addRollups(added, merge, kept) {
      for (const row of added) {
        const before = rollups.get(rollupKey(row))?.tally;
        rollups.set(rollupKey(row), before ? { ...row, tally: merge(before, row.tally) } : row);
      }
      for (const [key, row] of rollups) {
        if (kept.some(({ stepMs, since }) => row.stepMs === stepMs && row.at < since))
          rollups.delete(key);
      }
    },
  };
}
