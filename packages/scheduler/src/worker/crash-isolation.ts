import { crashIsolationMs } from "@mesh/jobs";
import { withoutClaim } from "../model/writes.ts";
import type { ClaimedJob, Running, WorkerState } from "./state.ts";

const MIN_DELAY_MS = 500;
const MAX_DELAY_MS = 30_000;

/**
 * The claimed Jobs that may start. A process runs one suspect of a crash at a time, so that a Job
 * that kills its process does not take the same neighbours with it on every retry. Other suspects
 * are given back before anything starts, and are charged nothing.
 */
export async function deferSuspects(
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
  const { id: jobId, namespace, work } = isolated.record;
  const message = `Jobs that may have crashed a worker run one at a time, and wait for ${jobId}`;
  runtime.emit({
    type: "worker.stalled",
    at: runtime.store.now(),
    namespace,
    jobId,
    work,
    message,
  });
}
