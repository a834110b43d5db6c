import type { Instant } from "@mesh/input";
import type { WokenJob } from "../inspect/woken.ts";
import { earliest, sumOf } from "../model/collections.ts";
import { NO_GROUP } from "../model/flow-keys.ts";
import type { MonitorStore, QueuedCount } from "../stores/monitor.ts";

// A large backlog is sampled, and charts come from roll-ups, because the dashboard is opened during
// incidents, when exact queries over all Jobs would load a database that is already busy.

/** A handler's queued Jobs by group and state. */
export interface Census {
  readonly rows: readonly QueuedCount[];
  /** The queued Jobs that are in no row: due ones filled the read, and the sample has none. */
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
  monitor: Pick<MonitorStore, "countQueued" | "sampleQueued">,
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
    const size = sizeOf(work);
    const rows = (isSampled(work) ? sample : direct).get(work) ?? [];
    if (!isSampled(work)) {
      // If all were read, a difference only means that Jobs have started since they were counted.
      const isWhole = isSmall || (totalOf(rows) < limit && !hasManyBlocked);
      const unread = isWhole ? 0 : Math.max(0, size - totalOf(rows));
      if (unread === 0) return { rows, unexamined: 0, isEstimate: false };
      const weights = weighUnread({ work, rows, limit, size }, sample.get(work));
      if (weights.length === 0) return { rows, unexamined: unread, isEstimate: false };
      const estimated = scaled(weights, unread / totalOf(weights));
      return { rows: merged([...rows, ...estimated]), unexamined: 0, isEstimate: true };
    }
    return { rows: scaled(rows, size / totalOf(rows)), unexamined: 0, isEstimate: true };
  };
  return new Map(works.map((work) => [work, censusOf(work)]));
}

/** Counts the Jobs whose wait is over as due, although they are still stored as waiting. */
export function withWoken(census: Census, woken: readonly WokenJob[]): Census {
  if (woken.length === 0) return census;
  const byGroup = Map.groupBy(woken, ({ groupKey }) => groupKey);
  const rows = census.rows.flatMap((row): readonly QueuedCount[] => {
    const own = row.state === "snoozed" ? byGroup.get(row.groupKey) : undefined;
    if (own === undefined) return [row];
    const count = Math.min(row.count, own.length);
    const dueSince = earliest(own.map(({ since }) => since));
    return [
      { ...row, count: row.count - count },
      { ...row, state: "due", count, dueSince },
    ];
  });
  return { ...census, rows: merged(rows) };
}

/** Since when the oldest Job has been due. Undefined unless all were read, and the store says. */
export const oldestOf = ({ rows, unexamined, isEstimate }: Census): Instant | undefined =>
  isEstimate || unexamined > 0 ? undefined : earliest(rows.map(({ dueSince }) => dueSince));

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

/** What `countQueued` returned for a handler with `size` queued Jobs. */
interface PartialRead {
  readonly work: string;
  readonly rows: readonly QueuedCount[];
  readonly limit: number;
  readonly size: number;
}

/**
 * Rows in the proportions of the unread Jobs, or none without evidence. The read cannot simply be
 * scaled up, because a store returns due Jobs first.
 */
function weighUnread(
  { work, rows, limit, size }: PartialRead,
  sample: readonly QueuedCount[] = [],
): readonly QueuedCount[] {
  // Only the shared bound on blocked Jobs ends a read before its limit.
  if (totalOf(rows) < limit) return [{ work, groupKey: NO_GROUP, state: "dependency", count: 1 }];
  const countRead = (state: string): number => totalOf(rows.filter((row) => row.state === state));
  const hasAllDue = countRead("due") < limit;
  const fromSample = [...Map.groupBy(sample, ({ state }) => state)].flatMap(([state, own]) => {
    const missing = (size * totalOf(own)) / totalOf(sample) - countRead(state);
    if (missing <= 0 || (state === "due" && hasAllDue)) return [];
    return own.map((row) => ({ ...row, count: (missing * row.count) / totalOf(own) }));
  });
  if (fromSample.length > 0 || !hasAllDue) return fromSample;
  // Blocked Jobs that were read on top of the limit would weigh too much.
  const unblocked = rows.filter(({ state }) => state !== "dependency" && state !== "ordered");
  return (totalOf(unblocked) >= limit ? unblocked : rows).filter(({ state }) => state !== "due");
}

/** One row for each group and state, because a group's limit is applied to each row. */
function merged(rows: readonly QueuedCount[]): readonly QueuedCount[] {
  const alike = Map.groupBy(
    rows.filter(({ count }) => count > 0),
    ({ state, hasFailedDependency = false, groupKey }) =>
      `${state} ${hasFailedDependency} ${groupKey}`,
  );
  return Array.from(alike.values(), (own) => ({
    ...(own[0] as QueuedCount),
    count: totalOf(own),
    dueSince: earliest(own.map(({ dueSince }) => dueSince)),
  }));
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
const byHandler = <T extends QueuedCount>(rows: readonly T[]): ReadonlyMap<string, readonly T[]> =>
  Map.groupBy(rows, ({ work }) => work);
