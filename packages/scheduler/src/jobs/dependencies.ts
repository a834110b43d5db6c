import { rangeError } from "../errors/errors.ts";
import { factsOf } from "../model/job-state.ts";
import type { JobKey, JobRecord } from "../model/records.ts";
import { byKeyText, keyText } from "../model/records.ts";
import type { FlowTransaction } from "../stores/flow.ts";
import type { NewEdge } from "../stores/job-data.ts";

// A Job with `after` is stored as blocked, with one edge row for each unfinished dependency. A
// Job's completion does not touch these rows: resolver.ts finds the edges whose dependency ended.

/** Loads the Jobs that the new Jobs depend on, except those in `newJobs` itself. */
export async function loadDependencies(
  tx: FlowTransaction,
  newJobs: readonly JobRecord[],
): Promise<readonly JobRecord[]> {
  const own = new Set(newJobs.map(keyText));
  const others = byKeyText(newJobs.flatMap(dependencyKeys).filter((key) => !own.has(keyText(key))));
  return others.size === 0 ? [] : tx.load([...others.values()]);
}

/**
 * Maps each new Job with an unknown dependency to the id of the first one. A dependency is known if
 * it is `existing` or earlier in the list, a rule that also excludes cycles.
 */
export function findUnknownDependencies(
  newJobs: readonly JobRecord[],
  existing: readonly JobKey[],
): ReadonlyMap<JobRecord, string> {
  const unknown = new Map<JobRecord, string>();
  const known = new Set(existing.map(keyText));
  for (const newJob of newJobs) {
    const missing = dependencyKeys(newJob).find((key) => !known.has(keyText(key)));
    if (missing !== undefined) unknown.set(newJob, missing.id);
    known.add(keyText(newJob));
  }
  return unknown;
}

export function unknownDependency(
  newJobs: readonly JobRecord[],
  newJob: JobRecord,
  id: string,
): Error {
  const field = newJobs.length > 1 ? `jobs[${newJobs.indexOf(newJob)}].after` : "after";
  const fix = "enqueue it first, or leave it out if it is no longer retained";
  return rangeError("notFound", `${field}: there is no Job ${id} in ${newJob.namespace}: ${fix}`);
}

/**
 * The dependency edges to store for the new Jobs. If a new Job resolved to an existing Job by its
 * unique key, later Jobs that depend on it depend on that Job instead.
 */
export function edgesOf(
  newJobs: readonly JobRecord[],
  results: readonly { readonly record: JobRecord; readonly isNew: boolean }[],
  dependencies: readonly JobRecord[],
): readonly NewEdge[] {
  const loaded = [...dependencies, ...results.map(({ record }) => record)];
  const succeeded = new Set(loaded.filter(({ status }) => status === "succeeded").map(keyText));
  const resolved = new Map<string, string>();
  return results.flatMap(({ record, isNew }, i) => {
    const ids = isNew
      ? dependencyKeys(record).map((key) => resolved.get(keyText(key)) ?? key.id)
      : [];
    resolved.set(keyText(newJobs[i] as JobRecord), record.id);
    return Array.from(new Set(ids), (afterId) => ({
      namespace: record.namespace,
      id: record.id,
      afterId,
      hasSucceeded: succeeded.has(keyText({ namespace: record.namespace, id: afterId })),
    }));
  });
}

export const dependencyKeys = (job: JobRecord): readonly JobKey[] =>
  (factsOf(job).after ?? []).map((id) => ({ namespace: job.namespace, id }));
