// The end of a run only notes its schedule in memory. A pass then deletes the old runs of a page of
// noted schedules, in a number of statements that does not depend on the size of the page. A crash
// loses the notes, and leaves those runs to the schedule's next run or to retention.

import type { Instant } from "@mesh/input";
import { isStateError } from "@mesh/jobs";
import { isStoreError } from "../errors/errors.ts";
import { factsOf, historyOf, type RunHistory, storedState } from "../model/job-state.ts";
import { type JobRecord, type JobWrite, keyText, type ScheduleChange } from "../model/records.ts";
import { removal } from "../model/writes.ts";
import { systemClock } from "../runtime/clock.ts";
import type { WorkerRuntime } from "../runtime/context.ts";
import { type Loop, noteFailure, startLoop } from "../runtime/loop.ts";
import { unlockedOf } from "../stores/batches.ts";
import { isCutBySize, type OldRunFilter, outcomeOfRun } from "../stores/listing.ts";
import { heldKeys, latestRunKeys } from "./retention.ts";

/** The schedules of one page, and the most runs that one statement reads for all of them. */
const PAGE = 250;
const MAX_READ = 1_000;
/** The most runs with one outcome that a pass examines for a schedule. */
const MAX_EXAMINED = 5_000;
/**
 * How long the loop keeps a run that has ended, so that `waitFor` in any process can still read it.
 * The runs that end meanwhile share the next page.
 */
const LAG_MS = 500;

/** A schedule's uid, and the limits to apply if the schedule has been removed. */
type Note = readonly [string, RunHistory | undefined];

/** Notes the schedules whose runs these writes have ended. */
export function noteEndedRuns(runtime: WorkerRuntime, writes: readonly JobWrite[]): Promise<void> {
  const notes = writes.flatMap(({ endsRun, before }): Note[] =>
    endsRun && before.scheduleUid ? [[before.scheduleUid, factsOf(before).history]] : [],
  );
  return addNotes(runtime, notes);
}

/**
 * Notes the schedules whose decisions ended a run, or may follow an edit that lowered a limit. The
 * latter is skipped if the decision created a run, whose end notes the schedule.
 */
export function noteDecided(
  runtime: WorkerRuntime,
  changes: readonly ScheduleChange[],
): Promise<void> {
  const notes = changes.flatMap(({ record, jobs, writes = [] }): Note[] => {
    if (record.problem !== undefined || record.deletedAt !== undefined) return [];
    const state = JSON.parse(record.state);
    const history = historyOf(state);
    const mayBeLowered = state.generation > 1 && jobs?.length === 0;
    const mayExceed = mayBeLowered || writes.some(({ endsRun }) => endsRun);
    return history && mayExceed ? [[record.uid, history]] : [];
  });
  return addNotes(runtime, notes);
}

/** Starts the loop that trims the noted schedules. Its `stop` trims those that are left. */
export function startTrimmer(runtime: WorkerRuntime): Loop {
  const { store, untrimmed } = runtime;
  /** Once the monotonic clock is at `from`, the runs that ended by `endedBy` may be deleted. */
  let lag: { readonly endedBy: Instant; readonly from: number } | undefined;
  const pass = async (): Promise<Instant | undefined> => {
    if (untrimmed.schedules.size === 0) {
      lag = undefined;
      return undefined;
    }
    lag ??= { endedBy: store.now(), from: systemClock.elapsed() + LAG_MS };
    const waitMs = Math.ceil(lag.from - systemClock.elapsed());
    if (waitMs > 0) return store.now() + waitMs;
    if ((await trimPage(runtime, lag.endedBy)) < PAGE) lag = undefined;
    return store.now();
  };
  const loop = startLoop(runtime, pass);
  untrimmed.wakers.add(loop.wake);
  return {
    wake: loop.wake,
    async stop() {
      untrimmed.wakers.delete(loop.wake);
      await loop.stop();
      await trimAll(runtime).catch((error) => noteFailure(runtime, pass, error));
      runtime.failing.delete(pass);
    },
  };
}

/** Without a loop, as in a script that cancels a run, the caller waits for the pass. */
async function addNotes(runtime: WorkerRuntime, notes: readonly Note[]): Promise<void> {
  if (notes.length === 0) return;
  const { schedules, wakers } = runtime.untrimmed;
  const wasEmpty = schedules.size === 0;
  for (const [uid, history] of notes) schedules.set(uid, history);
  if (wakers.size === 0) await trimAll(runtime);
  else if (wasEmpty) for (const wake of wakers) wake();
}

/** Trims the schedules that are noted now, including those of a page in progress. */
async function trimAll(runtime: WorkerRuntime): Promise<void> {
  let left = runtime.untrimmed.schedules.size;
  do {
    await trimPage(runtime);
    left -= PAGE;
  } while (left > 0);
}

/**
 * Trims the schedules that were noted first, and returns the number of those that are done. One
 * with an old run that ended after `endedBy` stays noted.
 */
function trimPage(runtime: WorkerRuntime, endedBy: Instant = Infinity): Promise<number> {
  const { schedules, exclusively } = runtime.untrimmed;
  return exclusively(async () => {
    const page = new Map(schedules.entries().take(PAGE));
    // A run that ends during the pass notes its schedule again.
    for (const uid of page.keys()) schedules.delete(uid);
    if (page.size === 0) return 0;
    const noteAgain = (uids: Iterable<string>): void => {
      for (const uid of uids) if (!schedules.has(uid)) schedules.set(uid, page.get(uid));
    };
    try {
      const unfinished = await deleteOldRuns(runtime, await filtersOf(runtime, page), endedBy);
      noteAgain(unfinished);
      return page.size - unfinished.size;
    } catch (error) {
      // Any other error would recur, and hold back the schedules that are noted later.
      if (isStoreError(error)) noteAgain(page.keys());
      throw error;
    }
  });
}

/** One filter for each limit. A schedule's current limits replace those that were noted. */
async function filtersOf(
  { store }: WorkerRuntime,
  noted: ReadonlyMap<string, RunHistory | undefined>,
): Promise<readonly OldRunFilter[]> {
  const limits = new Map(noted);
  for (const { uid, state } of await store.loadSchedules([...noted.keys()])) {
    limits.set(uid, readHistory(state));
  }
  return [...limits].flatMap(([scheduleUid, history]) =>
    (["succeeded", "failed"] as const).flatMap((outcome) => {
      const keep = history?.[outcome];
      return keep === undefined ? [] : { scheduleUid, outcome, keep };
    }),
  );
}

/**
 * The history limits of a stored schedule, or undefined if it cannot be read. That error is
 * reported when the schedule is decided.
 */
function readHistory(state: string): RunHistory | undefined {
  try {
    return historyOf(JSON.parse(state));
  } catch {
    return undefined;
  }
}

/**
 * Each round reads an equal share of runs for each filter, and repeats those that fill theirs.
 * Returns the uids of the schedules with a run that was kept because it ended after `endedBy`.
 */
async function deleteOldRuns(
  runtime: WorkerRuntime,
  filters: readonly OldRunFilter[],
  endedBy: Instant,
): Promise<ReadonlySet<string>> {
  const { store } = runtime;
  const unfinished = new Set<string>();
  // An end in the future follows a correction of the clock, and is not recent.
  const isRecent = (run: JobRecord): boolean => {
    const endedAt = storedState(run).job?.completedAt ?? run.endedAt ?? -Infinity;
    return endedAt > endedBy && endedAt <= store.now() + LAG_MS;
  };
  const keepsNone = new Set(filters.filter(({ keep }) => keep === 0).map(keyOfFilter));
  let left = filters.map((filter) => ({ ...filter, examined: 0 }));
  while (left.length > 0) {
    const share = Math.floor(MAX_READ / left.length);
    const old = await store.listOldRuns(left, share);
    // Keep the latest run even if a cancelled run or a backfill is newer, unless the limit is 0.
    const mayBeLatest = old.filter((run) => !keepsNone.has(filterKeyOfRun(run)));
    const latest = await latestRunKeys(runtime, mayBeLatest);
    const held = await heldKeys(store, old);
    const unneeded = old.filter((run) => !held.has(keyText(run)) && !latest.has(keyText(run)));
    for (const run of unneeded.filter(isRecent)) unfinished.add(run.scheduleUid as string);
    const due = unneeded.filter((run) => !isRecent(run));
    const writes = (await unlockedOf(store, due)).flatMap(removalIfReadable);
    if (writes.length > 0) await store.saveJobs(writes);

    const removed = new Set(writes.map(({ before }) => before));
    const byFilter = Map.groupBy(old, filterKeyOfRun);
    const isCut = isCutBySize(old);
    left = left.flatMap((filter) => {
      const own = byFilter.get(keyOfFilter(filter)) ?? [];
      const examined = filter.examined + own.length;
      if ((own.length < share && !isCut) || examined >= MAX_EXAMINED) return [];
      const keep = filter.keep + own.filter((run) => !removed.has(run)).length;
      return { ...filter, keep, examined };
    });
  }
  return unfinished;
}

const keyOfFilter = ({ scheduleUid, outcome }: OldRunFilter): string => `${scheduleUid} ${outcome}`;

const filterKeyOfRun = (run: JobRecord): string => `${run.scheduleUid} ${outcomeOfRun(run)}`;

/** A run that a newer release wrote must not keep the rest of its page from being deleted. */
function removalIfReadable(run: JobRecord): JobWrite | readonly [] {
  try {
    return removal(run);
  } catch (error) {
    if (isStateError(error)) return [];
    throw error;
  }
}
