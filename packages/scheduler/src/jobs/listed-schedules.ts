import { DEPLOY_MS } from "@mesh/concurrency/internal";
import type { ScheduleChange, ScheduleFacts } from "../model/records.ts";
import { latestByName, withScheduleNotes } from "../model/schedule.ts";
import type { WorkerRuntime } from "../runtime/context.ts";

/**
 * Undoes the removals that another `sync` made while this scheduler had no live worker: before its
 * start, or while its heartbeat was late. Those schedules then stay as long as a worker lists them.
 */
export async function restoreListed({ store, synced }: WorkerRuntime): Promise<void> {
  for (const list of synced.lists) {
    const restore = ({ record }: ScheduleFacts): readonly ScheduleChange[] => {
      const now = store.now();
      const isRecent = now - (record.deletedAt ?? -Infinity) <= DEPLOY_MS;
      if (!isRecent || record.owner !== list.owner) return [];
      const marked = withScheduleNotes(record, { isUnlisted: true });
      return [{ record: { ...marked, deletedAt: undefined, wakeAt: now } }];
    };
    await store.editSchedules(list, (stored) => ({
      answer: undefined,
      changes: [...latestByName(stored).values()].flatMap(restore),
    }));
  }
}
