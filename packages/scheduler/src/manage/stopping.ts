// A Job that was cancelled or has passed its deadline reads as ended while its handler still runs,
// and keeps its id until then. A deletion that skipped it would let the caller's next enqueue with
// that id resolve to the old Job, so a deletion waits for the handler, or is refused.

import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import { rangeError } from "../errors/errors.ts";
import { isClaimed, leaseExpiredAt } from "../model/phase.ts";
import { sleep } from "../model/real-timers.ts";
import type { JobRecord } from "../model/records.ts";
import type { InternalStore } from "../stores/store.ts";
import { reloadJobs } from "./retry.ts";

/** The delays between the reads of a stopping Job, five seconds in all. */
const POLLS_MS: readonly number[] = [10, 15, 25, 50, 150, ...Array<number>(19).fill(250)];

export const isStopping = (job: JobRecord): boolean =>
  isClaimed(job) && isTerminalJob(job.status as JobStatus);

/**
 * Returns the Jobs once none is stopping on a live worker, or after five seconds. Jobs that were
 * deleted meanwhile are left out.
 */
export async function waitUntilStopped(
  store: InternalStore,
  records: readonly JobRecord[],
): Promise<readonly JobRecord[]> {
  const mayStop = (job: JobRecord): boolean => isStopping(job) && !hasLostWorker(store, job);
  let jobs = records;
  for (const delayMs of POLLS_MS) {
    if (!jobs.some(mayStop)) break;
    await sleep(delayMs);
    jobs = await reloadJobs(store, jobs);
  }
  return jobs;
}

/** Throws if one of the Jobs is stopping. The message ends with `outcome`. */
export function checkStopped(
  store: InternalStore,
  records: readonly JobRecord[],
  outcome = "",
): void {
  const job = records.find(isStopping);
  if (job === undefined) return;
  const refusal = `${job.id} cannot be deleted yet, because ${whyStopping(store, job)}`;
  throw rangeError("conflict", refusal + outcome);
}

/** Why a stopping Job has not finished, and what to do. */
export const whyStopping = (store: InternalStore, job: JobRecord): string =>
  hasLostWorker(store, job)
    ? "its worker is lost; start a worker, which ends the attempt"
    : "its attempt is still stopping; try again later";

const hasLostWorker = (store: InternalStore, job: JobRecord): boolean =>
  leaseExpiredAt(job, store.now()) !== undefined;
