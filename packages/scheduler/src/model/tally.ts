import type { Instant } from "@mesh/input";
import type { Activity, ChartRange, Percentiles } from "@mesh/views";

/** Outcomes and durations, in a form that adds up across processes and periods. It is stored. */
export interface Tally {
  succeeded: number;
  failed: number;
  retried: number;
  readonly wait: Histogram;
  readonly run: Histogram;
}

/** Counts by bucket. Bucket `n` stands for `SHORTEST_MS * 2 ** (n / 8)`, to within 4.5%. */
type Histogram = Record<number, number>;

const SHORTEST_MS = 0.1;
const BUCKETS_PER_DOUBLING = 8;

export const emptyTally = (): Tally => ({ succeeded: 0, failed: 0, retried: 0, wait: {}, run: {} });

export function addDuration(histogram: Histogram, ms: number): void {
  const bucket =
    ms > SHORTEST_MS ? Math.round(Math.log2(ms / SHORTEST_MS) * BUCKETS_PER_DOUBLING) : 0;
  histogram[bucket] = (histogram[bucket] ?? 0) + 1;
}

/** Changes and returns `sum`. */
export function addTally(sum: Tally, added: Tally): Tally {
  sum.succeeded += added.succeeded;
  sum.failed += added.failed;
  sum.retried += added.retried;
  for (const name of ["wait", "run"] as const) {
    for (const bucket in added[name]) {
      sum[name][bucket] = (sum[name][bucket] ?? 0) + (added[name][bucket] as number);
    }
  }
  return sum;
}

export function activityOf(tallies: readonly Tally[]): Activity {
  const { succeeded, failed, retried, wait, run } =
    tallies.length === 1 ? (tallies[0] as Tally) : tallies.reduce(addTally, emptyTally());
  return { succeeded, failed, retried, waitMs: percentilesOf(wait), runMs: percentilesOf(run) };
}

/** By nearest rank. Integer keys are enumerated in ascending order. */
function percentilesOf(histogram: Histogram): Percentiles | undefined {
  const buckets = Object.keys(histogram);
  const counts = Object.values(histogram);
  const total = counts.reduce((sum, count) => sum + count, 0);
  const percentile = (percent: number): number => {
    let seen = 0;
    const rank = counts.findIndex((count) => {
      seen += count;
      return seen * 100 >= total * percent;
    });
    return Number(
      (SHORTEST_MS * 2 ** (Number(buckets[rank]) / BUCKETS_PER_DOUBLING)).toPrecision(3),
    );
  };
  return total === 0 ? undefined : { p50: percentile(50), p95: percentile(95) };
}

/** The `work` of the roll-ups that sum all handlers, so that a chart reads one series. */
export const ALL_HANDLERS = "";

interface Steps {
  readonly bucketMs: number;
  readonly count: number;
}

/** Nothing older is kept, so a handler has at most 324 rows. */
export const RANGES: Readonly<Record<ChartRange, Steps>> = {
  hour: { bucketMs: 60_000, count: 60 },
  day: { bucketMs: 900_000, count: 96 },
  week: { bucketMs: 3_600_000, count: 168 },
};

export const bucketStart = (at: Instant, bucketMs: number): Instant =>
  Math.floor(at / bucketMs) * bucketMs;

/** The buckets up to and including the current one. */
export const spanOf = ({ bucketMs, count }: Steps, now: Instant): RollupSpan => ({
  bucketMs,
  since: bucketStart(now, bucketMs) - (count - 1) * bucketMs,
});

export interface RollupSpan {
  readonly bucketMs: number;
  readonly since: Instant;
}
