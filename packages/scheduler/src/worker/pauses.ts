// A stored pause stops later claims. This file applies a pause to the Jobs that a worker has
// already reserved, or is claiming at that moment.

import type { RateLimit } from "../handlers/execution/rate-limit.ts";
import { refusalOf } from "../jobs/rate-limits.ts";
import { NO_GROUP } from "../model/flow-keys.ts";
import { flowOf } from "../model/job-state.ts";
import type { JobRecord } from "../model/records.ts";
import { waitAtMost } from "../runtime/clock.ts";
import type { Scope } from "../stores/flow.ts";
import { findQueue, queueOf } from "./queues.ts";
import { siblingsOf } from "./siblings.ts";
import type { PauseMark, WorkerState } from "./state.ts";

/**
 * How long to wait for a pause to be stored. After that, the rate-limited Job is snoozed anyway.
 */
const MAX_WRITE_MS = 5_000;

/**
 * Stores the pause that a `RateLimitError` asks for, and returns whether it was stored. During the
 * write, this process claims no Job of that queue.
 */
export async function pauseFor(
  worker: WorkerState,
  record: JobRecord,
  limit: RateLimit,
): Promise<boolean> {
  const refusal = refusalOf(worker.runtime, record, limit);
  const { scope } = refusal;
  const { workers, pausing } = siblingsOf(worker);
  pausing.add(scope);
  for (const sibling of workers) followPause(sibling, scope);
  let isStored = false;
  const writing = worker.pause(refusal).then((result) => {
    isStored = result;
  });
  await waitAtMost(writing, MAX_WRITE_MS, worker.clock);
  pausing.delete(scope);
  for (const sibling of workers) sibling.wakeQueue(scope.queue);
  return isStored;
}

/**
 * Applies a new pause of a queue or group: releases its reserved and gathered Jobs, and records the
 * pause so that claims in flight release their Jobs too.
 */
export function followPause(worker: WorkerState, scope: Scope): void {
  if (findQueue(worker.queues, scope.queue) === undefined) return;
  const before = worker.pauseMark;
  worker.pauseMark = {};
  before.next = { scope, mark: worker.pauseMark };
  worker.releaseReserved((record) => isPausedSince(worker, before, record));
  worker.batches.release(({ record }) => isPausedSince(worker, before, record));
}

/** Whether the worker has learned of a pause of the Job's queue or group after the point `mark`. */
export function isPausedSince(worker: WorkerState, mark: PauseMark, record: JobRecord): boolean {
  for (let { next } = mark; next !== undefined; next = next.mark.next) {
    const { queue: work, groupKey } = next.scope;
    if (findQueue(worker.queues, work) !== queueOf(worker.queues, record)) continue;
    if (groupKey === NO_GROUP || groupKey === flowOf(record).groupKey) return true;
  }
  return false;
}
