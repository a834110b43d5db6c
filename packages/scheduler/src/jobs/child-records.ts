import { quote } from "@mesh/input";
import type { EnqueuedJob } from "../model/enqueued-job.ts";
import { rangeError, typeError } from "../model/errors.ts";
import { factsOf, flowOf } from "../model/job-state.ts";
import type { JobRecord } from "../model/records.ts";
import type { Runtime } from "../runtime/context.ts";
import type { Store } from "../stores/store.ts";
import { checkNoOwner, possibleOwner, recordOfJob, recordsOfJobs } from "./enqueue.ts";
import { keyHolders } from "./insert.ts";
import { checkOrder } from "./ordered-children.ts";

const MAX_CHILDREN = 10_000;
/** The most generations below a Job without a parent. */
const MAX_DEPTH = 32;

const UNSUPPORTED = {
  after: "call children again after the Jobs that it needs",
  debounce: "a later request would replace it, so use enqueue",
} as const;

/** The id of a child that was given none. */
export const childIdOf = (call: string, index: number): string =>
  `${call.slice(call.indexOf(":") + 1)}.${index}`;

/** The records of the children of one call. Throws for the first that is invalid, by its index. */
export async function childRecords(
  runtime: Runtime,
  parent: JobRecord,
  { call, trace }: { readonly call: string; readonly trace: string | undefined },
  given: readonly EnqueuedJob[],
): Promise<readonly JobRecord[]> {
  const { definitions, store } = runtime;
  const depth = (factsOf(parent).parent?.depth ?? 0) + 1;
  checkSize(given, depth);
  const jobs = given.map((job, index) => definitions?.withName(job, `jobs[${index}].`) ?? job);
  await definitions?.refresh([...new Set(jobs.map((job) => job?.work))]);
  const recordOf = (job: EnqueuedJob, index: number): JobRecord => {
    for (const field of ["after", "debounce"] as const) {
      if (job?.[field] === undefined) continue;
      throw typeError("invalidArgument", `a child cannot have ${field}: ${UNSUPPORTED[field]}`);
    }
    const id = childIdOf(call, index);
    const child = { id, trace, parent: { id: parent.id, call, index, depth } };
    return recordOfJob(runtime, job, parent.namespace, job?.id && id, child);
  };
  const records = recordsOfJobs(jobs, recordOf, "children");
  for (const [index, record] of records.entries()) {
    const checking = definitions?.checkInput(jobs[index] as EnqueuedJob, index);
    if (checking) await checking;
    if (possibleOwner(record.id)) await checkNoOwner(store, record, undefined);
  }
  await checkOrder(store, parent, records);
  return records;
}

function checkSize(jobs: readonly EnqueuedJob[], depth: number): void {
  if (!Array.isArray(jobs)) {
    throw typeError("invalidArgument", `it takes an array of Jobs, found ${quote(jobs)}`);
  }
  if (jobs.length > MAX_CHILDREN) {
    const limit = `it takes at most ${MAX_CHILDREN} Jobs, found ${jobs.length}`;
    throw rangeError("limitExceeded", `${limit}: make several calls, or give children children`);
  }
  if (jobs.length > 0 && depth > MAX_DEPTH) {
    const limit = `a tree of Jobs has a depth of at most ${MAX_DEPTH} levels`;
    throw rangeError("limitExceeded", `${limit}: use enqueue for a Job that need not be awaited`);
  }
}

/** The error for a child whose id or unique key another Job has. */
export function takenError(child: JobRecord): Error {
  const { unique, uid, parent } = factsOf(child);
  const what = [uid && `id ${quote(child.id)}`, unique && `unique key ${quote(unique)}`];
  const cause = `its ${what.filter(Boolean).join(" or ")} is in use`;
  const fix = "a child must be a new Job, so it cannot share that with its parent or any other";
  return rangeError("conflict", `jobs[${parent?.index}]: ${cause}: ${fix}`);
}

/** Throws if another Job has taken the unique key of a finished child that must run again. */
export async function checkKeysFree(store: Store, children: readonly JobRecord[]): Promise<void> {
  const holders = (await keyHolders(store, children)).filter(
    (holder) => !children.some(({ id }) => id === holder.id),
  );
  const [holder] = holders;
  if (holder === undefined) return;
  const { uniqueKey } = flowOf(holder);
  const child = children.find(
    (one) => one.work === holder.work && flowOf(one).uniqueKey === uniqueKey,
  );
  const { unique, parent } = factsOf(child as JobRecord);
  const cause = `its unique key ${quote(unique)} is in use by the Job ${holder.id}`;
  throw rangeError("conflict", `jobs[${parent?.index}]: ${cause}: retry when that has finished`);
}
