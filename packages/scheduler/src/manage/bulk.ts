import type { Instant } from "@mesh/input";
import { isStateError } from "@mesh/jobs";
import type { BulkStep } from "@mesh/views";
import {
  type DashboardFilter,
  formatCursor,
  type JobsFilter,
  parseCursor,
  selectionOf,
} from "../inspect/filter.ts";
import { findJobs } from "../inspect/list.ts";
import { type Sending, sendEvents } from "../jobs/transitions.ts";
import { sumOf } from "../model/collections.ts";
import { readJob } from "../model/job-state.ts";
import type { JobRecord } from "../model/records.ts";
import type { Runtime } from "../runtime/context.ts";
import type { JobPosition, JobScan } from "../stores/manage.ts";
import { partsOf } from "../stores/optional.ts";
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
  for await (const records of batches(runtime, { ...filter, status: "failed" }, "asc")) {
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
    for await (const records of batches(runtime, { ...filter, status }, "desc")) {
      count += filter.dryRun ? records.length : await cancelBatch(runtime, records, filter.status);
    }
  }
  return count;
}

/**
 * Retries one batch of failed Jobs, or cancels one of another status. The caller keeps the cursor,
 * so it can show progress and stop, and any replica can serve the next step.
 */
export async function bulkStep(
  runtime: Runtime,
  query: DashboardFilter &
    BulkFilter & { readonly asOf: Instant; readonly cursor?: string | undefined },
): Promise<BulkStep> {
  const { status, dryRun, cursor, search, error, waiting, since, until } = query;
  const order = status === "failed" ? "asc" : "desc";
  const step = (count: number, next: JobPosition | undefined): BulkStep => ({
    count,
    cursor: next && formatCursor(next),
    asOf: new Date(query.asOf).toISOString(),
  });
  const isIndexed =
    (search ?? error ?? waiting ?? (status === "failed" ? (since ?? until) : undefined)) ===
    undefined;
  if (dryRun && isIndexed) {
    const after = cursor === undefined ? undefined : parseCursor(cursor);
    const { scan } = selectionOf(runtime, query);
    const { counts, next } = await partsOf(runtime.store).manage.tally({ ...scan, order, after });
    return step(sumOf(Object.values(counts), Number), next);
  }
  const limit = dryRun ? Infinity : BATCH;
  const { records, next } = await findJobs(runtime, { ...query, limit }, { order });
  if (dryRun) return step(records.length, next);
  if (status === "failed") return step((await retryJobs(runtime, records)).count, next);
  return step(await cancelBatch(runtime, records, status), next);
}

/** Visits each Job at most once and none newer than the newest at the start, so it always ends. */
async function* batches(
  runtime: Runtime,
  filter: JobsFilter,
  order: JobScan["order"],
): AsyncGenerator<readonly JobRecord[]> {
  const { manage } = partsOf(runtime.store);
  const { scan, matches } = selectionOf(runtime, filter);
  const newest = await manage.scan({ ...scan, hint: undefined, order: "desc", limit: 1 });
  const createdUntil = newest.records[0]?.createdAt;
  if (createdUntil === undefined) return;
  let after: JobPosition | undefined;
  do {
    const page = await manage.scan({ ...scan, createdUntil, order, after, limit: BATCH });
    await runtime.redactor?.prepare(page.records);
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
