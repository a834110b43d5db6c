import { rangeError } from "../errors/errors.ts";
import { factsOf, flowOf } from "../model/job-state.ts";
import type { JobRecord } from "../model/records.ts";
import { NO_CALL } from "../model/waits.ts";
import type { WorkerRuntime } from "../runtime/context.ts";
import { queueDirectory } from "../stores/queue-directory.ts";

// Detects deadlocks between parents and children in ordered groups. A waiting Job stays first in
// its group, so a child in the same group could never start. A *place* is one ordered group of one
// queue, where the Jobs without a group count as one group.

/** The most Jobs whose children the search for a deadlock reads. */
const MAX_VISITS = 200;

/**
 * Throws for a child in the same ordered group as its parent or an ancestor: it could never start.
 */
export async function checkOrder(
  runtime: WorkerRuntime,
  parent: JobRecord,
  children: readonly JobRecord[],
): Promise<void> {
  const { placeOf, held } = await readPlaces(runtime, parent, children);
  for (const [index, child] of held.size > 0 ? children.entries() : []) {
    const ancestor = held.get(placeOf(child));
    if (ancestor) throw refusal(index, `its waiting parent or ancestor ${ancestor.id}`);
  }
}

/**
 * Throws for a child that would deadlock: it is queued behind a Job that waits for something in the
 * ordered group of this parent or an ancestor. Call this after storing the children, so that of two
 * concurrent parents at least one sees the other's.
 */
export async function checkNoCycle(
  runtime: WorkerRuntime,
  parent: JobRecord,
  children: readonly JobRecord[],
): Promise<void> {
  const { placeOf, held, firstJobs } = await readPlaces(runtime, parent, children);
  const seen = new Set<string | undefined>([undefined]);
  let visits = 0;
  /** Whether `job` waits, through its descendants, for an ordered group that `held` blocks. */
  const dependsOnHeld = async (job: JobRecord): Promise<boolean> => {
    if (++visits > MAX_VISITS) return false;
    for (const child of await runtime.store.waits.unfinished(job, NO_CALL, MAX_VISITS)) {
      if (held.has(placeOf(child)) || (await blockerOf(child))) return true;
      if (await dependsOnHeld(child)) return true;
    }
    return false;
  };
  const blockerOf = async (job: JobRecord): Promise<JobRecord | undefined> => {
    if (seen.has(placeOf(job)) || visits > MAX_VISITS) return undefined;
    seen.add(placeOf(job));
    for (const first of await firstJobs(job)) if (await dependsOnHeld(first)) return first;
    return undefined;
  };
  for (const [index, child] of held.size > 0 ? children.entries() : []) {
    const blocker = await blockerOf(child);
    if (blocker) throw refusal(index, `${blocker.id}, which waits for a Job behind ${parent.id},`);
  }
}

function refusal(index: number, blocker: string): Error {
  const cause = `it would be behind ${blocker} in an ordered group`;
  return rangeError("conflict", `jobs[${index}]: ${cause}: give it another group or queue`);
}

async function readPlaces(
  runtime: WorkerRuntime,
  parent: JobRecord,
  children: readonly JobRecord[],
) {
  const { store, definitions } = runtime;
  const { flow, manage } = store;
  const mayBeOrdered = children.some(
    (child) => child.flow?.groupKey || definitions?.limitsOf(child.work).ordered,
  );
  const { find } = queueDirectory(mayBeOrdered ? await flow.handlers() : []);
  const placeOf = (job: JobRecord): string | undefined => {
    const [{ name, limits = "{}" }, { groupKey }] = [find(job.work), flowOf(job)];
    return JSON.parse(limits).ordered ? `${name}\n${groupKey}` : undefined;
  };
  /** The parent and its ancestors, by the ordered group that each of them blocks. */
  const held = new Map<string | undefined, JobRecord>();
  let ancestor: JobRecord | undefined = mayBeOrdered ? parent : undefined;
  for (let left = factsOf(parent).parent?.depth ?? 0; ancestor && left >= 0; left -= 1) {
    if (placeOf(ancestor) !== undefined) held.set(placeOf(ancestor), ancestor);
    const id: string | undefined = factsOf(ancestor).parent?.id;
    [ancestor] =
      id === undefined ? [] : await store.loadJobs([{ namespace: parent.namespace, id }]);
  }
  /** The oldest running and pending Jobs in the same queue and group as `job`. */
  const firstJobs = async (job: JobRecord): Promise<readonly JobRecord[]> => {
    const { groupKey } = flowOf(job);
    const scans = (["running", "pending"] as const).flatMap((status) =>
      find(job.work).handlers.map((work) =>
        manage.scan({ work, groupKey, status, order: "asc", limit: 3 }),
      ),
    );
    return (await Promise.all(scans)).flatMap(({ records }) => records);
  };
  return { placeOf, held, firstJobs };
}
