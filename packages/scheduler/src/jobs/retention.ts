import type { Instant } from "@mesh/input";
import { readJob } from "../model/job-state.ts";
import { type JobRecord, type JobWrite, keyText } from "../model/records.ts";
import { expiryOf, keptJobsOf, type Retention } from "../model/writes.ts";
import type { Runtime } from "../runtime/context.ts";
import { partsOf } from "../stores/custom/fallbacks.ts";
import type { Store } from "../stores/store.ts";

const SWEEP_PAGE = 500;
const MIN_INTERVAL_MS = 5_000;
const MAX_INTERVAL_MS = 3_600_000;
/** Another process may finish an old Job with other settings, so the scan restarts this often. */
const RESCAN_MS = 24 * 3_600_000;

/** Whether pages are left, another process is doing the same work, or nothing is left. */
export type RetentionProgress = "more" | "busy" | "done";

interface Progress {
  sweptAt: Instant | undefined;
  scanStartedAt: Instant;
  after: JobRecord | undefined;
}

const progressOf = new WeakMap<Runtime, Progress>();

/**
 * Applies the current retention settings to one page of what was stored under longer ones, and to
 * schedules that are not being decided.
 */
export async function sweepRetention(runtime: Runtime): Promise<RetentionProgress> {
  const { store, keep, retention } = runtime;
  const now = store.now();
  const progress = progressOf.get(runtime) ?? {
    sweptAt: undefined,
    scanStartedAt: now,
    after: undefined,
  };
  progressOf.set(runtime, progress);
  const shortestMs = Math.min(shortestKeepMs(retention), keep.ledgerMs, keep.evidenceMs);
  const intervalMs = Math.max(MIN_INTERVAL_MS, Math.min(shortestMs / 10, MAX_INTERVAL_MS));
  if (progress.sweptAt !== undefined && Math.abs(now - progress.sweptAt) < intervalMs)
    return "done";
  if (Math.abs(now - progress.scanStartedAt) > RESCAN_MS) {
    progress.scanStartedAt = now;
    progress.after = undefined;
  }
  const shortening = await shortenExpiries(runtime, progress);
  if (shortening !== "done") return shortening;
  if (await partsOf(store).pruneHistory(keep, SWEEP_PAGE)) return "more";
  progress.sweptAt = now;
  return "done";
}

/** The keys of those Jobs whose parent or dependent may still read their outcome. */
export async function heldKeys(
  store: Store,
  jobs: readonly JobRecord[],
): Promise<ReadonlySet<string>> {
  return new Set(jobs.length > 0 ? (await partsOf(store).waits.held(jobs)).map(keyText) : []);
}

const shortestKeepMs = (retention: Retention): number =>
  Math.min(...Object.values(keptJobsOf(retention)));

async function shortenExpiries(
  { store, retention }: Runtime,
  progress: Progress,
): Promise<RetentionProgress> {
  const query = { keepMs: shortestKeepMs(retention), after: progress.after, limit: SWEEP_PAGE };
  const records = await partsOf(store).longKeptJobs(query);
  const writes = records.flatMap((before): JobWrite[] => {
    if (retention.mayShorten?.(before.work) === false) return [];
    try {
      const wakeAt = expiryOf(readJob(before), retention);
      if (wakeAt >= (before.wakeAt ?? 0)) return [];
      return [{ before, next: { ...before, version: before.version + 1, wakeAt } }];
    } catch {
      // A newer release wrote it: its stored expiry stands.
      return [];
    }
  });
  // After a conflict, another replica is rewriting the same Jobs: let it go ahead.
  if (writes.length > 0 && (await store.saveJobs(writes)).length < writes.length) return "busy";
  progress.after = records.at(-1) ?? progress.after;
  // A shortened Job may have expired already.
  return records.length === SWEEP_PAGE || writes.length > 0 ? "more" : "done";
}
