import { checkFilter } from "../inspect/filter.ts";
import {
  countJobs,
  type JobCounts,
  type JobsPage,
  type JobsQuery,
  listJobs,
} from "../inspect/list.ts";
import { type BulkFilter, cancelMatching, retryMatching } from "../manage/bulk.ts";
import { retryJobs } from "../manage/retry.ts";
import { rangeError, unknownJob } from "../model/errors.ts";
import type { Runtime } from "../runtime/context.ts";
import { type InNamespace, jobKey } from "./arguments.ts";

/** The scheduler's methods for finding, counting, retrying and cancelling Jobs. */
export interface ManageCalls {
  /** Returns a page of the matching Jobs, the newest first. */
  jobs(query?: JobsQuery): Promise<JobsPage>;
  /** Returns exact counts by handler and status, of all namespaces unless one is given. */
  counts(options?: InNamespace): Promise<JobCounts>;
  /**
   * Reopens a failed Job with a fresh retry budget and deadline; its id and `idempotencyKey` stay.
   * Returns false for any other status. Rejects with the code `conflict` if its unique key is in
   * use, its attempt is still stopping or its schedule was removed.
   */
  retry(jobId: string, options?: InNamespace): Promise<boolean>;
  /** Retries each matching failed Job once, in batches, and skips those that `retry` refuses. */
  retryMany(filter: BulkFilter): Promise<{ readonly count: number }>;
  /** Cancels the matching pending and running Jobs, in batches. */
  cancelMany(filter: BulkFilter): Promise<{ readonly count: number }>;
}

/** `onCancelled` lets this process's worker abort its handlers without a notification. */
export function manageCalls(ready: () => Promise<Runtime>, onCancelled?: () => void): ManageCalls {
  return {
    async jobs(query = {}) {
      checkFilter("jobs", query);
      return listJobs(await ready(), query);
    },
    async counts(options = {}) {
      checkFilter("counts", options);
      return countJobs((await ready()).store, options.namespace);
    },
    async retry(id, options) {
      const key = jobKey("retry", id, options);
      const runtime = await ready();
      const records = await runtime.store.loadJobs([key]);
      if (records.length === 0) throw unknownJob(key);
      const { count, refusals } = await retryJobs(runtime, records);
      if (refusals.length > 0)
        throw rangeError("conflict", `${id} cannot be retried: ${refusals[0]}`);
      return count > 0;
    },
    async retryMany(filter, extra?: unknown) {
      checkFilter("retryMany", filter, extra);
      return { count: await retryMatching(await ready(), filter) };
    },
    async cancelMany(filter, extra?: unknown) {
      checkFilter("cancelMany", filter, extra);
      const count = await cancelMatching(await ready(), filter);
      onCancelled?.();
      return { count };
    },
  };
}
