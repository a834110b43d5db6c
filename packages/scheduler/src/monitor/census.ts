import { groupBy, sumOf } from "../model/collections.ts";
import type { MonitorStore, QueuedCount } from "../stores/monitor.ts";

/** A handler's queued Jobs by group and state. */
export interface Census {
  readonly rows: readonly QueuedCount[];
  /** The queued Jobs that are in no row. */
  readonly unexamined: number;
  /** The counts are scaled up from a sample. */
  readonly isEstimate: boolean;
}

export const NOTHING_QUEUED: Census = { rows: [], unexamined: 0, isEstimate: false };

/** Up to this many queued Jobs are all read. */
const MAX_EXACT = 20_000;
/** How many are read beside a sample. */
const BESIDE_SAMPLE = 5_000;
/** A handler with fewer Jobs in the sample is read directly. */
const MIN_SAMPLE = 50;

/** Takes the number of queued Jobs by handler, and reads a bounded number of them. */
export async function takeCensus(
  monitor: MonitorStore,
  queued: ReadonlyMap<string, number>,
): Promise<ReadonlyMap<string, Census>> {
  const sizeOf = (work: string): number => queued.get(work) ?? 0;
  const works = [...queued.keys()].filter(sizeOf).sort((a, b) => sizeOf(a) - sizeOf(b));
  const isSmall = sumOf(works, sizeOf) <= MAX_EXACT;
  const sample = byHandler(isSmall ? [] : await monitor.sampleQueued());
  const exactSize = fairShare(works.map(sizeOf), BESIDE_SAMPLE);
  const isSampled = (work: string): boolean =>
    sizeOf(work) > exactSize && totalOf(sample.get(work) ?? []) >= MIN_SAMPLE;
  const others = works.filter((work) => !isSampled(work));
  const limit = isSmall ? MAX_EXACT : fairShare(others.map(sizeOf), BESIDE_SAMPLE);
  const direct = byHandler(others.length === 0 ? [] : await monitor.countQueued(others, limit));
  // A store may share one bound among the blocked Jobs of all handlers.
  const hasManyBlocked =
    totalOf([...sample.values()].flat().filter(({ state }) => state === "dependency")) >=
    MIN_SAMPLE;
  const censusOf = (work: string): Census => {
    const rows = (isSampled(work) ? sample : direct).get(work) ?? [];
    if (!isSampled(work)) {
      // If all were read, a difference only means that Jobs have started since they were counted.
      const isWhole = isSmall || (totalOf(rows) < limit && !hasManyBlocked);
      const unexamined = isWhole ? 0 : Math.max(0, sizeOf(work) - totalOf(rows));
      return { rows, unexamined, isEstimate: false };
    }
    const scale = sizeOf(work) / totalOf(rows);
    return { rows: scaled(rows, scale), unexamined: 0, isEstimate: true };
  };
  return new Map(works.map((work) => [work, censusOf(work)]));
}

/** The highest limit per handler that stays within `total`, but at least 1. */
export function fairShare(sizes: readonly number[], total: number): number {
  let left = total;
  for (const [i, size] of sizes.toSorted((a, b) => a - b).entries()) {
    const share = Math.ceil(left / (sizes.length - i));
    if (size > share) return Math.max(1, share);
    left -= size;
  }
  return total;
}

/** Rounds the running total, so that the counts add up exactly. */
function scaled(rows: readonly QueuedCount[], scale: number): readonly QueuedCount[] {
  let seen = 0;
  return rows.map((row) => {
    const before = Math.round(seen * scale);
    seen += row.count;
    return { ...row, count: Math.round(seen * scale) - before };
  });
}

const totalOf = (rows: readonly QueuedCount[]): number => sumOf(rows, ({ count }) => count);
const byHandler = (rows: readonly QueuedCount[]): ReadonlyMap<string, readonly QueuedCount[]> =>
  groupBy(rows, ({ work }) => work);
