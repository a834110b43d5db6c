import type { Instant } from "@mesh/input";
import { currentTask, isTerminalTask } from "@mesh/jobs";
import { readJobs } from "../jobs/maintenance.ts";
import { endOf, isSameJob, isStartedAnew, sendEvents } from "../jobs/transitions.ts";
import { readJob } from "../model/job-state.ts";
import { lossOf } from "../model/losses.ts";
import { byKeyText, type JobRecord, keyText } from "../model/records.ts";
import { withoutClaim } from "../model/writes.ts";
import { abort, isSameAttempt } from "./active-jobs.ts";
import { releaseOf } from "./reserved-jobs.ts";
import type { Running, WorkerState } from "./state.ts";

/** A suspended machine looks like a blocked event loop, and must not get leases of hours. */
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

/** Notices that heartbeats could not be sent in time. Returns the monotonic time. */
function detectBlocking(worker: WorkerState): number {
  const { runtime, running, leaseMs, extension } = worker;
  const now = worker.clock.elapsed();
  const blockedMs = Math.round(now - worker.tickAt);
  worker.tickAt = now;
  // Up to a third of a lease has passed when its heartbeat is due.
  if (blockedMs <= (2 * leaseMs) / 3 || running.size === 0) return now;
  worker.outageAt = now;
  const previousMs = now < extension.until ? extension.ms : 0;
  const ms = Math.max(previousMs, Math.min(2 * blockedMs, MAX_EXTENSION_MS));
  worker.extension = { ms, until: now + EXTENSION_LASTS_MS };
  // An expired lease that nobody has reclaimed can be renewed, so try that before aborting.
  for (const attempt of running) {
    attempt.leaseEndsAt = Math.max(attempt.leaseEndsAt, now + leaseMs / 3);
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

/** Renews the leases, and aborts attempts that were cancelled, timed out or taken over. */
export async function renewLeases(worker: WorkerState): Promise<Instant | undefined> {
  const { store } = worker.runtime;
  const attempts = [...worker.running].filter((attempt) => needsRenewal(worker, attempt));
  if (attempts.length === 0) return;
  const leaseMs = currentLeaseMs(worker);
  const dueAt = store.now() + leaseMs;
  const leaseEndsAt = worker.clock.elapsed() + leaseMs;
  // A retry can start here before its lost attempt has ended: the later one holds the lease.
  const latest = new Map(attempts.map((attempt) => [keyText(attempt.record), attempt]));
  const records = Array.from(latest.values(), ({ record }) => record);
  const keys = await store.keepJobs(records, leaseMs);
  const renewed = new Set(keys.flatMap((key) => latest.get(keyText(key)) ?? []));
  for (const attempt of renewed) {
    attempt.record = { ...attempt.record, dueAt };
    attempt.leaseEndsAt = leaseEndsAt;
    attempt.hasLease = true;
  }
  for (const attempt of attempts) attempt.isRecorded = true;
  const changed = attempts.filter(
    (attempt) => !renewed.has(attempt) && (!attempt.ending || attempt.awaitsHook),
  );
  if (changed.length === 0) return;
  const found = await store.loadJobs(changed.map(({ record }) => record));
  const byKey = byKeyText(found);
  let retryAt: Instant | undefined;
  for (const attempt of changed) {
    const record = byKey.get(keyText(attempt.record));
    if (record !== undefined && isSameJob(record, attempt.record)) {
      const isLocked = isSameClaim(record, attempt.record);
      if (isLocked) retryAt = store.now() + LOCKED_MS;
      if (isLocked || hasCompletedItself(attempt, record)) continue;
    }
    const state = record?.worker === worker.id ? readJob(record) : undefined;
    if (record === undefined || !state || !isSameAttempt(worker, attempt, { record, state })) {
      const isCancelled = record?.status === "cancelled" && attempt.record.reservedUntil;
      abort(worker, attempt, isCancelled ? "cancelled" : "takenOver");
      continue;
    }
    const task = currentTask(state);
    // Its end is stored, although the response has not arrived yet.
    if (isTerminalTask(task.actualStatus)) continue;
    attempt.record = record;
    if (task.desiredStatus === "running") continue;
    abort(worker, attempt, state.job.status === "cancelled" ? "cancelled" : "deadline");
  }
  return retryAt;
}

/** After a failover that lost a claim, the next claim of that Job has the same version. */
const isSameClaim = (stored: JobRecord, known: JobRecord): boolean =>
  stored.version === known.version &&
  (stored.worker === undefined ||
    (stored.worker === known.worker && stored.claimedAt === known.claimedAt));

/** After `complete`, the handler may run on without a lease. */
function hasCompletedItself(attempt: Running, stored: JobRecord): boolean {
  if (stored.status !== "succeeded") return false;
  const [known, state] = [readJob(attempt.record), readJob(stored)];
  // A late success of an earlier attempt leaves a message.
  const isOwn =
    currentTask(state).id === currentTask(known).id &&
    !isStartedAnew(known, state) &&
    !currentTask(state).message;
  if (isOwn) attempt.leaseEndsAt = Infinity;
  return isOwn;
}

/** A result is normally stored long before the lease of its attempt matters. */
function needsRenewal(worker: WorkerState, attempt: Running): boolean {
  const { abandonFor, hasSlot, leaseEndsAt } = attempt;
  if (abandonFor === "takenOver") return false;
  return hasSlot || leaseEndsAt - worker.clock.elapsed() < worker.leaseMs * 0.9;
}

/** Whether workers may not yet have stored what they did during a recent outage. */
export function followsOutage({ outageAt, leaseMs, clock }: WorkerState): boolean {
  return clock.elapsed() - outageAt < leaseMs / 2;
}

/** How often `abortExpired` is called. */
export const CHECKS_PER_LEASE = 20;

/** Aborts attempts whose lease ends before the next call: another process may then claim them. */
export function abortExpired(worker: WorkerState): void {
  const nextCheckAt = detectBlocking(worker) + worker.leaseMs / CHECKS_PER_LEASE;
  for (const attempt of worker.running) {
    if (attempt.leaseEndsAt <= nextCheckAt) abort(worker, attempt, "leaseLost");
  }
}

/**
 * A pass that declares attempts with an expired lease lost, also those of handlers that this worker
 * lacks. Returns when the next lease of its own handlers ends.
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
    // A process that slept is not dead.
    await renewLeases(worker);
    const records = await store.lapsedJobs(works, RECLAIMED_JOBS, { ofAllHandlers: true });
    hasFailed = false;
    // An outage kept the others from renewing, too: give them time for one heartbeat.
    const wasDelayed = followsFailure || worker.clock.elapsed() - startedAt > leaseMs / 3;
    if (wasDelayed) worker.outageAt = worker.clock.elapsed();
    hasWaited = wasDelayed && records.length > 0 && !hasWaited;
    if (hasWaited) return store.now() + leaseMs / 2;
    // A reservation that holds its group's slot has no attempt to lose.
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
    const nextAt = await store.nextDueAt(works, "claimed");
    // A lease that is taken from now on ends no sooner than this.
    const latest = Math.min(nextAt ?? Infinity, at + leaseMs);
    return records.length > 0 ? latest : Math.max(latest, at + LOCKED_MS);
  };
}
