import { crashIsolationMs, freezeSuspicion } from "@mesh/jobs/internal";
import { jobEvent } from "../model/events.ts";
import { NO_GROUP } from "../model/flow-keys.ts";
import { flowOf } from "../model/job-state.ts";
import { withStoredTimeout } from "../model/losses.ts";
import { leasedUntil } from "../model/phase.ts";
import type { JobRecord } from "../model/records.ts";
import { withoutClaim } from "../model/writes.ts";
import { sleep } from "../runtime/clock.ts";
import { queueDirectory } from "../stores/queue-directory.ts";
import { startExecution } from "./executions.ts";
import { currentLeaseMs } from "./leases.ts";
import { releaseClaims } from "./report.ts";
import { checkStart } from "./reserved-jobs.ts";
import type { ActiveExecution, ClaimedJob, WorkerState } from "./state.ts";

// A suspect is a Job that may have crashed or frozen a worker. Suspects run in isolation, so that
// only the Job that causes the problem fails.

const MIN_DELAY_MS = 500;
const MAX_DELAY_MS = 30_000;

/**
 * Returns the claimed Jobs that may start, and postpones the rest without counting an attempt. A
 * process runs only one Job that is suspected of a crash at a time, so that the real cause does not
 * take the same other Jobs down on every retry.
 */
export async function deferSuspects(
  worker: WorkerState,
  claimed: readonly ClaimedJob[],
): Promise<readonly ClaimedJob[]> {
  const { store } = worker.runtime;
  const suspects = claimed.filter(({ state }) => crashIsolationMs(state) > 0);
  if (suspects.length === 0 || worker.isExclusive) return claimed;
  const now = worker.clock.elapsed();
  const isolated = isolatedExecution(worker);
  const deferred = new Set(isolated === undefined ? suspects.slice(1) : suspects);
  if (deferred.size === 0) return claimed;
  // The longer the current suspect has run, the less often the others are claimed in vain.
  const elapsedMs = now - (isolated?.startedAt ?? now);
  if (isolated !== undefined && elapsedMs > worker.leaseMs) reportDelay(worker, isolated);
  const delayMs = Math.min(Math.max(elapsedMs, MIN_DELAY_MS), MAX_DELAY_MS);
  const writes = Array.from(deferred, ({ record }) => ({
    before: record,
    // Jitter spreads the postponed Jobs, so that one is due soon after the running suspect ends.
    next: withoutClaim(record, store.now() + Math.round(delayMs * (0.5 + worker.clock.random()))),
  }));
  worker.suspectsDueAt = now + 2 * delayMs;
  await store.saveJobs(writes);
  return claimed.filter((job) => !deferred.has(job));
}

/**
 * The running execution that is suspected of a crash, and so keeps other suspects from starting.
 */
export function isolatedExecution({ running, clock }: WorkerState): ActiveExecution | undefined {
  return [...running].find(({ isolatedUntil }) => isolatedUntil > clock.elapsed());
}

/**
 * Starts a Job that may freeze its worker, after storing its timeout for other processes to
 * enforce. The caller has set `worker.isExclusive`. That is cleared on return or, if the Job runs
 * alone, when its isolation ends. Returns false if the caller must release the Job.
 */
export async function startSuspect(worker: WorkerState, job: ClaimedJob): Promise<boolean> {
  const { runtime, clock, leaseMs } = worker;
  const { runsAlone, isRepeated, isolationMs = 0 } = freezeSuspicion(job.state) ?? {};
  const reopen = (): void => {
    worker.isExclusive = false;
    worker.onFreeSlot();
  };
  let execution: ActiveExecution | undefined;
  try {
    if (runsAlone && !isIdle(worker) && !(await drainFor(worker, job.record))) return false;
    const isAccountable = !runsAlone || isRepeated || isIdle(worker);
    const { record: before } = job;
    const now = runtime.store.now();
    // Renew the claim, so that the wait for other executions uses up neither timeout nor lease.
    const lease = leasedUntil(now + currentLeaseMs(worker));
    const renewed = { ...before, version: before.version + 1, claimedAt: now, ...lease };
    const record = isAccountable ? withStoredTimeout(renewed) : renewed;
    if ((await runtime.store.saveJobs([{ before, next: record }])).length === 0) return false;
    const starting = { record, spec: job.state.job.spec };
    if (worker.isStopped || checkStart(starting, leaseMs, runtime.store.now()) !== "start") {
      return await releaseClaims(worker, [
        { record: { ...record, deadlineAt: before.deadlineAt } },
      ]);
    }
    execution = startExecution(worker, starting, { since: clock.elapsed(), lease: "own" });
    worker.batches.advance();
    if (runsAlone && isAccountable) endIsolationAfter(worker, execution, isolationMs, reopen);
    return true;
  } finally {
    if (execution?.endIsolation === undefined) reopen();
  }
}

function endIsolationAfter(
  { clock }: WorkerState,
  execution: ActiveExecution,
  ms: number,
  reopen: () => void,
): void {
  const end = (): void => {
    execution.endIsolation = undefined;
    cancel();
    reopen();
  };
  const cancel = clock.after(ms, end);
  execution.endIsolation = end;
}

const DRAIN_POLL_MS = 20;

const isIdle = ({ running, busy }: WorkerState): boolean => running.size + busy === 0;

/**
 * Lets the worker drain before a Job runs alone: waits for claims in flight and recently started
 * executions, for at most a third of a lease. Returns false if the Job was paused meanwhile.
 */
async function drainFor(worker: WorkerState, record: JobRecord): Promise<boolean> {
  const { runtime, clock, running, leaseMs } = worker;
  const { flow } = runtime.store;
  const queue = queueDirectory(await flow.handlers()).find(record.work);
  // Do not delay a rate-limited Job, because the limit counted its start at the claim.
  if (JSON.parse(queue.limits ?? "{}").rateLimit !== undefined) return true;
  const beganAt = clock.elapsed();
  const isRecent = (at: number): boolean => clock.elapsed() - at < leaseMs / 3;
  const mayEndSoon = (): boolean =>
    worker.busy > running.size || [...running].some(({ startedAt }) => isRecent(startedAt));
  while (!worker.isStopped && isRecent(beganAt) && mayEndSoon()) await sleep(clock, DRAIN_POLL_MS);
  const names = [queue.name, ...queue.handlers];
  const groups = [NO_GROUP, flowOf(record).groupKey];
  const pauses = await flow.pauses();
  return !pauses.some(
    ({ queue: work, groupKey }) => names.includes(work) && groups.includes(groupKey),
  );
}

const reported = new WeakSet<ActiveExecution>();

function reportDelay({ runtime }: WorkerState, isolated: ActiveExecution): void {
  if (reported.has(isolated)) return;
  reported.add(isolated);
  const { id } = isolated.record;
  const message = `Jobs that may have crashed a worker run one at a time, and wait for ${id}`;
  runtime.emit(jobEvent("worker.stalled", isolated.record, { at: runtime.store.now(), message }));
}
