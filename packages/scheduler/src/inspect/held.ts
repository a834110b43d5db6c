// The occurrences that are due but wait, and the run that they wait for.

import { allowsOverlap, type Held, heldOccurrences } from "@mesh/concurrency/internal";
import { isActive } from "../model/phase.ts";
import { byKeyText, type JobRecord, keyText, type ScheduleRecord } from "../model/records.ts";
import { runKeysOf } from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import { readableState, unlessInvalid } from "./views.ts";

/** The most blocked runs of a schedule that are counted. */
const MAX_BLOCKED = 1_000;

/** The held occurrences of each schedule, in one statement at most. */
export async function findHeld(
  { store, zones }: Runtime,
  schedules: readonly ScheduleRecord[],
  { areAllPaused = false } = {},
): Promise<readonly (Held | undefined)[]> {
  const found = await store.blockedOccurrences(schedules, MAX_BLOCKED + 1);
  const blockedOf = Map.groupBy(found, ({ scheduleUid }) => scheduleUid);
  const now = store.now();
  return schedules.map((record) => {
    const state = readableState(record.state);
    // Otherwise an occurrence that is due is about to be decided, or overdue.
    const isPaused = areAllPaused || state?.spec.suspended;
    const holds = record.waitsForRun || record.blockedBy !== undefined || isPaused;
    if (state === undefined || !holds) return undefined;
    const blocked = (blockedOf.get(record.uid) ?? []).map(({ at }) => at);
    return unlessInvalid(() => heldOccurrences(state, { now, blocked, limit: MAX_BLOCKED, zones }));
  });
}

/** What is held in a schedule, and the run that must end before the next one starts. */
export async function waitingOf(
  runtime: Runtime,
  record: ScheduleRecord,
): Promise<{ readonly held?: Held | undefined; readonly runId?: string | undefined }> {
  const areAllPaused = (await runtime.store.pause()) !== undefined;
  const [held] = await findHeld(runtime, [record], { areAllPaused });
  const runId = held || record.waitsForRun ? await awaitedRunOf(runtime, record) : undefined;
  return { runId, held: held && { ...held, ...(runId && { runId }) } };
}

async function awaitedRunOf(runtime: Runtime, record: ScheduleRecord): Promise<string | undefined> {
  if (record.blockedBy !== undefined) return record.blockedBy;
  if (record.waitsForRun) return runKeysOf(record)[0]?.id;
  // The end of a run does not wake a suspended schedule, so a listed run may have ended.
  if (allowsOverlap(readableState(record.state)?.spec ?? {})) return undefined;
  return (await loadListedRuns(runtime, [record]))(record).find(isActive)?.id;
}

/** Loads the runs that the schedules list. Returns the function that gives each one's. */
export async function loadListedRuns(
  { store }: Runtime,
  schedules: readonly ScheduleRecord[],
): Promise<(schedule: ScheduleRecord) => readonly JobRecord[]> {
  const keys = schedules.flatMap(runKeysOf);
  const loaded = byKeyText(keys.length === 0 ? [] : await store.loadJobs(keys));
  return (schedule) => runKeysOf(schedule).flatMap((key) => loaded.get(keyText(key)) ?? []);
}
