import type { Instant } from "@mesh/input";
import { readJobs } from "../jobs/maintenance.ts";
import type { JobRecord } from "../stores/records.ts";
import { startAttempt } from "./active-jobs.ts";
import { deferSuspects } from "./crash-isolation.ts";
import { giveBack, givenBack } from "./report.ts";
import type { ClaimedJob, WorkerState } from "./state.ts";

/** How long slots stay reserved for a call to the store. */
const SLOW_CALL_MS = 1_000;

/** Reserves slots while `claim` runs, and starts the Jobs it returns. Returns their number. */
export async function claimAndStart(
  worker: WorkerState,
  slots: number,
  claim: () => Promise<readonly JobRecord[]>,
): Promise<number> {
  const { runtime } = worker;
  const since = performance.now();
  const claimedAt = runtime.store.now();
  const release = reserveSlots(worker, slots);
  try {
    const claimed = await claim();
    const startable = await deferSuspects(worker, await readJobs(runtime, claimed, givenBack));
    release();
    await startAll(worker, startable, { claimedAt, since });
    return claimed.length;
  } finally {
    release();
  }
}

/** Releases the slots by itself if the call is slow, for example when it waits on a lock. */
function reserveSlots(worker: WorkerState, slots: number): () => void {
  let reserved = slots;
  worker.busy += slots;
  const release = (): void => {
    clearTimeout(timer);
    worker.busy -= reserved;
    reserved = 0;
  };
  const timer = setTimeout(() => {
    release();
    worker.wake();
  }, SLOW_CALL_MS);
  return release;
}

/** Gives back the Jobs that have no slot, or too little of their lease left. */
async function startAll(
  worker: WorkerState,
  jobs: readonly ClaimedJob[],
  { claimedAt, since }: { readonly claimedAt: Instant; readonly since: number },
): Promise<void> {
  const { runtime, concurrency, leaseMs } = worker;
  // Checked for each Job, because a handler can block the process before the next one starts.
  const canStart = (): boolean =>
    !worker.isStopped &&
    worker.busy < concurrency &&
    runtime.store.now() - claimedAt <= leaseMs / 3;
  let started = 0;
  for (const { record, state } of jobs) {
    if (!canStart()) break;
    // Storing the start of a prefetched Job is part of its pace; an ordinary claim is not.
    const wasReserved = record.reservedUntil !== undefined;
    startAttempt(
      worker,
      { record, spec: state.job.spec },
      { since: wasReserved ? since : performance.now(), isRecorded: true },
    );
    started += 1;
  }
  if (started === jobs.length) return;
  worker.isBehind = true;
  await giveBack(worker, jobs.slice(started));
}
