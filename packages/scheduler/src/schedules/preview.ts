// What a schedule does next, found by making its decisions without storing them.

import type { Interval, Outcome } from "@mesh/concurrency";
import { isActive, isBlocked } from "../model/phase.ts";
import {
  BLOCKED_RUNS,
  type JobRecord,
  type ScheduleChange,
  type ScheduleKey,
  type ScheduleRecord,
} from "../model/records.ts";
import { runKeysOf } from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import { decideFacts } from "./decide.ts";
import { isUnstartedRun } from "./removal.ts";

/** What becomes of the occurrences that are due now. */
export interface SchedulePreview {
  /** Those whose runs start at once. */
  readonly started?: Interval | undefined;
  /** Those whose runs are created at once, and wait for their turn. */
  readonly queued?: Interval | undefined;
  /** Those that stay due, behind an active run or a pause of all schedules. */
  readonly held?: Interval | undefined;
  /** Those that will not run. */
  readonly dropped?: Interval | undefined;
  /** The active and unstarted runs that are stopped. */
  readonly stopRunIds: readonly string[];
  readonly isPaused: boolean;
}

/** After about this many runs, a preview says "more than". */
const MAX_STARTED = 1_000;

export async function previewSchedule(
  runtime: Runtime,
  given: ScheduleRecord,
): Promise<SchedulePreview> {
  const { store } = runtime;
  const keys = runKeysOf(given);
  const active = keys.length === 0 ? [] : await store.loadJobs(keys);
  let runs: readonly JobRecord[] = [...active, ...(await store.blockedRuns([given], MAX_STARTED))];
  const storedIds = new Set(runs.map(({ id }) => id));
  const isPaused = (await store.pause()) !== undefined;
  const now = store.now();
  const final: Outcome[] = [];
  const stopRunIds = new Set<string>();
  // One decision covers at most `missedScheduleLimit` occurrences.
  for (let record = given, round = 1; ; round += 1) {
    const facts = { record, runs: asLoaded(runs), ahead: [] };
    const { decision, change, isPostponed } = decideFacts(runtime, facts, now);
    const { evidence } = decision;
    const outcomes = isPostponed ? [] : decision.outcomes;
    final.push(...outcomes.filter(({ outcome }) => outcome !== "hold"));
    for (const id of decision.stopRunIds) if (storedIds.has(id)) stopRunIds.add(id);
    record = change.record;
    runs = runsAfter(runs, change);
    const hasMore = (record.wakeAt ?? Infinity) <= now;
    if (hasMore && Math.max(round, final.length) < MAX_STARTED) continue;
    const holds = outcomes.filter(({ outcome }) => outcome === "hold");
    if (isPaused) return { held: spanOf([...final, ...holds], !hasMore), stopRunIds: [], isPaused };
    const blockedIds = new Set(runs.filter(isBlocked).map(({ id }) => id));
    const created = final.filter((one) => one.outcome === "create");
    const waiting = created.filter(({ runName }) => blockedIds.has(runName));
    const starting = created.filter(({ runName }) => !blockedIds.has(runName));
    const [started, queued] = [spanOf(starting, true), spanOf(waiting, !hasMore)];
    const others = final.filter(({ outcome }) => outcome !== "create");
    const [held, dropped] = [spanOf(holds, !evidence.truncated), spanOf(others, true)];
    return { started, queued, held, dropped, stopRunIds: [...stopRunIds], isPaused };
  }
}

/** How many runs the removal of a schedule cancels, and those that continue. */
export interface RemovalPreview<Run = JobRecord> {
  readonly cancelledCount: number;
  readonly continuing: readonly Run[];
}

export async function previewRemoval(
  { store }: Runtime,
  key: ScheduleKey,
): Promise<RemovalPreview> {
  // Only an edit gets all active runs of a schedule that allows any number.
  const facts = await store.editSchedule(key, (answer) => ({ answer }));
  if (facts === undefined) return { cancelledCount: 0, continuing: [] };
  const active = facts.runs.filter(isActive);
  const blocked = await store.blockedRuns([facts.record], Number.MAX_SAFE_INTEGER);
  const continuing = active.filter((run) => !isUnstartedRun(run));
  return { cancelledCount: active.length - continuing.length + blocked.length, continuing };
}

/** The runs that a store loads for a decision: the active ones, and the first blocked ones. */
const asLoaded = (runs: readonly JobRecord[]): readonly JobRecord[] => [
  ...runs.filter((run) => !isBlocked(run)),
  ...runs.filter(isBlocked).slice(0, BLOCKED_RUNS),
];

function runsAfter(
  runs: readonly JobRecord[],
  { jobs = [], writes = [], record }: ScheduleChange,
): readonly JobRecord[] {
  const kept = new Set(JSON.parse(record.runs) as string[]);
  const written = new Map(writes.map(({ before, next }) => [before.id, next]));
  return [...runs, ...jobs]
    .flatMap((run) => (written.has(run.id) ? written.get(run.id) : run) ?? [])
    .filter((run) => kept.has(run.id) || isBlocked(run));
}

/** The interval that covers all of these. Its count is exact only if the list `isWhole`. */
export function spanOf(
  outcomes: readonly (Outcome | Interval)[],
  isWhole: boolean,
): Interval | undefined {
  if (outcomes.length === 0) return undefined;
  const spans = outcomes.map((one) =>
    "at" in one ? { firstAt: one.at, lastAt: one.at, count: 1, countIsExact: true } : one,
  );
  return {
    firstAt: Math.min(...spans.map(({ firstAt }) => firstAt)),
    lastAt: Math.max(...spans.map(({ lastAt }) => lastAt)),
    count: spans.reduce((sum, { count }) => sum + count, 0),
    countIsExact: isWhole && spans.every(({ countIsExact }) => countIsExact),
  };
}
