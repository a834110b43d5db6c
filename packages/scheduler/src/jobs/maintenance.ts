import type { Instant } from "@mesh/input";
import { ttlSecondsOf } from "@mesh/jobs/internal";
import { jobEvent } from "../model/events.ts";
import { replayJob } from "../model/job-state.ts";
import { isFinished, wakingAt } from "../model/phase.ts";
import { type JobKey, type JobRecord, type JobWrite, keyText } from "../model/records.ts";
import { advanceJob, expiryOf, isOver, keptJobsOf, removal } from "../model/writes.ts";
import type { WorkerRuntime } from "../runtime/context.ts";
import { heldUntil } from "../stores/waits.ts";
import { shareKeepDays } from "./keep-days.ts";
import { heldKeys, latestRunKeys, type RetentionProgress, sweepRetention } from "./retention.ts";
import { type PendingEvent, sendEvents } from "./transitions.ts";

const PROBLEM_MS = 60_000;

/**
 * Reads the state of each Job. A Job that cannot be read, such as one from a newer release, is
 * reported, left out of the result, and postponed with the record that `later` returns.
 */
export async function readJobs(
  { store, emit }: WorkerRuntime,
  records: readonly JobRecord[],
  later: (record: JobRecord, until: number) => JobRecord,
): Promise<readonly Pick<PendingEvent, "record" | "state">[]> {
  const at = store.now();
  const unread: JobWrite[] = [];
  const read = records.flatMap((record) => {
    try {
      return [{ record, state: replayJob(record) }];
    } catch (error) {
      const message = `${record.id} cannot be read: ${(error as Error).message}`;
      emit(jobEvent("job.problem", record, { at, message }));
      unread.push({ before: record, next: later(record, at + PROBLEM_MS) });
      return [];
    }
  });
  if (unread.length > 0) await store.saveJobs(unread);
  return read;
}

/** The record with another deadline or deletion time. */
function laterRecord(record: JobRecord, at: Instant | undefined): JobRecord {
  return { ...record, version: record.version + 1, ...wakingAt(record.status, at) };
}

/**
 * Deletes a finished Job if it has expired, and otherwise stores its new expiry. Retention may have
 * been raised since the Job finished.
 */
function expire(record: JobRecord, expiresAt: Instant, now: Instant): JobWrite {
  if (expiresAt <= now) return removal(record);
  return { before: record, next: laterRecord(record, expiresAt) };
}

/** The most Jobs that one pass loads and updates, so that other background work gets a turn. */
const PAGE = 200;
/** The most expired Jobs to delete in one call of `store.deleteExpired`. */
const DELETE_PAGE = 5_000;
/** The least wait after a retention pass that was not full, so that expiries are batched. */
const RETENTION_PAUSE_MS = 1_000;
const MAX_RETENTION_PAUSE_MS = 30_000;

/**
 * The poll interval while a locked Job is past its deadline. The store reports only the earliest
 * deadline, so the next one is unknown until then.
 */
const LOCKED_DEADLINE_MS = 500;

/**
 * How long an expired Job is kept, so that a pending `waitFor` in any process can still read it.
 */
export const EXPIRY_LAG_MS = 2_000;

/**
 * The pause after a retention pass. It grows with the duration of the pass, which is slow if, for
 * example, an old snapshot keeps dead rows.
 */
const retentionPauseMs = (tookMs: number): number =>
  Math.min(Math.max(10 * tookMs, RETENTION_PAUSE_MS), MAX_RETENTION_PAUSE_MS);

/** Applies deadlines and deletes expired Jobs. Returns when to run again. */
export async function passTime(runtime: WorkerRuntime, lagMs = 0): Promise<number | undefined> {
  const { store } = runtime;
  const deadlines = await passDeadlines(runtime);
  const now = store.now();
  // Retention runs after the deadlines, so that an error in it delays no deadline.
  const retention = await passRetention(runtime, lagMs);
  if (retention === "more") return now;
  const next = await store.nextWakeAt();
  if (retention === "done" && (next === undefined || next > now)) return next;
  // Expired Jobs that remain are locked by another process, so try again after a pause.
  return Math.min((await nextDeadlineAt(runtime, deadlines)) ?? Infinity, now + RETENTION_PAUSE_MS);
}

/** Chooses the overdue Jobs whose deadlines the caller applies itself. */
export type ExemptJobs = <T extends JobKey & Pick<JobRecord, "worker">>(
  overdue: readonly T[],
) => Promise<readonly T[]>;

/**
 * How long to postpone an overdue Job whose deadline the caller applies itself, so that such Jobs
 * do not fill every page.
 */
const EXEMPT_MS = 10_000;

/** Applies a page of deadlines. Returns when to run again. */
export async function applyDeadlines(
  runtime: WorkerRuntime,
  exemptOf?: ExemptJobs,
): Promise<Instant | undefined> {
  return nextDeadlineAt(runtime, await passDeadlines(runtime, exemptOf));
}

/** Deletes a page of what has expired. Returns when to run again, which may be a little late. */
export async function applyRetention(
  runtime: WorkerRuntime,
  lagMs = 0,
): Promise<Instant | undefined> {
  const { store } = runtime;
  const beganAt = store.now();
  const retention = await passRetention(runtime, lagMs);
  if (retention === "more") return store.now();
  // The next wake time may be a deadline instead of an expiry. An extra pass is cheaper than
  // searching past all deadlines for the next expiry.
  const next = retention === "busy" ? store.now() : await store.nextWakeAt();
  const now = store.now();
  if (next === undefined) return undefined;
  return Math.max(next, now + retentionPauseMs(now - beganAt));
}

interface DeadlinePass {
  readonly beganAt: Instant;
  readonly count: number;
}

async function passDeadlines(runtime: WorkerRuntime, exemptOf?: ExemptJobs): Promise<DeadlinePass> {
  const { store } = runtime;
  const beganAt = store.now();
  const due = await store.overdueJobs(PAGE);
  const exempt = exemptOf === undefined ? [] : await exemptOf(due);
  const others = due.filter((job) => !exempt.includes(job));
  await wakeJobs(runtime, others);
  const later = exempt.map((before) => ({
    before,
    next: laterRecord(before, beganAt + EXEMPT_MS),
  }));
  if (later.length > 0) await store.saveJobs(later);
  return { beganAt, count: due.length };
}

async function nextDeadlineAt(
  { store }: WorkerRuntime,
  { beganAt, count }: DeadlinePass,
): Promise<Instant | undefined> {
  const next = count === PAGE ? store.now() : await store.nextWakeAt("deadlines");
  const isLocked = count === 0 && next !== undefined && next <= beganAt;
  return isLocked ? store.now() + LOCKED_DEADLINE_MS : next;
}

async function passRetention(runtime: WorkerRuntime, lagMs: number): Promise<RetentionProgress> {
  const { store, retention, keep } = runtime;
  await shareKeepDays(runtime);
  const kept = { ...keptJobsOf(retention), keepsLatestRuns: keep.keepsLatestRuns };
  const page = await store.deleteExpired({ ...kept, limit: DELETE_PAGE, lagMs });
  if (page.isBusy) return "busy";
  await wakeJobs(runtime, page.undecided);
  // Sweep only once the backlog of expired Jobs is deleted, or the sweep would read all of them.
  return page.hasMore ? "more" : sweepRetention(runtime);
}

/** Applies the deadline or the expiry of each Job, or corrects its `deadlineAt` or `deleteAt`. */
export async function wakeJobs(runtime: WorkerRuntime, due: readonly JobRecord[]): Promise<void> {
  if (due.length === 0) return;
  const { store } = runtime;
  const now = store.now();
  const events: PendingEvent[] = [];
  const others: JobWrite[] = [];
  const held = await heldKeys(store, due.filter(isFinished));
  const latest = await latestRunKeys(runtime, due.filter(isFinished));
  for (const { record, state } of await readJobs(runtime, due, laterRecord)) {
    const hasTtl = ttlSecondsOf(state.job.spec, state.job.status) !== undefined;
    if (held.has(keyText(record)) || (latest.has(keyText(record)) && !hasTtl)) {
      const until = heldUntil(state.job.completedAt ?? now, now);
      others.push(expire(record, Math.max(until, expiryOf(state, runtime.retention)), now));
      continue;
    }
    const event = { type: "timeReached", at: now } as const;
    const { transition } = advanceJob(record, state, event, runtime.retention);
    if (transition.outcome === "advanced") events.push({ record, state, event });
    else if (isOver(state)) others.push(expire(record, expiryOf(state, runtime.retention), now));
    else others.push({ before: record, next: laterRecord(record, transition.wake?.at) });
  }
  await sendEvents(runtime, events);
  if (others.length > 0) await store.saveJobs(others);
}

/** How long a Job waits before a missing handler is reported. */
const UNCLAIMED_MS = 60_000;

/**
 * Returns a periodic task that emits `work.unknown`, once per handler, if Jobs wait for a handler
 * that no worker has.
 */
export function unknownWork(
  { store, emit }: WorkerRuntime,
  handlers: ReadonlyMap<string, unknown>,
): () => Promise<Instant> {
  const reported = new Set<string>();
  return async () => {
    const at = store.now();
    const workers = await store.flow.workers();
    const served = new Set([...handlers.keys(), ...workers.flatMap(({ works }) => works)]);
    for (const work of served) reported.delete(work);
    for (const { work, since } of await store.queuedWorks([...served])) {
      const isLate = !served.has(work) && since <= at - UNCLAIMED_MS;
      if (!isLate) reported.delete(work);
      if (!isLate || reported.has(work)) continue;
      reported.add(work);
      const waiting = new Date(since).toISOString();
      const head = `Jobs have been waiting for the work ${work} since ${waiting}`;
      const message = `${head}: no worker claims them`;
      emit({ type: "work.unknown", at, work, message });
    }
    return at + UNCLAIMED_MS;
  };
}
