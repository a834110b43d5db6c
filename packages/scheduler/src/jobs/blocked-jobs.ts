import { currentTask } from "@mesh/jobs";
import { decideDependencies } from "@mesh/jobs/internal";
import { factsOf, readJob } from "../model/job-state.ts";
import { isBlocked } from "../model/phase.ts";
import { type JobRecord, type JobWrite, keyText } from "../model/records.ts";
import type { Runtime } from "../runtime/context.ts";
import type { Edge, EdgeState, SpentEdge } from "../stores/job-data.ts";
import type { InternalStore } from "../stores/store.ts";
import { unblock } from "./blocked-runs.ts";
import { endOf, type PendingEvent, sendEvents } from "./transitions.ts";

// Applies `decideDependencies` to Jobs with `after`.

type Decision = ReturnType<typeof decideDependencies>;

/** The name of the stored entry that lists a Job's unmet dependencies when one of them fails it. */
const UNMET = "dependencies";

/**
 * Decides from its dependencies whether a blocked Job waits, starts, fails or is cancelled. A
 * dependency whose edge was deleted counts as met.
 */
export async function decideForJob(store: InternalStore, job: JobRecord): Promise<Decision> {
  return decide(job, await store.jobData.dependencies([job]));
}

const decide = (job: JobRecord, edges: readonly EdgeState[]): Decision =>
  decideDependencies(
    edges.map(({ afterId: id, status }) => ({ id, status })),
    factsOf(job).onDependencyFailure,
  );

/**
 * Unblocks, fails or cancels each blocked Job that need not wait any longer for its dependencies.
 * Dependency edges are deleted last, so it is safe to repeat after a crash. Returns the keys of the
 * Jobs whose write had a version conflict.
 */
export async function decideBlocked(
  runtime: Runtime,
  jobs: readonly JobRecord[],
  settled: readonly Edge[] = [],
): Promise<ReadonlySet<string>> {
  const { store } = runtime;
  const { jobData } = store;
  const blocked = jobs.filter((job) => isBlocked(job) && factsOf(job).after);
  const edges = Map.groupBy(blocked.length > 0 ? await jobData.dependencies(blocked) : [], keyText);
  const at = store.now();
  const unblocks: JobWrite[] = [];
  const endings: PendingEvent[] = [];
  const spent: SpentEdge[] = settled.filter((edge) => !edges.has(keyText(edge)));
  for (const record of blocked) {
    const own = edges.get(keyText(record)) ?? [];
    const decision = decide(record, own);
    if (decision.action === "wait") {
      const { createdAt, version } = record;
      spent.push(...own.filter(isFinal).map((edge) => ({ ...edge, createdAt, version })));
    } else if (decision.action === "start") {
      unblocks.push(unblock(record, at));
      spent.push(...own);
    } else if (decision.action === "cancel") {
      const event = { type: "cancelRequested", at, message: decision.message } as const;
      endings.push({ record, state: readJob(record), event });
    } else {
      const unmet = own.filter(({ status }) => status !== "succeeded");
      const value = JSON.stringify(unmet.map(({ afterId }) => afterId));
      await jobData.writeStep(record, { kind: "outcome", name: UNMET, value, at });
      const { message } = decision;
      endings.push(endOf({ record }, { status: "failed", isPermanent: true, message }, at));
    }
  }
  const sent = await sendEvents(runtime, endings, { skipsConflicts: true });
  const conflicts = new Set(unblocks.map(({ before }) => keyText(before)));
  if (conflicts.size > 0)
    for (const key of await store.saveJobs(unblocks)) conflicts.delete(keyText(key));
  for (const [i, { record }] of endings.entries()) if (!sent[i]) conflicts.add(keyText(record));
  if (spent.length > 0) await jobData.forget(spent.filter((edge) => !conflicts.has(keyText(edge))));
  return conflicts;
}

/** Whether the dependency's status can never change. `failed` can, because of a manual retry. */
const isFinal = ({ status }: EdgeState): boolean =>
  status === "succeeded" || status === "cancelled" || status === "expired";

/**
 * The dependency edges to restore when a failed Job is retried. Empty unless the Job failed because
 * of a dependency.
 */
export async function unmetDependencies(
  store: InternalStore,
  record: JobRecord,
): Promise<readonly Edge[]> {
  if (factsOf(record).onDependencyFailure !== "Fail") return [];
  const state = readJob(record);
  if (state.job.reason !== "failurePolicy" || currentTask(state).nodeId !== undefined) return [];
  const ids: string[] = JSON.parse((await store.waits.outcome(record, UNMET)) ?? "[]");
  return ids.map((afterId) => ({ namespace: record.namespace, id: record.id, afterId }));
}
