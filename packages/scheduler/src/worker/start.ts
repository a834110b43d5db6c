import type { Instant } from "@mesh/input";
import { currentTask } from "@mesh/jobs";
import { crashIsolationMs, freezeSuspicion } from "@mesh/jobs/internal";
import { awaitsDefaults, storeLateDefaults } from "../jobs/late-defaults.ts";
import { readJobs } from "../jobs/maintenance.ts";
import type { PendingEvent } from "../jobs/transitions.ts";
import { endOf, isSameJob, isStartedAnew, sendEvents } from "../jobs/transitions.ts";
import { readJob } from "../model/job-state.ts";
import { isActive } from "../model/phase.ts";
import { byKeyText, type JobRecord, keyText } from "../model/records.ts";
import { withoutClaim } from "../model/writes.ts";
import type { WorkerRuntime } from "../runtime/context.ts";
import { startExecution } from "./executions.ts";
import { isPausedSince } from "./pauses.ts";
import { releaseClaims } from "./report.ts";
import { checkStart } from "./reserved-jobs.ts";
import { batchOf, type ClaimedJob, countHeld, type PauseMark, type WorkerState } from "./state.ts";
import { deferSuspects, isolatedExecution, startSuspect } from "./suspects.ts";

/** The event that fails a claimed Job at its deadline. The claim does not count as an attempt. */
function expiryOfClaim(record: JobRecord, at: Instant): PendingEvent {
  return { record, state: readJob(withoutClaim(record, at)), event: { type: "timeReached", at } };
}

interface Claim {
  readonly freeSlots: () => void;
  /** The worker's position in its list of pauses before the claim, to detect later pauses. */
  readonly pauseMark: PauseMark;
  /** When the slots were taken, on the monotonic clock. The default is when each Job starts. */
  readonly since?: number;
}

/**
 * Starts leased Jobs, after calling `freeSlots` to free the slots that were held for them. A Job
 * that gets no slot, or was paused meanwhile, is released. Returns how many Jobs were released
 * because too little of their lease was left.
 */
export async function startLeased(
  worker: WorkerState,
  records: readonly JobRecord[],
  { freeSlots, pauseMark, since }: Claim,
): Promise<number> {
  const { runtime, leaseMs, clock } = worker;
  const isAwaiting = records.some((record) => awaitsDefaults(runtime, record));
  const complete = isAwaiting ? await storeLateDefaults(runtime, records) : records;
  const jobs = await deferSuspects(worker, await readJobs(runtime, complete, withoutClaim));
  freeSlots();
  const expired: PendingEvent[] = [];
  const released: { readonly record: JobRecord }[] = [];
  let late = 0;
  // Check again here: during the awaits above, another claim may have started a Job that must run
  // in isolation.
  const isAdmitted = ({ record, state }: ClaimedJob): boolean =>
    !isPausedSince(worker, pauseMark, record) &&
    !worker.isStopped &&
    !worker.isExclusive &&
    (crashIsolationMs(state) === 0 || !isolatedExecution(worker));
  const hasRoomFor = ({ work }: JobRecord): boolean =>
    (worker.prefetch ? worker.busy : Math.max(worker.busy, countHeld(worker))) <
      worker.concurrency || batchOf(worker, work) !== undefined;
  const suspect = jobs.find(
    ({ record, state }) =>
      freezeSuspicion(state) &&
      isAdmitted({ record, state }) &&
      hasRoomFor(record) &&
      checkStart({ record, spec: state.job.spec }, leaseMs, runtime.store.now()) === "start",
  );
  if (suspect !== undefined) worker.isExclusive = true;
  // Checked for each Job, because a handler can block the process before the next one starts.
  for (const { record, state } of jobs) {
    if (record === suspect?.record) continue;
    const job = { record, spec: state.job.spec };
    const now = runtime.store.now();
    const decision = checkStart(job, leaseMs, now);
    if (decision === "expire") expired.push(expiryOfClaim(record, now));
    else if (decision === "start" && isAdmitted({ record, state }) && hasRoomFor(record)) {
      startExecution(worker, job, { since: since ?? clock.elapsed(), lease: "own" });
    } else released.push(job);
    if (decision === "release") late += 1;
  }
  worker.batches.advance();
  try {
    if (expired.length + released.length > 0) await undoClaims(worker, expired, released);
  } finally {
    // Not awaited, because the suspect may wait for results that only the next exchange stores.
    if (suspect !== undefined) worker.track(startOrRelease(worker, suspect));
  }
  return late;
}

async function startOrRelease(worker: WorkerState, suspect: ClaimedJob): Promise<void> {
  if (!(await startSuspect(worker, suspect))) await undoClaims(worker, [], [suspect]);
}

/** Fails the expired Jobs, and releases the others without counting an attempt. */
export async function undoClaims(
  worker: WorkerState,
  expired: readonly PendingEvent[],
  released: readonly { readonly record: JobRecord }[],
): Promise<void> {
  const { runtime } = worker;
  const [sent, isReleased] = await Promise.all([
    sendEvents(runtime, expired),
    releaseClaims(worker, released),
  ]);
  if (!isReleased || sent.some((job) => job?.record && isActive(job.record))) {
    await endStopping(
      runtime,
      [...expired, ...released].map(({ record }) => record),
    );
  }
  for (const { record } of [...expired, ...released]) worker.wakeQueue(record.work);
}

/**
 * Ends the attempts of claimed Jobs that were cancelled or timed out before their handlers started.
 * Such a Job would otherwise keep its lease.
 */
async function endStopping(runtime: WorkerRuntime, claimed: readonly JobRecord[]): Promise<void> {
  const known = byKeyText(claimed);
  const stopping = (await runtime.store.loadJobs(claimed)).filter((record) => {
    const own = known.get(keyText(record)) as JobRecord;
    if (!isActive(record) || !isSameJob(record, own)) return false;
    const state = readJob(record);
    return currentTask(state).desiredStatus === "removed" && !isStartedAnew(readJob(own), state);
  });
  const at = runtime.store.now();
  await sendEvents(
    runtime,
    stopping.map((record) => endOf({ record }, { status: "removed" }, at)),
  );
}
