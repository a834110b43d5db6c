import { currentTask } from "@mesh/jobs";
import { decideDependencies } from "@mesh/jobs/internal";
import { factsOf, readJob } from "../model/job-state.ts";
import { isBlocked } from "../model/phase.ts";
import { type JobRecord, type JobWrite, keyText } from "../model/records.ts";
import type { WorkerRuntime } from "../runtime/context.ts";
import { type Edge, type EdgeState, isFinalEdge } from "../stores/job-data.ts";
import type { WriteStore } from "../stores/store.ts";
import type { Dependent, PendingWork, SpentEdge } from "../stores/wakes.ts";
import { unblock } from "./blocked-runs.ts";
import { endOf, type PendingEvent, sendEvents } from "./transitions.ts";

// Applies `decideDependencies` to Jobs with `after`.

const PAGE = 500;

type Decision = ReturnType<typeof decideDependencies>;

/** The name of the stored entry that lists a Job's unmet dependencies when one of them fails it. */
const UNMET = "dependencies";

/**
 * Decides from its dependencies whether a blocked Job waits, starts, fails or is cancelled. A
 * dependency whose edge was deleted counts as met.
 */
export async function decideForJob(store: WriteStore, job: JobRecord): Promise<Decision> {
  return decide(job, await store.jobData.dependencies([job]));
}

const decide = (job: JobRecord, edges: readonly EdgeState[]): Decision =>
  decideDependencies(
    edges.map(({ afterId: id, status }) => ({ id, status })),
    factsOf(job).onDependencyFailure,
  );

/** Decides a page of the Jobs whose dependencies have ended. */
export async function followEdges(
  runtime: WorkerRuntime,
): Promise<{ readonly hasChanged: boolean; readonly left: PendingWork }> {
  const { wakes } = runtime.store;
  const { dependents, hasChanged } = await wakes.settle(PAGE);
  const { left } = await wakes.commit(await decideBlocked(runtime, dependents));
  return { hasChanged: hasChanged || dependents.length > 0, left };
}

/**
 * Fails or cancels each blocked Job that its dependencies have ended, and returns the change that
 * unblocks those which may start. Edges are deleted last, so it is safe to repeat after a crash.
 * `conflicts` has the keys of the Jobs whose end had a version conflict.
 */
export async function decideBlocked(
  runtime: WorkerRuntime,
  dependents: readonly Dependent[],
): Promise<{
  readonly writes: readonly JobWrite[];
  readonly edges: readonly SpentEdge[];
  readonly conflicts: readonly string[];
}> {
  const { store } = runtime;
  const at = store.now();
  const writes: JobWrite[] = [];
  const endings: PendingEvent[] = [];
  const spent: (readonly SpentEdge[])[] = [];
  for (const { record, edges } of dependents) {
    const waits = record !== undefined && isBlocked(record) && factsOf(record).after !== undefined;
    const decision = waits ? decide(record, edges) : undefined;
    if (record === undefined || decision === undefined || decision.action === "wait") {
      const { createdAt, version } = record ?? {};
      spent.push(edges.filter(isFinalEdge).map((edge) => ({ ...edge, createdAt, version })));
    } else if (decision.action === "start") {
      writes.push(unblock(record, at));
      spent.push(edges);
    } else if (decision.action === "cancel") {
      const event = { type: "cancelRequested", at, message: decision.message } as const;
      endings.push({ record, state: readJob(record), event });
    } else {
      const unmet = edges.filter(({ status }) => status !== "succeeded");
      const value = JSON.stringify(unmet.map(({ afterId }) => afterId));
      await store.jobData.writeStep(record, { kind: "outcome", name: UNMET, value, at });
      const { message } = decision;
      endings.push(endOf({ record }, { status: "failed", isPermanent: true, message }, at));
    }
  }
  const sent = await sendEvents(runtime, endings, { skipsConflicts: true });
  const conflicts = endings.filter((_, i) => !sent[i]).map(({ record }) => keyText(record));
  return { writes, edges: spent.flat(), conflicts };
}

/**
 * The dependency edges to restore when a failed Job is retried. Empty unless the Job failed because
 * of a dependency.
 */
export async function unmetDependencies(
  store: WriteStore,
  record: JobRecord,
): Promise<readonly Edge[]> {
  if (factsOf(record).onDependencyFailure !== "Fail") return [];
  const state = readJob(record);
  if (state.job.reason !== "failurePolicy" || currentTask(state).nodeId !== undefined) return [];
  const ids: string[] = JSON.parse((await store.waits.outcome(record, UNMET)) ?? "[]");
  return ids.map((afterId) => ({ namespace: record.namespace, id: record.id, afterId }));
}
