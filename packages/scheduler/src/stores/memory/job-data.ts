import { type JobKey, type JobRecord, keyText } from "../../model/records.ts";
import { hasFailed } from "../child-summaries.ts";
import type { Edge, EdgeState, JobDataEntry, JobDataStore } from "../job-data.ts";
import { isLargeEntry, statusAfterRemoval } from "../job-data.ts";
import { entryOfDeleted, parentKeyOf, parentMayRun } from "../needed-outcomes.ts";
import type { InternalStore } from "../store.ts";
import type { Tables } from "./tables.ts";

/** The memory store's steps, progress, logs and dependencies. */
export function memoryJobData(tables: Tables, saveJobs: InternalStore["saveJobs"]): JobDataStore {
  const { jobs, data, edges } = tables;
  return {
    read: async (job, kind) =>
      [...(data.get(keyText(job))?.values() ?? [])].filter(
        (entry) =>
          entry.kind === (kind ?? entry.kind) && !/^(outcome|message|dependent)$/.test(entry.kind),
      ),
    progress: async (keys) =>
      new Map(
        keys.map(keyText).flatMap((key) => {
          const entry = data.get(key)?.get("progress ");
          return entry ? [[key, entry.value] as const] : [];
        }),
      ),
    values: async (keys) =>
      keys.flatMap(({ namespace, id }) =>
        [...(data.get(keyText({ namespace, id }))?.values() ?? [])]
          .filter(({ kind }) => kind === "step" || kind === "progress")
          .map((entry) => {
            const value = isLargeEntry(entry) ? null : entry.value;
            return { namespace, id, name: entry.name, at: entry.at, value };
          }),
      ),
    failedChildren: async (keys) =>
      keys.flatMap((parent) =>
        jobs
          .childrenOf(parent)
          .filter(hasFailed)
          .map(({ namespace, id }) => ({ namespace, id, parentId: parent.id })),
      ),
    writeStep: async (job, entry) => writeEntry(tables, job, entry),
    writeReport: async (job, entry) => void writeEntry(tables, job, entry, true),
    tryWriteSteps: async (writes) => writes.map(({ job, entry }) => writeEntry(tables, job, entry)),
    tryWriteReports: async (writes) =>
      writes.map(({ job, entry }) => writeEntry(tables, job, entry, true)),
    saveWithin: async (_, change) => (await saveJobs([change])).length > 0,
    unfinished: async (keys) =>
      keys.filter((key) => /^(pending|running)$/.test(jobs.get(keyText(key))?.status ?? "")),
    async dependencies(keys) {
      const wanted = new Set(keys.map(keyText));
      return edgeStates(tables).filter((edge) => wanted.has(keyText(edge)));
    },
    async dependents(keys, limit) {
      const waiting = [...edges.values()].filter(
        (edge) => edge.finalStatus === undefined && jobs.get(keyText(edge))?.status === "pending",
      );
      const byDependency = Map.groupBy(waiting, (edge) => keyText({ ...edge, id: edge.afterId }));
      return keys.flatMap((key) => byDependency.get(keyText(key))?.slice(0, limit) ?? []);
    },
  };
}

/** Each dependency edge with the status of the Job that it waits for. */
export const edgeStates = ({ jobs, edges }: Tables): readonly EdgeState[] =>
  Array.from(edges.values(), (edge) => {
    const status = edge.finalStatus ?? jobs.get(keyText({ ...edge, id: edge.afterId }))?.status;
    return { ...edge, status: (status ?? "expired") as EdgeState["status"] };
  });

/**
 * Stores an entry for a Job. Returns false, and stores nothing, if the Job changed since its read.
 */
export function writeEntry(
  { jobs, data }: Tables,
  job: JobRecord,
  entry: JobDataEntry,
  mayHaveSucceeded = false,
): boolean {
  const stored = jobs.get(keyText(job));
  const expected = job.version + Number(mayHaveSucceeded && stored?.status === "succeeded");
  if (stored?.version !== expected || stored.createdAt !== job.createdAt) return false;
  const entries = data.get(keyText(job)) ?? new Map();
  data.set(keyText(job), entries.set(`${entry.kind} ${entry.name}`, entry));
  return true;
}

export const edgeKey = (edge: Edge): string => `${keyText(edge)}\n${edge.afterId}`;

/** Deletes what belongs to a removed Job, and tells its parent and dependents how it ended. */
export function removeJobData(tables: Tables, job: JobRecord): void {
  const { jobs, data, edges } = tables;
  const find = (key: JobKey): JobRecord | undefined => jobs.get(keyText(key));
  const entry = parentMayRun(job, find) ? entryOfDeleted(job) : undefined;
  if (entry) writeEntry(tables, find(parentKeyOf(job) as JobKey) as JobRecord, entry);
  data.delete(keyText(job));
  for (const [key, edge] of edges) {
    if (edge.namespace !== job.namespace) continue;
    if (edge.id === job.id) edges.delete(key);
    else if (edge.afterId === job.id) edge.finalStatus ??= statusAfterRemoval(job);
  }
}
