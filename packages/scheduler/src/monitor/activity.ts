import type { Activity, ActivitySeries, ChartRange } from "@mesh/views";
import { ALL_HANDLERS, activityOf, RANGES, spanOf, type Tally } from "../model/tally.ts";
import type { Rollup } from "../stores/monitor.ts";
import type { InternalStore } from "../stores/store.ts";

export async function readSeries(
  store: InternalStore,
  range: ChartRange,
  work: string = ALL_HANDLERS,
): Promise<ActivitySeries> {
  const { bucketMs, since } = spanOf(RANGES[range], store.now());
  const rows = await store.monitor.rollups({ bucketMs, since }, work);
  const tallies = new Map(rows.map((row) => [row.at, [tallyOf(row)]]));
  const starts = Array.from({ length: RANGES[range].count }, (_, i) => since + i * bucketMs);
  return {
    stepMs: bucketMs,
    points: starts.map((at) => ({ at, ...activityOf(tallies.get(at) ?? []) })),
    total: activityOf(starts.flatMap((at) => tallies.get(at) ?? [])),
  };
}

/** By handler, for the current minute and those before it. */
export async function readRecent(
  store: InternalStore,
  minutes: number,
): Promise<ReadonlyMap<string, Activity>> {
  const now = store.now();
  const { monitor } = store;
  const { bucketMs, since } = spanOf({ ...RANGES.hour, count: minutes }, now);
  // Every handler has a row for each bucket, so longer buckets are read wherever they fit.
  const longMs = RANGES.day.bucketMs;
  const until = Math.ceil(since / longMs) * longMs;
  const short = await monitor.rollups({ bucketMs, since, until });
  const long = await monitor.rollups({ bucketMs: longMs, since: until });
  const rows = [...short.filter(({ at }) => at < until), ...long];
  const past = rows.filter(({ work, at }) => work !== ALL_HANDLERS && at <= now);
  const byHandler = [...Map.groupBy(past, ({ work }) => work)];
  return new Map(byHandler.map(([work, own]) => [work, activityOf(own.map(tallyOf))]));
}

const tallyOf = ({ tally }: Rollup): Tally => JSON.parse(tally);
