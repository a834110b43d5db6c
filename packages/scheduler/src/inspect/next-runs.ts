import { nextOccurrenceOf } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import type { ScheduleRecord } from "../model/records.ts";
import { recoveredState, scheduleNotesOf } from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";

/**
 * Each schedule's next occurrence that will get a run. Only after a clock that was ahead does that
 * cost a statement, which reads the occurrences that have run early.
 */
export async function nextRunTimes(
  { store, zones }: Runtime,
  records: readonly ScheduleRecord[],
): Promise<readonly (Instant | undefined)[]> {
  const now = store.now();
  const early = records.filter((record) => record.baseAt > now || scheduleNotesOf(record).isAhead);
  const rows = Map.groupBy(await store.ledgerAhead(early), ({ scheduleUid }) => scheduleUid);
  return records.map((record) => {
    try {
      const { schedule, decided } = recoveredState(record, rows.get(record.uid) ?? [], now);
      return nextOccurrenceOf(schedule, { now, zones, decided });
    } catch {
      // Its next evaluation stores the error as its `problem`.
      return undefined;
    }
  });
}
