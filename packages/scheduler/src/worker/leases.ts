import type { Instant } from "@mesh/input";
import { currentTask, isTerminalTask } from "@mesh/jobs";
import { readJobs } from "../jobs/maintenance.ts";
import { endOf, isSameJob, isStartedAnew, sendEvents } from "../jobs/transitions.ts";
import { readJob } from "../model/job-state.ts";
import { lossOf } from "../model/losses.ts";
import { leasedUntil } from "../model/phase.ts";
import { byKeyText, type JobRecord, keyText } from "../model/records.ts";
import { withoutClaim } from "../model/writes.ts";
import { abort, isSameAttempt } from "./executions.ts";
import { releaseOf } from "./reserved-jobs.ts";
import {
  type ActiveExecution,
  abandonCauseOf,
  hasSlot,
  isInUserCode,
  type WorkerState,
} from "./state.ts";

/**
 * The most that is added to a lease after the event loop was blocked. A suspended machine looks the
 * same, and must not get leases of hours.
 */
const MAX_EXTENSION_MS = 30 * 60_000;
/** When to try again for a Job whose row was locked. */
const LOCKED_MS = 100;
const RECLAIMED_JOBS = 200;
const EXTENSION_LASTS_MS = 60 * 60_000;

/** The lease to ask for now: longer than configured if the event loop was recently blocked. */
export function currentLeaseMs(worker: WorkerState): number {
  const now = detectBlocking(worker);
  const { ms, until } = worker.extension;
  return worker.leaseMs + (now < until ? ms : 0);
}

/**
 * Detects that the event loop was blocked for too long to send heartbeats, and if so warns and
 * extends future leases. Returns the monotonic time.
 */
function detectBlocking(worker: WorkerState): number {
  const { runtime, running, leaseMs, extension } = worker;
  const now = worker.clock.elapsed();
  const blockedMs = Math.round(now - worker.tickAt);
  worker.tickAt = now;
  // A heartbeat is due after a third of a lease, so a block of over two thirds can outlast it.
  if (blockedMs <= (2 * leaseMs) / 3 || running.size === 0) return now;
  worker.outageAt = now;
  const previousMs = now < extension.until ? extension.ms : 0;
  const ms = Math.max(previousMs, Math.min(2 * blockedMs, MAX_EXTENSION_MS));
  worker.extension = { ms, until: now + EXTENSION_LASTS_MS };
  // An expired lease that nobody has reclaimed can be renewed, so try that before aborting.
  for (const execution of running) {
    execution.leaseEndsAt = Math.max(execution.leaseEndsAt, now + leaseMs / 3);
  }
  worker.renewSoon();
  const works = [...new Set(Array.from(running, ({ record }) => record.work))];
  const message =
    `the event loop was blocked for ${blockedMs / 1000} s while running ` +
    `${works.slice(0, 5).join(", ")}, so no heartbeat was sent and Jobs may run twice\n` +
    `help: move synchronous work to a worker thread, or raise leaseSeconds (${leaseMs / 1000})`;
  runtime.emit({ type: "worker.blocked", at: runtime.store.now(), message });
  return now;
}

/** Renews the leases, and aborts executions that were cancelled, timed out or taken over. */
export async function renewLeases(
  worker: WorkerState,
  among: Iterable<ActiveExecution> = worker.running,
): Promise<Instant | undefined> {
  const { store } = worker.runtime;
  const executions = [...among].filter((execution) => needsRenewal(worker, execution));
  if (executions.length === 0) return;
  const leaseMs = currentLeaseMs(worker);
  const lease = leasedUntil(store.now() + leaseMs);
  const leaseEndsAt = worker.clock.elapsed() + leaseMs;
  // A retry can start in this worker while the Job's lost execution still runs. Only the later
  // execution holds the lease.
  const latest = new Map(executions.map((execution) => [keyText(execution.record), execution]));
  const records = Array.from(latest.values(), ({ record }) => record);
  const keys = await store.keepJobs(records, leaseMs);
  const renewed = new Set(keys.flatMap((key) => latest.get(keyText(key)) ?? []));
  for (const execution of renewed) {
    execution.record = { ...execution.record, ...lease };
    execution.leaseEndsAt = leaseEndsAt;
    execution.lease = "own";
  }
  for (const execution of executions)
    if (execution.lease === "borrowed") execution.lease = "refused";
  const changed = executions.filter(
    (execution) => !renewed.has(execution) && isInUserCode(execution),
  );
  if (changed.length === 0) return;
  const found = await store.loadJobs(changed.map(({ record }) => record));
  const byKey = byKeyText(found);
  let retryAt: Instant | undefined;
  for (const execution of changed) {
    const record = byKey.get(keyText(execution.record));
    if (record !== undefined && isSameJob(record, execution.record)) {
      const isLocked = isSameClaim(record, execution.record);
      if (isLocked) retryAt = store.now() + LOCKED_MS;
      if (isLocked || hasCompletedItself(execution, record)) continue;
    }
    const state = record?.worker === worker.id ? readJob(record) : undefined;
    if (record === undefined || !state || !isSameAttempt(execution, { record, state })) {
      const isCancelled = record?.status === "cancelled" && execution.record.reservedUntil;
      abort(execution, isCancelled ? "cancelled" : "takenOver");
      continue;
    }
    const task = currentTask(state);
    // The execution's result is already stored; the response to that write has not arrived yet.
    if (isTerminalTask(task.actualStatus)) continue;
    execution.record = record;
    if (task.desiredStatus === "running") continue;
    abort(execution, state.job.status === "cancelled" ? "cancelled" : "deadline");
  }
  return retryAt;
}

/**
 * Whether the stored Job still has the claim that this worker knows. The version is not enough: if
 * a database failover loses a claim, the next claim of the Job gets the same version.
 */
const isSameClaim = (stored: JobRecord, known: JobRecord): boolean =>
  stored.version === known.version &&
  (stored.worker === undefined ||
    (stored.worker === known.worker && stored.claimedAt === known.claimedAt));

/**
 * Whether this execution has marked its Job as succeeded with `complete`. If so, its lease is made
 * endless here, so that the handler can run on without being aborted.
 */
function hasCompletedItself(execution: ActiveExecution, stored: JobRecord): boolean {
  if (stored.status !== "succeeded") return false;
  const [known, state] = [readJob(execution.record), readJob(stored)];
  // A task with a message was completed by the late success of an earlier attempt instead.
  const isOwn =
    currentTask(state).id === currentTask(known).id &&
    !isStartedAnew(known, state) &&
    !currentTask(state).message;
  if (isOwn) execution.leaseEndsAt = Infinity;
  return isOwn;
}

/**
 * Whether to renew the execution's lease. An ended execution is skipped while its lease is fresh,
 * because its result is normally stored long before the lease expires.
 */
function needsRenewal(worker: WorkerState, execution: ActiveExecution): boolean {
  if (abandonCauseOf(execution) === "takenOver") return false;
  return (
    hasSlot(execution) || execution.leaseEndsAt - worker.clock.elapsed() < worker.leaseMs * 0.9
  );
}

/** Whether workers may not yet have stored what they did during a recent outage. */
export function followsOutage({ outageAt, leaseMs, clock }: WorkerState): boolean {
  return clock.elapsed() - outageAt < leaseMs / 2;
}

/** How often `abortExpired` is called. */
export const CHECKS_PER_LEASE = 20;

/** Aborts executions whose lease ends before the next call: another process may then claim them. */
export function abortExpired(worker: WorkerState): void {
  const nextCheckAt = detectBlocking(worker) + worker.leaseMs / CHECKS_PER_LEASE;
  for (const execution of worker.running) {
    if (execution.leaseEndsAt <= nextCheckAt) abort(execution, "leaseLost");
  }
}

/**
 * Returns a periodic task that marks attempts with an expired lease as lost, for all handlers. The
 * task returns when to run again: when the next lease of this worker's handlers can expire.
 */
export function reclaimer(worker: WorkerState): () => Promise<Instant | undefined> {
  const { runtime, leaseMs } = worker;
  const { store } = runtime;
  let hasFailed = false;
  let hasWaited = false;
  return async () => {
    const { works } = worker;
    const followsFailure = hasFailed;
    const startedAt = worker.clock.elapsed();
    hasFailed = true;
    // Renew first, so that a process that was suspended does not reclaim its own executions.
    await renewLeases(worker);
    const records = await store.lapsedJobs(works, RECLAIMED_JOBS, { ofAllHandlers: true });
    hasFailed = false;
    // After an outage, other workers could not renew their leases either: allow one heartbeat.
    const wasDelayed = followsFailure || worker.clock.elapsed() - startedAt > leaseMs / 3;
    if (wasDelayed) worker.outageAt = worker.clock.elapsed();
    hasWaited = wasDelayed && records.length > 0 && !hasWaited;
    if (hasWaited) return store.now() + leaseMs / 2;
    // A Job without a worker was only reserved, so it is released instead of losing an attempt.
    const releases = records.flatMap((record) =>
      record.worker === undefined ? { ...releaseOf({ record }), isAbandoned: true } : [],
    );
    if (releases.length > 0) await store.saveJobs(releases);
    const leased = records.filter((record) => record.worker !== undefined);
    const expired = await readJobs(runtime, leased, withoutClaim);
    const at = store.now();
    await sendEvents(
      runtime,
      expired.map((job) => endOf(job, lossOf(job.record, at), at)),
    );
    if (records.length === RECLAIMED_JOBS) return at;
    const nextAt = await store.nextLeaseEnd(works);
    // Run again within one lease, since a lease that is taken after this check ends no sooner.
    const latest = Math.min(nextAt ?? Infinity, at + leaseMs);
    return records.length > 0 ? latest : Math.max(latest, at + LOCKED_MS);
  };
}
