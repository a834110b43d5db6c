import { factsOf, historyOf, type RunHistory } from "../model/job-state.ts";
import { type JobWrite, keyText, type ScheduleChange } from "../model/records.ts";
import { removal } from "../model/writes.ts";
import type { Runtime } from "../runtime/context.ts";
import { unlockedOf } from "../stores/batches.ts";
import { isCutBySize } from "../stores/listing.ts";
import { heldKeys, latestRunKeys } from "./retention.ts";

/** Old runs are deleted in a bounded number of pages, so that other work does not wait long. */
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
  // A schedule's current limits replace those stored with its run, which remain in use only if the
  // schedule was removed.
  for (const { uid, state } of await store.loadSchedules([...limits.keys()])) {
    limits.set(uid, readHistory(state));
  }
  for (const [uid, history] of limits) await deleteOldRuns(runtime, uid, history);
}

/**
 * Applies history limits after schedule decisions that ended a run, or that may follow an edit that
 * lowered a limit. The latter is skipped if the decision created a run, whose end applies them.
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

/**
 * The history limits of a stored schedule, or undefined if it cannot be read. That error is
 * reported when the schedule is decided, and must not keep its runs from ending.
 */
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
      const old = await store.listOldRuns({ scheduleUid, outcome, keep, limit: PAGE });
      // Keep the latest run even if a cancelled run or a backfill is newer, unless the limit is 0.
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
