import { baseOf, type Interval, resumeSchedule, type ScheduleState } from "@mesh/concurrency";
import { spreadOffsetMs, timesOf } from "@mesh/concurrency/internal";
import { timetable } from "@mesh/cron";
import type { Occurrences, SchedulePage } from "@mesh/views";
import { isoText, linksTo } from "../inspect/job-page.ts";
import { readableState, scheduleView, unlessInvalid } from "../inspect/views.ts";
import { factsOf } from "../model/job-state.ts";
import { isRequestedRun } from "../model/phase.ts";
import type { JobRecord, ScheduleKey, ScheduleRecord } from "../model/records.ts";
import { runKeysOf } from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import { unknownSchedule } from "../schedules/edit.ts";
import type { InternalStore } from "../stores/store.ts";

// The present state of one schedule: what has passed during its pause, and what waits for a run.

/** The most occurrences that are counted. */
const MAX_COUNTED = 10_000;
/** The most removed schedules of one name that are searched for the latest. */
const MAX_REMOVED = 100;
/** The most blocked runs that are read to count the requested ones. */
const MAX_BLOCKED = 100;

export async function readSchedulePage(runtime: Runtime, key: ScheduleKey): Promise<SchedulePage> {
  const { store, zones } = runtime;
  const record = await findSchedule(store, key);
  const { jobTemplate: _, createdAt, nextRunAt, nextAt, ...view } = scheduleView(record, runtime);
  const row = { ...view, createdAt: createdAt.toISOString() };
  if (record.deletedAt !== undefined) return { ...row, removedAt: isoText(record.deletedAt) };
  const state = readableState(record.state);
  const passed = state && unlessInvalid(() => resumeSchedule(state, { now: store.now(), zones }));
  const behind = (await findBacklogs(runtime, [record])).get(record.uid);
  const waitsFor = record.waitsForRun ? awaitedRunOf(record) : undefined;
  return {
    ...row,
    nextRunAt: nextRunAt?.toISOString(),
    nextAt: nextAt?.toISOString(),
    suspendedAt: state?.suspendedAt === undefined ? undefined : isoText(state.suspendedAt),
    passed: passed?.passedOver && occurrencesOf(passed.passedOver),
    behind: behind && occurrencesOf(behind),
    requested: await countRequested(store, record),
    waitsFor:
      waitsFor === undefined ? undefined : (await linksTo(store, key.namespace, [waitsFor]))[0],
  };
}

async function countRequested(
  store: InternalStore,
  record: ScheduleRecord,
): Promise<SchedulePage["requested"]> {
  if (record.blockedBy === undefined) return undefined;
  const blocked = await store.blockedRuns([record], MAX_BLOCKED + 1);
  const count = blocked.slice(0, MAX_BLOCKED).filter(isRequestedRun).length;
  return count === 0 ? undefined : { count, countIsExact: blocked.length <= MAX_BLOCKED };
}

/** The schedule with this name, or else the last one that had it. */
export async function findSchedule(
  store: InternalStore,
  key: ScheduleKey,
): Promise<ScheduleRecord> {
  const { namespace, name } = key;
  const [current] = await store.listSchedules({ namespace, name, limit: 1 });
  if (current !== undefined) return current;
  const removed = await store.listSchedules({
    namespace,
    name,
    isRemoved: true,
    limit: MAX_REMOVED,
  });
  const [latest] = removed.toSorted((a, b) => (b.deletedAt ?? 0) - (a.deletedAt ?? 0));
  if (latest === undefined) throw unknownSchedule(key);
  return latest;
}

export const occurrencesOf = ({ firstAt, lastAt, count, countIsExact }: Interval): Occurrences => ({
  firstAt: isoText(firstAt),
  lastAt: isoText(lastAt),
  count,
  countIsExact,
});

/** The id of the run for which a waiting schedule waits. */
export const awaitedRunOf = (record: ScheduleRecord): string | undefined =>
  record.blockedBy ?? runKeysOf(record)[0]?.id;

/** The occurrences that wait for a run of their schedule, by its uid. One statement reads all. */
export async function findBacklogs(
  runtime: Runtime,
  schedules: readonly ScheduleRecord[],
): Promise<ReadonlyMap<string, Interval>> {
  const waiting = schedules.filter(({ waitsForRun }) => waitsForRun);
  const withTurns = waiting.filter(({ blockedBy }) => blockedBy !== undefined);
  const next = withTurns.length === 0 ? [] : await runtime.store.blockedRuns(withTurns, 1);
  const nextOf = new Map(next.map((run) => [run.scheduleUid, run]));
  return new Map(
    waiting.flatMap(({ uid, state: text }) => {
      const state = readableState(text);
      const backlog = state && unlessInvalid(() => backlogOf(runtime, state, nextOf.get(uid)));
      return backlog ? [[uid, backlog] as const] : [];
    }),
  );
}

/** An occurrence waits either as a blocked run, from `next` on, or without having been decided. */
function backlogOf(
  { store, zones }: Runtime,
  state: ScheduleState,
  next: JobRecord | undefined,
): Interval | undefined {
  const { spec, suspendedAt = store.now() } = state;
  const baseAt = baseOf(state);
  const nextAt = next && !isRequestedRun(next) ? factsOf(next).scheduledAt : undefined;
  // Under `Allow`, only the runs that caught up together wait.
  const isAllow = (spec.concurrencyPolicy ?? "Allow") === "Allow";
  const createdThrough = isAllow ? Math.min(baseAt, next?.createdAt ?? baseAt) : baseAt;
  const blocked =
    nextAt === undefined
      ? []
      : [nextAt, ...timetable(spec, { zones }).between(nextAt, createdThrough, MAX_COUNTED)];
  const through = Math.max(baseAt, suspendedAt - spreadOffsetMs(state));
  const due = timesOf(state, zones).between(baseAt, through, MAX_COUNTED + 1);
  const runsAll = (spec.missed ?? "All") === "All" && spec.concurrencyPolicy !== "Supersede";
  const all = [...blocked, ...(runsAll ? due : due.slice(-1))];
  const [firstAt, lastAt] = [all[0], all.at(-1)];
  if (firstAt === undefined || lastAt === undefined) return undefined;
  const count = Math.min(all.length, MAX_COUNTED);
  return { firstAt, lastAt, count, countIsExact: count === all.length };
}
