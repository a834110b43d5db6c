import { isStateError } from "@mesh/jobs";
import { readJob } from "../jobs/record.ts";
import { type Sending, sendEvents } from "../jobs/transitions.ts";
import type { Runtime } from "../runtime/context.ts";
import type { JobPosition, JobScan } from "../stores/manage.ts";
import type { JobRecord } from "../stores/records.ts";
import type { Store } from "../stores/store.ts";
import { type JobsFilter, selectionOf } from "./filter.ts";
import { requireManage } from "./list.ts";
import { planRetries, reloadJobs, retryJobs } from "./retry.ts";

/** The argument of `retryMany` and `cancelMany`. */
export interface BulkFilter extends JobsFilter {
  /** Counts the Jobs that the call would change, and changes none. */
  readonly dryRun?: boolean | undefined;
}

const BATCH = 500;
/** How often a Job that keeps changing is tried. */
const MAX_ROUNDS = 10;

/** Retries the oldest first, so that Jobs run again in their original order. */
export async function retryMatching(runtime: Runtime, filter: BulkFilter): Promise<number> {
  const plannedKeys = new Map<string, string>();
  let count = 0;
  for await (const records of batches(runtime.store, { ...filter, status: "failed" }, "asc")) {
    count += filter.dryRun
      ? (await planRetries(runtime, records, plannedKeys)).retries.length
      : (await retryJobs(runtime, records)).count;
  }
  return count;
}

/** Cancels waiting Jobs first and from the back, so that no cancellation lets another one start. */
export async function cancelMatching(runtime: Runtime, filter: BulkFilter): Promise<number> {
  const passes = filter.status ? [filter.status] : (["pending", "running"] as const);
  // An attempt that fails between the two passes makes its Job pending again.
  const lastPass = filter.status || filter.dryRun ? [] : (["pending"] as const);
  let count = 0;
  for (const status of [...passes, ...lastPass]) {
    for await (const records of batches(runtime.store, { ...filter, status }, "desc")) {
      count += filter.dryRun ? records.length : await cancelBatch(runtime, records, filter.status);
    }
  }
  return count;
}

/** Visits each Job at most once and none newer than the newest at the start, so it always ends. */
async function* batches(
  store: Store,
  filter: JobsFilter,
  order: JobScan["order"],
): AsyncGenerator<readonly JobRecord[]> {
  const manage = requireManage(store);
  const { scan, matches } = selectionOf(filter, store.now());
  const newest = await manage.scan({ ...scan, hint: undefined, order: "desc", limit: 1 });
  const createdUntil = newest.records[0]?.createdAt;
  if (createdUntil === undefined) return;
  let after: JobPosition | undefined;
  do {
    const page = await manage.scan({ ...scan, createdUntil, order, after, limit: BATCH });
    yield page.records.filter(matches);
    after = page.next;
  } while (after !== undefined);
}

/** A reserved Job may have started, so it is cancelled only once that is known. */
async function cancelBatch(
  runtime: Runtime,
  records: readonly JobRecord[],
  status: JobsFilter["status"],
): Promise<number> {
  const { store } = runtime;
  const now = store.now();
  const statuses = status === undefined ? ["pending", "running"] : [status];
  let count = 0;
  let left = records;
  let ready = records.filter(({ reservedUntil = now }) => reservedUntil <= now);
  for (let round = 0; round < MAX_ROUNDS; round += 1) {
    const cancelled = await cancelUnchanged(runtime, ready);
    count += cancelled.size;
    if (cancelled.size === left.length) break;
    const reloaded = await reloadJobs(
      store,
      left.filter((record) => !cancelled.has(record)),
    );
    ready = reloaded.filter((job) => statuses.includes(job.status));
    left = ready;
  }
  return count;
}

/** Returns the cancelled Jobs. One that changed since it was read may no longer match. */
async function cancelUnchanged(
  runtime: Runtime,
  records: readonly JobRecord[],
): Promise<ReadonlySet<JobRecord>> {
  const event = { type: "cancelRequested", at: runtime.store.now() } as const;
  const sendings = records.flatMap((record): Sending[] => {
    try {
      return [{ record, state: readJob(record), event }];
    } catch (error) {
      // A newer release wrote it.
      if (isStateError(error)) return [];
      throw error;
    }
  });
  const sent = await sendEvents(runtime, sendings, { skipsConflicts: true });
  return new Set(
    sendings.filter((_, i) => sent[i]?.wasIgnored === false).map(({ record }) => record),
  );
}
