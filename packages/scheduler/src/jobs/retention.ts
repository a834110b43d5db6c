// A Job's expiry is stored when it ends, so after `keepDays` is lowered, a sweep must shorten the
// stored expiries. The sweep examines each Job once it is older than the setting for its status,
// when most Jobs are deleted already. Its position is stored, so that other processes continue it.

import { createHash } from "node:crypto";
import type { Instant } from "@mesh/input";
import { isKept, readJob } from "../model/job-state.ts";
import { isFinished } from "../model/phase.ts";
import { type JobRecord, type JobWrite, keyText } from "../model/records.ts";
import { expiryOf, keepSecondsOf, keptJobsOf, type Retention } from "../model/writes.ts";
import type { WorkerRuntime } from "../runtime/context.ts";
import { loadableBatches, unlockedOf } from "../stores/batches.ts";
import type { WriteStore } from "../stores/store.ts";
import type { SweepPage, SweepPosition } from "../stores/sweeps.ts";

/** The most Jobs that one pass of the retention sweep examines. */
const EXAMINED_JOBS = 2_000;
const PAGE = 500;
const MIN_INTERVAL_MS = 5_000;
const MAX_INTERVAL_MS = 3_600_000;
/**
 * The sweep starts over this often, because a process with other retention settings may finish a
 * Job that the sweep has already passed.
 */
const RESTART_MS = 24 * 3_600_000;

/** Whether pages are left, another process is doing the same work, or nothing is left. */
export type RetentionProgress = "more" | "busy" | "done";

const sweptAt = new WeakMap<WorkerRuntime, Instant>();

/**
 * Applies the current retention settings to one page of Jobs that were stored with a later expiry,
 * and prunes the history of schedules, including those that get no decisions, such as suspended
 * ones.
 */
export async function sweepRetention(runtime: WorkerRuntime): Promise<RetentionProgress> {
  const { store, keep, retention } = runtime;
  const now = store.now();
  const periods = [...Object.values(keptJobsOf(retention)), keep.ledgerMs, keep.evidenceMs];
  const intervalMs = Math.max(
    MIN_INTERVAL_MS,
    Math.min(Math.min(...periods) / 10, MAX_INTERVAL_MS),
  );
  if (Math.abs(now - (sweptAt.get(runtime) ?? -Infinity)) < intervalMs) return "done";

  const { sweeps } = store;
  const settings = digestOf([periods, runtime.ownDays, retention.scope?.()]);
  const stored = await sweeps.positions(settings);
  const positionOf = (subject: string, maxAgeMs: number): SweepPosition | undefined =>
    stored.find((one) => one.subject === subject && Math.abs(now - one.startedAt) < maxAgeMs);
  const save = (position: SweepPosition): Promise<void> =>
    sweeps.save(settings, position, now - RESTART_MS);
  for (const status of ["succeeded", "failed", "cancelled"] as const) {
    // A default is no request to delete what was stored with a longer retention.
    if (runtime.ownDays[status] === undefined) continue;
    const { startedAt = now, throughAt = Number.MIN_SAFE_INTEGER } =
      positionOf(status, RESTART_MS) ?? {};
    const keepMs = keepSecondsOf(retention, status) * 1000;
    const page = await sweeps.examine({ status, keepMs, after: throughAt, limit: EXAMINED_JOBS });
    if (page === undefined) continue;
    const progress = await shortenExpiries(runtime, page);
    if (progress !== "busy") await save({ subject: status, startedAt, throughAt: page.throughAt });
    if (progress !== "done") return progress;
  }
  if (positionOf("history", intervalMs) === undefined) {
    if (await store.pruneHistory(keep, PAGE)) return "more";
    await save({ subject: "history", startedAt: now, throughAt: now });
  }
  sweptAt.set(runtime, now);
  return "done";
}

/** The keys of those Jobs whose parent or dependent may still read their outcome. */
export async function heldKeys(
  store: WriteStore,
  jobs: readonly JobRecord[],
): Promise<ReadonlySet<string>> {
  return new Set(jobs.length > 0 ? (await store.waits.held(jobs)).map(keyText) : []);
}

/**
 * The keys of those Jobs that retention must keep: the latest runs of a schedule, and Jobs that a
 * user asked to keep.
 */
export async function latestRunKeys(
  { store, keep }: WorkerRuntime,
  jobs: readonly JobRecord[],
): Promise<ReadonlySet<string>> {
  const mayBeKept = (job: JobRecord): boolean => job.scheduleUid !== undefined || isKept(job);
  const runs = keep.keepsLatestRuns ? jobs.filter(mayBeKept) : [];
  return new Set(runs.length > 0 ? (await store.latestRuns(runs)).map(keyText) : []);
}

const digestOf = (value: unknown): string =>
  createHash("sha256").update(JSON.stringify(value)).digest("base64url").slice(0, 22);

async function shortenExpiries(
  { store, retention }: WorkerRuntime,
  { jobs, hasMore }: SweepPage,
): Promise<RetentionProgress> {
  const own = jobs.filter(({ work }) => retention.mayShorten?.(work) !== false);
  let hasShortened = false;
  for (const keys of await loadableBatches(store, own, PAGE)) {
    const records = await store.loadJobs(keys);
    const all = records.filter(isFinished).flatMap((record) => shortened(record, retention));
    const free = new Set(
      await unlockedOf(
        store,
        all.map(({ before }) => before),
      ),
    );
    const writes = all.filter(({ before }) => free.has(before));
    if (writes.length === 0) continue;
    // After a conflict, another replica is rewriting the same Jobs: let it go ahead.
    if ((await store.saveJobs(writes)).length < writes.length) return "busy";
    hasShortened = true;
  }
  // Ask for another pass after shortening an expiry, because that Job may be due for deletion.
  return hasMore || hasShortened ? "more" : "done";
}

function shortened(before: JobRecord, retention: Retention): readonly JobWrite[] {
  try {
    const deleteAt = expiryOf(readJob(before), retention);
    if (deleteAt >= (before.deleteAt ?? 0)) return [];
    return [{ before, next: { ...before, version: before.version + 1, deleteAt } }];
  } catch {
    // A newer release wrote a state that cannot be read, so keep the Job's stored expiry.
    return [];
  }
}
