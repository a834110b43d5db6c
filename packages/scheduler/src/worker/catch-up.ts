import { followAllNotices } from "../jobs/resolver.ts";
import type { AttemptEnding } from "../jobs/transitions.ts";
import { isChild, storedState } from "../model/job-state.ts";
import type { ActiveExecution, WorkerState } from "./state.ts";

// The end of a child can wake its parent, and the end of a parent cancels its children. Both happen
// in the background, while a worker claims on. A worker with one slot does them before its next
// claim instead, so which Jobs of a tree start, and in what order, does not depend on timing.

/**
 * Whether the execution keeps its slot until `catchUp` has run. With prefetch, a child that
 * succeeds does not, because that would cost a list of short children several statements for each.
 */
export function needsCatchUp(
  { concurrency, prefetch, isStopped }: WorkerState,
  { record }: ActiveExecution,
  { status, snooze }: AttemptEnding,
): boolean {
  if (concurrency > 1 || isStopped) return false;
  if (!prefetch && (isChild(record) || status !== "stopped")) return true;
  const hasWaited = storedState(record).tasks?.some(({ snoozedAt }) => snoozedAt !== undefined);
  return hasWaited || snooze?.waits !== undefined || (isChild(record) && status !== "stopped");
}

/** Wakes parents and cancels orphans, and then wakes every queue that has a due Job. */
export async function catchUp(worker: WorkerState): Promise<void> {
  const { runtime } = worker;
  // A parent that has been woken goes before the prefetched Jobs.
  if (await followAllNotices(runtime)) worker.releaseReserved(() => true);
  for (const { work, since } of await runtime.store.queuedWorks()) {
    if (since <= runtime.store.now()) worker.wakeQueue(work);
  }
}
