import { baseOf, nextOccurrenceOf } from "@mesh/concurrency";
import { spreadOffsetMs, timesOf } from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import { type Mark, overdueSince } from "@mesh/views";
import { stateOf } from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import type { Buckets, DueSchedule } from "../stores/listing.ts";
import { cached } from "./cache.ts";

// Schedules with an occurrence that no scheduler has decided. The ledger has no row for those, so
// they are computed from each schedule's state.

/** Long enough for a `runDue` that is called every 15 minutes. */
export const GRACE_MS = 20 * 60_000;

/** The most schedules that are examined, and the most occurrences that are counted for each. */
const MAX_SCHEDULES = 1_000;
const MAX_OCCURRENCES = 1_000;

export const OVERDUE_REASON = "no scheduler has evaluated it";

export interface OverdueSchedule {
  readonly schedule: DueSchedule;
  readonly since: Instant;
}

/** The schedules that have been overdue longest. `isComplete` is false if there may be more. */
export const overdueOf = (
  runtime: Runtime,
): Promise<{ readonly overdue: readonly OverdueSchedule[]; readonly isComplete: boolean }> =>
  cached(runtime, "overdue", async () => {
    const due = await readDue(runtime);
    return { overdue: await selectOverdue(runtime, due), isComplete: due.length < MAX_SCHEDULES };
  });

/** The marks of the undecided occurrences of those schedules that are overdue, by uid. */
export async function overdueMarks(
  runtime: Runtime,
  uids: readonly string[],
  buckets: Buckets,
): Promise<ReadonlyMap<string, readonly Mark[]>> {
  const records = isWatched(runtime) ? await runtime.store.loadSchedules(uids) : [];
  const overdue = await selectOverdue(runtime, records);
  return new Map(
    overdue.map(({ schedule }) => [schedule.uid, marksOf(runtime, schedule, buckets)]),
  );
}

/** Whether the schedule is overdue, and `at`, if given, is one of its undecided occurrences. */
export async function isOverdueAt(
  runtime: Runtime,
  schedule: DueSchedule,
  at?: Instant,
): Promise<boolean> {
  if ((await selectOverdue(runtime, [schedule])).length === 0) return false;
  return (
    at === undefined || marksOf(runtime, schedule, { from: at, to: at + 1, bucketMs: 1 }).length > 0
  );
}

/** A control plane, which has no definitions, reports overdue schedules with its own threshold. */
const isWatched = ({ definitions }: Runtime): boolean => definitions !== undefined;

async function readDue(runtime: Runtime): Promise<readonly DueSchedule[]> {
  if (!isWatched(runtime)) return [];
  const { store } = runtime;
  return store.dueSchedules(store.now() - GRACE_MS, MAX_SCHEDULES);
}

async function selectOverdue(
  runtime: Runtime,
  schedules: readonly DueSchedule[],
): Promise<readonly OverdueSchedule[]> {
  const { store } = runtime;
  const threshold = { now: store.now(), graceMs: GRACE_MS };
  const late = schedules.filter(
    ({ wakeAt }) => overdueSince({ dueAt: wakeAt }, threshold) !== undefined,
  );
  if (!isWatched(runtime) || late.length === 0) return [];
  // A pause of an earlier release is only found while it is active.
  const pausedUntil = ((await store.lastPause()) ?? (await store.pause()))?.until;
  return late.flatMap((schedule) => {
    const since = overdueSince({ dueAt: dueAtOf(runtime, schedule), pausedUntil }, threshold);
    return since === undefined ? [] : { schedule, since };
  });
}

/**
 * When a scheduler has to decide the schedule's next occurrence. The wake time alone does not tell:
 * every edit sets it, even a suspension.
 */
function dueAtOf({ zones }: Runtime, schedule: DueSchedule): Instant | undefined {
  const { wakeAt, waitsForRun, problem, deletedAt } = schedule;
  if (wakeAt === undefined || waitsForRun) return undefined;
  if (problem !== undefined || deletedAt !== undefined) return undefined;
  try {
    const state = stateOf(schedule);
    const next = nextOccurrenceOf(state, { now: baseOf(state), zones });
    return next === undefined ? undefined : Math.max(wakeAt, next + spreadOffsetMs(state));
  } catch {
    // A running scheduler would have stored this error as the schedule's problem.
    return wakeAt;
  }
}

/** One mark for each bucket. If occurrences are left uncounted, the last mark spans them. */
function marksOf(runtime: Runtime, schedule: DueSchedule, buckets: Buckets): readonly Mark[] {
  const { counted, lastAt } = undecidedIn(runtime, schedule, buckets);
  const byBucket = Map.groupBy(
    counted,
    (at) => `${Math.floor((at - buckets.from) / buckets.bucketMs)}`,
  );
  return Array.from(byBucket.values(), (own): Mark => {
    const [first, last] = [own[0], own.at(-1)] as [Instant, Instant];
    const isCutOff = last === counted.at(-1) && last !== lastAt;
    return {
      kind: "expire",
      isOverdue: true,
      firstAt: first,
      lastAt: last,
      count: own.length,
      why: OVERDUE_REASON,
      ...(isCutOff && { lastAt, countIsExact: false }),
    };
  });
}

/** The oldest of the due occurrences in a span, and the time of the newest. */
function undecidedIn(
  { store, zones }: Runtime,
  schedule: DueSchedule,
  { from, to }: Buckets,
): { readonly counted: readonly Instant[]; readonly lastAt: Instant } {
  try {
    const state = stateOf(schedule);
    const after = Math.max(baseOf(state), from - 1);
    const through = Math.max(after, Math.min(store.now() - spreadOffsetMs(state), to - 1));
    const times = timesOf(state, zones);
    const counted = times.between(after, through, MAX_OCCURRENCES);
    return { counted, lastAt: times.last(after, through) ?? through };
  } catch {
    // One unreadable schedule must not hide the timelines of the others.
    return { counted: [], lastAt: from };
  }
}
