import type { Instant } from "@mesh/input";
import type { Activity, ActivitySeries, ChartRange } from "@mesh/views";
import { groupBy } from "../model/collections.ts";
import { typeError } from "../model/errors.ts";
import { activityOf, type Tally } from "../model/tally.ts";
import type { MonitorStore, Rollup, RollupSpan } from "../stores/monitor.ts";
import type { Store } from "../stores/store.ts";

/** The `work` of the roll-ups that sum all handlers, so that a chart reads one series. */
export const ALL_HANDLERS = "";

interface Steps {
  readonly stepMs: number;
  readonly count: number;
}

/** Nothing older is kept, so a handler has at most 324 rows. */
export const RANGES: Readonly<Record<ChartRange, Steps>> = {
  hour: { stepMs: 60_000, count: 60 },
  day: { stepMs: 900_000, count: 96 },
  week: { stepMs: 3_600_000, count: 168 },
};

export const stepStart = (at: Instant, stepMs: number): Instant => Math.floor(at / stepMs) * stepMs;

/** The steps up to and including the current one. */
export const spanOf = ({ stepMs, count }: Steps, now: Instant): RollupSpan => ({
  stepMs,
  since: stepStart(now, stepMs) - (count - 1) * stepMs,
});

export async function readSeries(
  store: Store,
  range: ChartRange,
  work: string = ALL_HANDLERS,
): Promise<ActivitySeries> {
  const { stepMs, since } = spanOf(RANGES[range], store.now());
  const rows = await requireMonitor(store).rollups({ stepMs, since }, work);
  const tallies = new Map(rows.map((row) => [row.at, [tallyOf(row)]]));
  const starts = Array.from({ length: RANGES[range].count }, (_, i) => since + i * stepMs);
  return {
    stepMs,
    points: starts.map((at) => ({ at, ...activityOf(tallies.get(at) ?? []) })),
    total: activityOf(starts.flatMap((at) => tallies.get(at) ?? [])),
  };
}

/** By handler, for the current minute and those before it. */
export async function readRecent(
  store: Store,
  minutes: number,
): Promise<ReadonlyMap<string, Activity>> {
  const now = store.now();
  const rows = await requireMonitor(store).rollups(spanOf({ ...RANGES.hour, count: minutes }, now));
  const past = rows.filter(({ work, at }) => work !== ALL_HANDLERS && at <= now);
  const byHandler = [...groupBy(past, ({ work }) => work)];
  return new Map(byHandler.map(([work, own]) => [work, activityOf(own.map(tallyOf))]));
}

export function requireMonitor({ monitor }: Store): MonitorStore {
  if (monitor !== undefined) return monitor;
  const fix = "use postgresStore, sqliteStore or memoryStore";
  throw typeError("invalidArgument", `this store has no queue statistics: ${fix}`);
}

const tallyOf = ({ tally }: Rollup): Tally => JSON.parse(tally);
