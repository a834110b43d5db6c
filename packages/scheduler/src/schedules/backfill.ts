import { baseOf, type Interval } from "@mesh/concurrency";
import { type BackfillPlan, planBackfill } from "@mesh/concurrency/internal";
import { timetable } from "@mesh/cron";
import type { Instant } from "@mesh/input";
import { rangeError } from "../errors/errors.ts";
import type { SchedulerEvent } from "../model/events.ts";
import type { ScheduleKey } from "../model/records.ts";
import { scheduleFields, scheduleLabel, stateOf, utc } from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import { unknownSchedule } from "./edit.ts";
import { extraRuns, MAX_RUNS, requestedRun } from "./manual-runs.ts";

/** Occurrences between two instants, both included. */
interface Span {
  readonly from: Instant;
  readonly to: Instant;
  readonly only?: "missed" | undefined;
}

/** A list, with the occurrences that a backfill leaves out. */
export type WithLeftOut<T> = readonly T[] & {
  /**
   * Present if occurrences in the range may have run, and so are left out: those before the
   * ledger's oldest row, a change of the timing, or a restore from a backup.
   */
  readonly leftOut?: Interval;
};

export const withLeftOut = <T>(list: readonly T[], { leftOut }: BackfillPlan): WithLeftOut<T> =>
  leftOut === undefined ? list : Object.assign([...list], { leftOut });

/** The most occurrences that are searched for missed ones, of which a long span may have few. */
const MAX_SEARCHED = 10 * MAX_RUNS;
/** The most ledger rows that are read. They are the newest, so older occurrences are left out. */
const MAX_ROWS = 2 * MAX_SEARCHED;

/** The occurrences of a span that are known to have no run, oldest first. */
export async function withoutRun(
  { store, zones, keep }: Runtime,
  key: ScheduleKey,
  { from, to, only }: Span,
): Promise<BackfillPlan> {
  const [schedule] = await store.listSchedules({ ...key, limit: 1 });
  if (schedule === undefined) throw unknownSchedule(key);
  const state = stateOf(schedule);
  const now = store.now();
  const times = timetable(state.spec, { zones });
  const searched = only === undefined ? MAX_RUNS : MAX_SEARCHED;
  // What is not decided yet may still get a run.
  const through = Math.min(to, now, Math.max(baseOf(state), state.effectiveFrom ?? 0));
  const occurrences = atMost(searched, times.between(from - 1, through, searched + 1));
  if (occurrences.length === 0) return { occurrences };
  const isEarly = from <= state.createdAt;
  const span = isEarly
    ? { until: Math.max(to, times.first(state.createdAt) ?? to) }
    : { since: from, until: to };
  const listed = await store.listRuns({ scheduleUid: schedule.uid, ...span, limit: MAX_ROWS });
  const earlier = { namespace: key.namespace, name: key.name, isRemoved: true, limit: 1 };
  const hasPredecessor = isEarly && (await store.listSchedules(earlier)).length > 0;
  const rows = listed.map(({ row }) => row);
  const readSince = rows[MAX_ROWS - 1]?.lastAt ?? -Infinity;
  const plan = planBackfill(state, {
    occurrences,
    rows: rows.filter(({ outcome, firstAt }) => outcome === "create" || firstAt > readSince),
    keptSince: now - keep.ledgerMs,
    hasUnlistedRuns: hasPredecessor || rows.length === MAX_ROWS,
    only,
    zones,
  });
  return { ...plan, occurrences: atMost(MAX_RUNS, plan.occurrences) };
}

function atMost(limit: number, occurrences: readonly Instant[]): readonly Instant[] {
  if (occurrences.length <= limit) return occurrences;
  throw rangeError(
    "limitExceeded",
    `there are more than ${MAX_RUNS} occurrences: choose a shorter range`,
  );
}

/** Gives a run to each occurrence of a span that is known to have none. Returns their ids. */
export async function backfill(
  runtime: Runtime,
  key: ScheduleKey,
  span: Span,
  id: string,
): Promise<WithLeftOut<string>> {
  const { store, emit } = runtime;
  const plan = await withoutRun(runtime, key, span);
  if (plan.leftOut !== undefined) emit(leftOutEvent(key, plan.leftOut, store.now()));
  const [from, through] = [plan.occurrences[0], plan.occurrences.at(-1)];
  if (from === undefined || through === undefined) return withLeftOut([], plan);
  const trace = runtime.telemetry?.trace();
  const ids = await store.editSchedule<readonly string[]>(
    { ...key, runsIn: { from, through } },
    (facts) => {
      if (facts === undefined) throw unknownSchedule(key);
      // A concurrent call may have backfilled the same occurrences.
      const begun = new Set(facts.runTimes);
      const runs = plan.occurrences
        .filter((at) => !begun.has(at))
        .map((at) => requestedRun("backfill", key.name, { id, at }));
      if (runs.length === 0) return { answer: [] };
      const change = extraRuns(runtime, facts, runs, trace);
      return { answer: runs.map(({ jobId }) => jobId), change };
    },
  );
  return withLeftOut(ids, plan);
}

function leftOutEvent(key: ScheduleKey, occurrences: Interval, at: Instant): SchedulerEvent {
  const { firstAt, lastAt, count } = occurrences;
  const what =
    count === 1 ? utc(firstAt) : `${count} occurrences from ${utc(firstAt)} to ${utc(lastAt)}`;
  const message =
    `${scheduleLabel(key)}: the backfill leaves out ${what}, which may have run: ` +
    "use rerun for an occurrence that must run anyway";
  const subject = { namespace: key.namespace, ...scheduleFields(key) };
  return { type: "schedule.backfillIncomplete", at, ...subject, occurrences, message };
}
