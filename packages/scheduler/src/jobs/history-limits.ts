import { factsOf, historyOf, type RunHistory } from "../model/job-state.ts";
import { type JobWrite, keyText, type ScheduleChange } from "../model/records.ts";
import { removal } from "../model/writes.ts";
import type { Runtime } from "../runtime/context.ts";
import { partsOf } from "../stores/custom/fallbacks.ts";
import { unlockedOf } from "../stores/internal.ts";
import type { Store } from "../stores/store.ts";
import { heldKeys } from "./retention.ts";

/** Runs are deleted in pages, and only so many at a time that other work does not wait long. */
const PAGE = 200;
const MAX_PAGES = 25;

/** Applies the history limits of the schedules whose runs these writes have ended. */
export async function applyHistoryLimits(
  { store }: Runtime,
  writes: readonly JobWrite[],
): Promise<void> {
  const limits = new Map<string, RunHistory | undefined>();
  for (const { endsRun, before } of writes) {
    if (endsRun && before.scheduleUid) limits.set(before.scheduleUid, factsOf(before).history);
  }
  // The limits that a run was created with count only if its schedule was removed.
  for (const { uid, state } of await partsOf(store).loadSchedules([...limits.keys()])) {
    limits.set(uid, readHistory(state));
  }
  for (const [uid, history] of limits) await deleteOldRuns(store, uid, history);
}

/**
 * Applies history limits after decisions. One can end a run, and one follows each edit, which may
 * have lowered a limit. If it creates a run, the end of that run will do it.
 */
export async function applyLimitsOfDecided(
  { store }: Runtime,
  changes: readonly ScheduleChange[],
): Promise<void> {
  for (const { record, jobs, writes = [] } of changes) {
    if (record.problem !== undefined || record.deletedAt !== undefined) continue;
    const state = JSON.parse(record.state);
    const mayBeLowered = state.generation > 1 && jobs?.length === 0;
    if (mayBeLowered || writes.some(({ endsRun }) => endsRun)) {
      await deleteOldRuns(store, record.uid, historyOf(state));
    }
  }
}

/** A schedule that cannot be read reports that when it is decided, and its runs still end. */
function readHistory(state: string): RunHistory | undefined {
  try {
    return historyOf(JSON.parse(state));
  } catch {
    return undefined;
  }
}

async function deleteOldRuns(
  store: Store,
  scheduleUid: string,
  history: RunHistory | undefined,
): Promise<void> {
  for (const outcome of ["succeeded", "failed"] as const) {
    let keep = history?.[outcome];
    if (keep === undefined) continue;
    for (let page = 0; page < MAX_PAGES; page += 1) {
      const old = await partsOf(store).listOldRuns({ scheduleUid, outcome, keep, limit: PAGE });
      const held = await heldKeys(store, old);
      const free = await unlockedOf(
        store,
        old.filter((run) => !held.has(keyText(run))),
      );
      if (free.length > 0) await store.saveJobs(free.map(removal));
      keep += old.length - free.length;
      if (old.length < PAGE) break;
    }
  }
}
