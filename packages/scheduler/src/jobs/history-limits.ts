import { partsOf } from "../compat/fallbacks.ts";
import { factsOf, historyOf, type RunHistory } from "../model/job-state.ts";
import { type JobWrite, keyText, type ScheduleChange } from "../model/records.ts";
import { removal } from "../model/writes.ts";
import type { Runtime } from "../runtime/context.ts";
import { unlockedOf } from "../stores/internal.ts";
import { isCutBySize } from "../stores/listing.ts";
import { heldKeys, latestRunKeys } from "./retention.ts";

/** Runs are deleted in pages, and only so many at a time that other work does not wait long. */
const PAGE = 200;
const MAX_PAGES = 25;

/** Applies the history limits of the schedules whose runs these writes have ended. */
export async function applyHistoryLimits(
  runtime: Runtime,
  writes: readonly JobWrite[],
): Promise<void> {
  const { store } = runtime;
  const limits = new Map<string, RunHistory | undefined>();
  for (const { endsRun, before } of writes) {
    if (endsRun && before.scheduleUid) limits.set(before.scheduleUid, factsOf(before).history);
  }
  // The limits that a run was created with count only if its schedule was removed.
  for (const { uid, state } of await partsOf(store).loadSchedules([...limits.keys()])) {
    limits.set(uid, readHistory(state));
  }
  for (const [uid, history] of limits) await deleteOldRuns(runtime, uid, history);
}

/**
 * Applies history limits after decisions. One can end a run, and one follows each edit, which may
 * have lowered a limit. If it creates a run, the end of that run will do it.
 */
export async function applyLimitsOfDecided(
  runtime: Runtime,
  changes: readonly ScheduleChange[],
): Promise<void> {
  for (const { record, jobs, writes = [] } of changes) {
    if (record.problem !== undefined || record.deletedAt !== undefined) continue;
    const state = JSON.parse(record.state);
    const mayBeLowered = state.generation > 1 && jobs?.length === 0;
    if (mayBeLowered || writes.some(({ endsRun }) => endsRun)) {
      await deleteOldRuns(runtime, record.uid, historyOf(state));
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
  runtime: Runtime,
  scheduleUid: string,
  history: RunHistory | undefined,
): Promise<void> {
  const { store } = runtime;
  for (const outcome of ["succeeded", "failed"] as const) {
    let keep = history?.[outcome];
    if (keep === undefined) continue;
    for (let page = 0; page < MAX_PAGES; page += 1) {
      const old = await partsOf(store).listOldRuns({ scheduleUid, outcome, keep, limit: PAGE });
      // A cancelled run or a backfill must not displace the latest run. A limit of 0 keeps none.
      const latest = history?.[outcome] === 0 ? [] : await latestRunKeys(runtime, old);
      const held = new Set([...(await heldKeys(store, old)), ...latest]);
      const free = await unlockedOf(
        store,
        old.filter((run) => !held.has(keyText(run))),
      );
      if (free.length > 0) await store.saveJobs(free.map(removal));
      keep += old.length - free.length;
      if (old.length < PAGE && !isCutBySize(old)) break;
    }
  }
}
