import type { Instant } from "@mesh/input";
import { earliest } from "../../model/collections.ts";
import { flowOf, refusalsOf } from "../../model/job-state.ts";
import { isDue, isQueued, isRetrying, queuedStateOf } from "../../model/phase.ts";
import { type JobRecord, keyText } from "../../model/records.ts";
import { dueSince } from "../../model/waits.ts";
import type { FlowStore } from "../flow.ts";
import type { Edge } from "../job-data.ts";
import {
  type MonitorStore,
  type QueuedCount,
  type Rollup,
  rollupKey,
  SHUFFLE,
} from "../monitor.ts";
import type { Tables } from "./tables.ts";

export function memoryMonitor(
  { jobs, edges }: Tables,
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
  const leadsToFailure = (edge: Edge & { readonly finalStatus?: string }): boolean =>
    edge.finalStatus === undefined &&
    jobs.get(keyText({ ...edge, id: edge.afterId }))?.status === "failed";
  const count = async (records: readonly JobRecord[]): Promise<readonly QueuedCount[]> => {
    const counts = new Map<string, QueuedCount>();
    const stuck = new Set([...edges.values()].filter(leadsToFailure).map(keyText));
    for (const job of records) {
      const row = {
        work: job.work,
        groupKey: flowOf(job).groupKey,
        state: await stateOf(job),
        hasFailedDependency: stuck.has(keyText(job)),
      };
      const key = JSON.stringify(row);
      const { count = 0, dueSince: before } = counts.get(key) ?? {};
      const since = isDue(job, now()) ? dueSince(job, job.dueAt as Instant) : undefined;
      counts.set(key, { ...row, count: count + 1, dueSince: earliest([before, since]) });
    }
    return [...counts.values()];
  };
  return {
    async countQueued(works, limit) {
      const wanted = new Set(works);
      const due: JobRecord[] = [];
      const others: JobRecord[] = [];
      for (const job of queued().filter(({ work }) => wanted.has(work))) {
        ((await stateOf(job)) === "due" ? due : others).push(job);
      }
      const byHandler = Map.groupBy([...due, ...others], ({ work }) => work);
      return count(works.flatMap((work) => byHandler.get(work)?.slice(0, limit) ?? []));
    },
    sampleQueued: () => count(queued()),
    async countRequeued(works) {
      const requeued = queued().filter((job) => isQueued(job) && job.history !== undefined);
      const byHandler = Map.groupBy(requeued, ({ work }) => work);
      return works.map((work) => ({ work, count: byHandler.get(work)?.length ?? 0 }));
    },
    async listRetries(handlers, limit) {
      const byHandler = Map.groupBy(queued().filter(isRetrying), ({ work }) => work);
      return handlers.flatMap(({ work }) =>
        (byHandler.get(work) ?? [])
          .map((job, n) => ({ job, place: (n * SHUFFLE.step) % SHUFFLE.period }))
          .sort((a, b) => a.place - b.place)
          .slice(0, limit)
          .map(({ job }) => job),
      );
    },
    listRefused: async () => queued().filter((job) => isQueued(job) && refusalsOf(job)),
    rollups: async ({ bucketMs, since }, work) =>
      [...rollups.values()].filter(
        (row) => row.bucketMs === bucketMs && row.at >= since && row.work === (work ?? row.work),
      ),
    async addRollups(added, merge, kept) {
      for (const row of added) {
        const before = rollups.get(rollupKey(row))?.tally;
        rollups.set(rollupKey(row), before ? { ...row, tally: merge(before, row.tally) } : row);
      }
      for (const [key, row] of rollups) {
        if (kept.some(({ bucketMs, since }) => row.bucketMs === bucketMs && row.at < since))
          rollups.delete(key);
      }
    },
  };
}
