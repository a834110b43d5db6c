// A stored pause stops later claims. This file stops the Jobs that a worker already has, or that
// are on their way to it.

import type { RateLimit } from "../handlers/attempt/rate-limit.ts";
import { refusalOf } from "../jobs/rate-limits.ts";
import { NO_GROUP } from "../model/flow-keys.ts";
import { flowOf } from "../model/job-state.ts";
import type { JobRecord } from "../model/records.ts";
import { waitAtMost } from "../runtime/clock.ts";
import type { Scope } from "../stores/flow.ts";
import { findQueue, queueOf } from "./queues.ts";
import { siblingsOf } from "./siblings.ts";
import type { PauseMark, WorkerState } from "./state.ts";

/** After this time the Job is snoozed without its pause. */
const MAX_WRITE_MS = 5_000;

/** Stores the pause of a `RateLimitError`. Meanwhile this process claims nothing of the queue. */
export async function pauseFor(
  worker: WorkerState,
  record: JobRecord,
  limit: RateLimit,
): Promise<boolean> {
  const refusal = refusalOf(record, queueOf(worker.queues, record).name, limit);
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
  for (const sibling of workers) sibling.wakeQueue(scope.work);
  return isStored;
}

/** Releases the reserved Jobs of a scope that was just paused, and those of claims under way. */
export function followPause(worker: WorkerState, scope: Scope): void {
  if (findQueue(worker.queues, scope.work) === undefined) return;
  const before = worker.pauseMark;
  worker.pauseMark = {};
  before.next = { scope, mark: worker.pauseMark };
  worker.releaseReserved((record) => isPausedSince(worker, before, record));
}

/** Whether the Job's queue or group was paused since `mark` was the worker's `pauseMark`. */
export function isPausedSince(worker: WorkerState, mark: PauseMark, record: JobRecord): boolean {
  for (let { next } = mark; next !== undefined; next = next.mark.next) {
    const { work, groupKey } = next.scope;
    if (findQueue(worker.queues, work) !== queueOf(worker.queues, record)) continue;
    if (groupKey === NO_GROUP || groupKey === flowOf(record).groupKey) return true;
  }
  return false;
}
