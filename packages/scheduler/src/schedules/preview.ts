// What a schedule does next, found by making its decisions without storing them.

import type { Interval, Outcome } from "@mesh/concurrency";
import type { JobRecord, ScheduleChange, ScheduleRecord } from "../model/records.ts";
import { runKeysOf } from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import { decideFacts } from "./decide.ts";

/** What becomes of the occurrences that are due now. */
export interface SchedulePreview {
  /** Those whose runs are created at once. */
  readonly started?: Interval | undefined;
  /** Those that stay due, behind an active run or a pause of all schedules. */
  readonly held?: Interval | undefined;
  /** Those that will not run. */
  readonly dropped?: Interval | undefined;
  /** The active runs that are stopped. */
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
  let runs = keys.length === 0 ? [] : await store.loadJobs(keys);
  const isPaused = (await store.pause()) !== undefined;
  const now = store.now();
  const final: Outcome[] = [];
  const stopRunIds = new Set<string>();
  // One decision covers at most `missedScheduleLimit` occurrences.
  for (let record = given, round = 1; ; round += 1) {
    const { decision, change } = decideFacts(runtime, { record, runs, ahead: [] }, now);
    const { outcomes, evidence } = decision;
    final.push(...outcomes.filter(({ outcome }) => outcome !== "hold"));
    for (const { id } of keys) if (decision.stopRunIds.includes(id)) stopRunIds.add(id);
    record = change.record;
    runs = runsAfter(runs, change);
    const hasMore = (record.wakeAt ?? Infinity) <= now;
    if (hasMore && Math.max(round, final.length) < MAX_STARTED) continue;
    const started = spanOf(final.filter(isCreate), !hasMore);
    const holds = outcomes.filter(({ outcome }) => outcome === "hold");
    if (isPaused) return { held: spanOf([...final, ...holds], !hasMore), stopRunIds: [], isPaused };
    const others = final.filter((outcome) => !isCreate(outcome));
    const [held, dropped] = [spanOf(holds, !evidence.truncated), spanOf(others, true)];
    return { started, held, dropped, stopRunIds: [...stopRunIds], isPaused };
  }
}

const isCreate = ({ outcome }: Outcome): boolean => outcome === "create";

function runsAfter(
  runs: readonly JobRecord[],
  { jobs = [], writes = [], record }: ScheduleChange,
): readonly JobRecord[] {
  const kept = new Set(JSON.parse(record.runs) as string[]);
  const written = new Map(writes.map(({ before, next }) => [before.id, next]));
  return [...runs, ...jobs].flatMap((run) =>
    kept.has(run.id) ? (written.get(run.id) ?? run) : [],
  );
}

function spanOf(outcomes: readonly Outcome[], isWhole: boolean): Interval | undefined {
  if (outcomes.length === 0) return undefined;
  const spans = outcomes.map((one) =>
    one.outcome === "create"
      ? { firstAt: one.at, lastAt: one.at, count: 1, countIsExact: true }
      : one,
  );
  return {
    firstAt: Math.min(...spans.map(({ firstAt }) => firstAt)),
    lastAt: Math.max(...spans.map(({ lastAt }) => lastAt)),
    count: spans.reduce((sum, { count }) => sum + count, 0),
    countIsExact: isWhole && spans.every(({ countIsExact }) => countIsExact),
  };
}
