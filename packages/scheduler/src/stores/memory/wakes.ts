import { isBlocked } from "../../model/phase.ts";
import { byKeyText, type JobKey, keyText } from "../../model/records.ts";
import { isFinalEdge } from "../job-data.ts";
import type { InternalStore } from "../store.ts";
import { messageNameOf } from "../waits.ts";
import type { PendingWork, WakeStore } from "../wakes.ts";
import { edgeKey, edgeStates } from "./job-data.ts";
import type { Tables } from "./tables.ts";
import { unreadEntries } from "./waits.ts";

/** Notices and dependency edges in memory. */
export function memoryWakes(
  tables: Tables,
  { now, saveJobs, onNews }: Pick<InternalStore, "now" | "saveJobs" | "onNews">,
): WakeStore {
  const { jobs, edges, notices, watched } = tables;
  const found = ({ namespace, id }: JobKey) => ({
    namespace,
    id,
    record: jobs.get(keyText({ namespace, id })),
  });
  const pending = (): PendingWork => ({
    hasNotices: notices.size > 0,
    hasEdges: edgeStates(tables).some(isFinalEdge),
  });
  return {
    pending: async () => pending(),
    checks: async (limit) =>
      Array.from(Map.groupBy(notices.values().take(limit), keyText), ([key, own]) => {
        const job = found(own[0] as JobKey);
        return {
          ...job,
          notices: own,
          unreadNames: unreadEntries(tables, job).map(messageNameOf),
          mayHaveUnfinishedChildren: true,
          isWatched: watched.has(key),
        };
      }),
    async settle(limit) {
      const states = edgeStates(tables);
      const byJob = Map.groupBy(states, keyText);
      const dependents = Array.from(
        byKeyText(states.filter(isFinalEdge).slice(0, limit)),
        ([key, job]) => ({ ...found(job), edges: byJob.get(key) ?? [] }),
      );
      return { dependents, hasChanged: false };
    },
    async commit({ writes = [], notices: spent = [], edges: settled = [] }) {
      const written = writes.length > 0 ? await saveJobs(writes) : [];
      const woken = byKeyText(writes.map(({ before }) => before));
      const stillWaits = (key: JobKey): boolean => {
        const job = woken.has(keyText(key)) ? found(key).record : undefined;
        return job !== undefined && (isBlocked(job) || (job.dueAt ?? -Infinity) > now());
      };
      const dismissed = spent.filter((notice) => !stillWaits(notice) && notices.delete(notice));
      for (const edge of settled) {
        const job = jobs.get(keyText(edge));
        const isSpent = job?.createdAt === edge.createdAt && job?.version === edge.version;
        if (job === undefined || !isBlocked(job) || isSpent) edges.delete(edgeKey(edge));
      }
      return { count: written.length, dismissed, left: pending() };
    },
    onWork: (listener) =>
      onNews((topic) => {
        const work = { hasNotices: notices.size > 0, hasEdges: edges.size > 0 };
        if (topic === "jobs" && (work.hasNotices || work.hasEdges)) listener(work);
      }),
  };
}
