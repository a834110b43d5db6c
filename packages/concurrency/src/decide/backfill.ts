// A missing row of the ledger proves nothing: it may have expired, or the schedule may have had
// other times then. So a backfill runs an occurrence only if a row says that it did not run.

import { type Timetable, timetable, type ZoneSource } from "@mesh/cron";
import type { Instant } from "@mesh/input";
import type { Interval } from "../model/interval.ts";
import { baseOf, type ScheduleState } from "../model/state.ts";
import { type Times, timesOf } from "../model/window.ts";

/** A row of the ledger. Its `origin` is `schedule` unless somebody requested the run. */
export interface LedgerRow extends Interval {
  readonly origin: string;
  readonly outcome: string;
  readonly reason: string;
  readonly decidedAt: Instant;
}

export interface BackfillFacts {
  /** The past occurrences in the requested range, oldest first. */
  readonly occurrences: readonly Instant[];
  /**
   * The rows of that range. If it begins before the schedule's creation, also all rows up to that
   * of the schedule's first occurrence.
   */
  readonly rows: readonly LedgerRow[];
  /** Rows that were decided before this instant may have been deleted. */
  readonly keptSince: Instant;
  /** Whether the rows may lack earlier runs, such as those of a schedule with the same name. */
  readonly hasUnlistedRuns: boolean;
  /** `missed` leaves out what a policy or a suspension has skipped. */
  readonly only?: "missed" | undefined;
  readonly zones?: ZoneSource | undefined;
}

export interface BackfillPlan {
  /** The occurrences that are known to have no run. */
  readonly occurrences: readonly Instant[];
  /** The occurrences that may have had a run. */
  readonly leftOut?: Interval;
}

/** Which occurrences a backfill runs, and which it leaves out because they may have run. */
export function planBackfill(state: ScheduleState, facts: BackfillFacts): BackfillPlan {
  const { rows, keptSince, only, zones } = facts;
  const times = timetable(state.spec, { zones });
  const ran = new Set(rows.flatMap(({ outcome, lastAt }) => (outcome === "create" ? lastAt : [])));
  const gaps = rows
    .filter((row) => provesGap(row, times) && row.decidedAt >= keptSince)
    .sort((a, b) => a.firstAt - b.firstAt);
  const knowsEarlierTime = knowsTimeBeforeCreation(state, facts, times);
  const baseAt = baseOf(state);
  const { effectiveFrom = baseAt } = state;
  const undecided = timesOf(state, zones);
  const isPast = (at: Instant): boolean =>
    at <= baseAt || (at <= effectiveFrom && !occursAt(undecided, at));
  const occurrences: Instant[] = [];
  const unknown: Instant[] = [];
  let next = 0;
  for (const at of facts.occurrences.filter((one) => !ran.has(one))) {
    while ((gaps[next]?.lastAt ?? Infinity) < at) next += 1;
    const gap = (gaps[next]?.firstAt ?? Infinity) <= at ? gaps[next] : undefined;
    const isMissed = gap?.reason === "missed" || gap?.reason === "deadline";
    if (gap !== undefined || (at <= state.createdAt && at >= keptSince && knowsEarlierTime)) {
      if (only === undefined || isMissed) occurrences.push(at);
    } else if (isPast(at)) unknown.push(at);
  }
  const [firstAt, lastAt] = [unknown[0], unknown.at(-1)];
  if (firstAt === undefined || lastAt === undefined) return { occurrences };
  return { occurrences, leftOut: { firstAt, lastAt, count: unknown.length, countIsExact: true } };
}

/**
 * Whether the row lists occurrences of the present timing that did not run. After a restore nobody
 * knows that, and an excluded date may have moved its run to another day.
 */
export function provesGap(row: LedgerRow, times: Timetable): boolean {
  const { outcome, reason, firstAt, lastAt, count, countIsExact } = row;
  if (outcome === "create" || reason === "restored" || reason === "excluded") return false;
  const found = times.between(firstAt - 1, lastAt, count + 1);
  const hasSameEnds = found[0] === firstAt && occursAt(times, lastAt);
  return hasSameEnds && found.length === (countIsExact ? count : count + 1);
}

/**
 * Whether the rows show every run from `keptSince` to the schedule's creation, under the present
 * timing. Before that, a schedule with the same name may have run, of which nothing is left.
 */
function knowsTimeBeforeCreation(
  state: ScheduleState,
  { rows, hasUnlistedRuns, zones }: BackfillFacts,
  times: Timetable,
): boolean {
  const { createdAt } = state;
  if (hasUnlistedRuns) return false;
  const firstAt = times.first(createdAt) ?? Infinity;
  // If the schedule began with another occurrence, that one may stand for the day of its creation.
  const decided = rows.filter((row) => row.origin === "schedule" && row.reason !== "excluded");
  const beganAt = decided.reduce(
    (least, row) => Math.min(least, row.firstAt),
    timesOf(state, zones).first(baseOf(state)) ?? Infinity,
  );
  // A trigger has the time of its request, which can be that of the creation.
  const earlier = rows.filter(
    (row) => row.lastAt <= createdAt && !row.origin.startsWith("trigger"),
  );
  return beganAt === firstAt && earlier.every(({ lastAt }) => occursAt(times, lastAt));
}

const occursAt = (times: Times, at: Instant): boolean => times.first(at - 1, at) !== undefined;
