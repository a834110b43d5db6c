import type { Instant } from "@mesh/input";
import { crashIsolationMs, currentTask } from "@mesh/jobs";
import { awaitsDefaults, storeLateDefaults } from "../jobs/late-defaults.ts";
import { readJobs } from "../jobs/maintenance.ts";
import type { PendingEvent } from "../jobs/transitions.ts";
import { endOf, isSameJob, isStartedAnew, sendEvents } from "../jobs/transitions.ts";
import { jobEvent } from "../model/events.ts";
import { readJob } from "../model/job-state.ts";
import { isActive } from "../model/phase.ts";
import { byKeyText, type JobRecord, keyText } from "../model/records.ts";
import { withoutClaim } from "../model/writes.ts";
import type { Runtime } from "../runtime/context.ts";
import { startAttempt } from "./active-jobs.ts";
import { releaseClaims } from "./report.ts";
import { checkStart } from "./reserved-jobs.ts";
import type { ClaimedJob, Running, WorkerState } from "./state.ts";

/** The event that fails a claimed Job at its deadline. The claim does not count as an attempt. */
export function expiryOfClaim(record: JobRecord, at: Instant): PendingEvent {
  return { record, state: readJob(withoutClaim(record, at)), event: { type: "timeReached", at } };
}

/**
 * Starts leased Jobs in the slots that `freeSlots` frees just before. Those that have no slot are
 * released. Returns how many were released because too little of their lease was left.
 */
export async function startLeased(
  worker: WorkerState,
  records: readonly JobRecord[],
  freeSlots: () => void,
  since?: number,
): Promise<number> {
  const { runtime, leaseMs, clock } = worker;
  const isAwaiting = records.some((record) => awaitsDefaults(runtime, record));
  const complete = isAwaiting ? await storeLateDefaults(runtime, records) : records;
  const jobs = await deferSuspects(worker, await readJobs(runtime, complete, withoutClaim));
  freeSlots();
  const expired: PendingEvent[] = [];
  const released: { readonly record: JobRecord }[] = [];
  let late = 0;
  // Checked for each Job, because a handler can block the process before the next one starts.
  for (const { record, state } of jobs) {
    const job = { record, spec: state.job.spec };
    const now = runtime.store.now();
    const decision = checkStart(job, leaseMs, now);
    const used = worker.prefetches ? worker.busy : Math.max(worker.busy, worker.running.size);
    if (decision === "expire") expired.push(expiryOfClaim(record, now));
    else if (decision === "start" && !worker.isStopped && used < worker.concurrency) {
      startAttempt(worker, job, { since: since ?? clock.elapsed(), isRecorded: true });
    } else released.push(job);
    if (decision === "release") late += 1;
  }
  if (expired.length + released.length === 0) return 0;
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
  for (const { record } of [...expired, ...released]) worker.wakeQueue(record.work, true);
  return late;
}

/** A Job that was cancelled or timed out since its claim keeps its lease until its attempt ends. */
async function endStopping(runtime: Runtime, claimed: readonly JobRecord[]): Promise<void> {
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

const MIN_DELAY_MS = 500;
const MAX_DELAY_MS = 30_000;

/**
 * The claimed Jobs that may start. A process runs one suspect of a crash at a time, so that a Job
 * that kills its process does not take the same neighbours with it on every retry. Other suspects
 * are released before anything starts, and are charged nothing.
 */
async function deferSuspects(
  worker: WorkerState,
  claimed: readonly ClaimedJob[],
): Promise<readonly ClaimedJob[]> {
  const { store } = worker.runtime;
  const suspects = claimed.filter(({ state }) => crashIsolationMs(state) > 0);
  if (suspects.length === 0) return claimed;
  const now = worker.clock.elapsed();
  const isolated = [...worker.running].find(({ isolatedUntil }) => isolatedUntil > now);
  const deferred = new Set(isolated === undefined ? suspects.slice(1) : suspects);
  if (deferred.size === 0) return claimed;
  // The longer the current suspect has run, the less often the others are claimed in vain.
  const elapsedMs = now - (isolated?.startedAt ?? now);
  if (isolated !== undefined && elapsedMs > worker.leaseMs) reportDelay(worker, isolated);
  const delayMs = Math.min(Math.max(elapsedMs, MIN_DELAY_MS), MAX_DELAY_MS);
  const writes = Array.from(deferred, ({ record }) => ({
    before: record,
    // Spread out, so that one is due soon after the current suspect ends.
    next: withoutClaim(record, store.now() + Math.round(delayMs * (0.5 + worker.clock.random()))),
  }));
  await store.saveJobs(writes);
  return claimed.filter((job) => !deferred.has(job));
}

const reported = new WeakSet<Running>();

function reportDelay({ runtime }: WorkerState, isolated: Running): void {
  if (reported.has(isolated)) return;
  reported.add(isolated);
  const { id } = isolated.record;
  const message = `Jobs that may have crashed a worker run one at a time, and wait for ${id}`;
  runtime.emit(jobEvent("worker.stalled", isolated.record, { at: runtime.store.now(), message }));
}
