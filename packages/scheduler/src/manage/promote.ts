import { awaitedStep } from "../inspect/step-entries.ts";
import type { JobRecord } from "../model/records.ts";
import { waitsOf } from "../model/waits.ts";
import { promotion } from "../model/writes.ts";
import type { InternalStore } from "../stores/store.ts";
import type { WriteOf } from "./rewrite.ts";

// A Job that waits for a message, children or a step's time is not promoted: its handler would only
// begin the same wait again, and the Job would lose the time since which it has waited.

/** Makes a Job due now, unless it waits for a message or children. */
export const promotionIn =
  (store: InternalStore): WriteOf =>
  (job) => {
    const now = store.now();
    return waitsOf(job, now).length > 0 ? undefined : promotion(job, now);
  };

/** Leaves out the Jobs that wait for a step's delay or next try, which only their steps tell. */
export async function withoutStepWaits(
  store: InternalStore,
  jobs: readonly JobRecord[],
): Promise<readonly JobRecord[]> {
  const kept: JobRecord[] = [];
  for (const job of jobs) if ((await awaitedStep(store, job)) === undefined) kept.push(job);
  return kept;
}
