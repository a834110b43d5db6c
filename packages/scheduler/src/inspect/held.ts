// The occurrences that are due but wait, and the run that they wait for.

import { type Held, heldOccurrences } from "@mesh/concurrency/internal";
import { factsOf } from "../model/job-state.ts";
import { fillsGaps, isActive, isRequestedRun } from "../model/phase.ts";
import {
  BLOCKED_RUNS,
  byKeyText,
  type JobRecord,
  keyText,
  type ScheduleRecord,
} from "../model/records.ts";
import { runKeysOf } from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import { readableState, unlessInvalid } from "./views.ts";

/** What waits in a schedule. */
export interface Waiting {
  /** The records of its listed runs. */
  readonly runs: readonly JobRecord[];
  /** The run that must end before the next one starts. */
  readonly runId?: string | undefined;
  readonly held?: Held | undefined;
}

/** What waits in each schedule, by its uid. The number of statements is that for one schedule. */
export async function findWaiting(
  { store, zones }: Runtime,
  schedules: readonly ScheduleRecord[],
): Promise<ReadonlyMap<string, Waiting>> {
  const keys = schedules.flatMap(runKeysOf);
  const loaded = byKeyText(keys.length === 0 ? [] : await store.loadJobs(keys));
  // Triggers and reruns can be ahead of the first blocked occurrence.
  const blockedOf = Map.groupBy(
    (await store.blockedRuns(schedules, BLOCKED_RUNS)).filter((run) => !fillsGaps(run)),
    ({ scheduleUid = "" }) => scheduleUid,
  );
  const now = store.now();
  const waitingIn = (record: ScheduleRecord): Waiting => {
    const listed = runKeysOf(record);
    const runs = listed.flatMap((key) => loaded.get(keyText(key)) ?? []);
    const state = readableState(record.state);
    const next = blockedOf.get(record.uid)?.find((run) => !isRequestedRun(run));
    const blocked = next && {
      occurrenceAt: factsOf(next).scheduledAt ?? next.createdAt,
      createdAt: next.createdAt,
    };
    const isSerial = (state?.spec.concurrencyPolicy ?? "Allow") !== "Allow";
    const holder = record.waitsForRun ? listed[0] : isSerial ? runs.find(isActive) : undefined;
    const runId = record.blockedBy ?? holder?.id;
    // Otherwise an occurrence that is due is about to be decided, or overdue.
    const holds = record.waitsForRun || record.blockedBy !== undefined || state?.spec.suspended;
    const found =
      state && holds && unlessInvalid(() => heldOccurrences(state, { now, blocked, zones }));
    if (found) return { runs, runId, held: { ...found, ...(runId && { runId }) } };
    return record.waitsForRun ? { runs, runId } : { runs };
  };
  return new Map(schedules.map((record) => [record.uid, waitingIn(record)]));
}

/** What waits in one schedule. */
export const waitingOf = async (runtime: Runtime, record: ScheduleRecord): Promise<Waiting> =>
  (await findWaiting(runtime, [record])).get(record.uid) as Waiting;
