import type { Dependents, JobRow } from "@mesh/views";
import { factsOf } from "../model/job-state.ts";
import { isBlocked } from "../model/phase.ts";
import { type JobKey, type JobRecord, keyText } from "../model/records.ts";
import type { Edge } from "../stores/job-data.ts";
import type { InternalStore } from "../stores/store.ts";

// A Job whose dependency has failed waits until that is retried, so both must point at each other.

/** Counting stops at this many dependents of one Job, and after about this many of all. */
const MAX_OF_ONE = 100;
const MAX_IN_ALL = 5_000;
const BATCH = 100;
const LISTED = 20;

/** Returns the Jobs that wait for any of the given ones, if there are some. */
export type DependentsOf = (jobs: readonly JobKey[]) => Dependents | undefined;

/** Reads the waiting dependents of these Jobs, those of the first Jobs first. */
export async function readDependents(
  store: InternalStore,
  jobs: readonly JobKey[],
): Promise<DependentsOf> {
  const awaited = jobs.length > BATCH ? await withDependents(store, jobs) : jobs;
  const found = new Map<string, readonly string[]>(jobs.map((job) => [keyText(job), []]));
  for (const job of awaited) found.delete(keyText(job));
  let total = 0;
  for (let i = 0; i < awaited.length && total < MAX_IN_ALL; i += BATCH) {
    const batch = awaited.slice(i, i + BATCH);
    const edges = await store.jobData.dependents(batch, MAX_OF_ONE + 1);
    const byJob = Map.groupBy(edges, awaitedKey);
    for (const key of batch.map(keyText)) found.set(key, byJob.get(key)?.map(({ id }) => id) ?? []);
    total += edges.length;
  }
  return (some) => {
    const lists = some.map((job) => found.get(keyText(job)));
    const ids = new Set(lists.flatMap((list) => list?.slice(0, MAX_OF_ONE) ?? []));
    if (ids.size === 0) return undefined;
    return {
      count: ids.size,
      countIsExact: lists.every((list) => list !== undefined && list.length <= MAX_OF_ONE),
      ids: [...ids].sort().slice(0, LISTED),
    };
  };
}

/** Few Jobs have a dependent, and one statement finds them. */
async function withDependents(
  store: InternalStore,
  jobs: readonly JobKey[],
): Promise<readonly JobKey[]> {
  const edges = await store.jobData.dependents(jobs, 1);
  const keys = new Set(edges.map(awaitedKey));
  return jobs.filter((job) => keys.has(keyText(job)));
}

const awaitedKey = ({ namespace, afterId }: Edge): string => keyText({ namespace, id: afterId });

type Relations = Pick<JobRow, "failedDependency" | "dependents">;

/** For each of these Jobs, the failed Job that it waits for, and the Jobs that wait for it. */
export async function readRelations(
  store: InternalStore,
  jobs: readonly JobRecord[],
): Promise<(job: JobKey) => Relations> {
  const blocked = jobs.filter((job) => isBlocked(job) && factsOf(job).after !== undefined);
  const edges = blocked.length === 0 ? [] : await store.jobData.dependencies(blocked);
  const failed = Map.groupBy(
    edges.filter(({ status }) => status === "failed"),
    keyText,
  );
  const awaitable = jobs.filter(({ status }) => status !== "succeeded" && status !== "cancelled");
  const dependentsOf = await readDependents(store, awaitable);
  return (job) => ({
    failedDependency: failed.get(keyText(job))?.[0]?.afterId,
    dependents: dependentsOf([job]),
  });
}
