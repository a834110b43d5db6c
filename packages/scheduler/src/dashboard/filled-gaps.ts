// An occurrence without a scheduled run is *filled* once a backfill or a rerun has given it one.
// The history, the timelines and "Needs attention" all count by this definition.

import type { Instant } from "@mesh/input";
import { sumOf } from "../model/collections.ts";
import type { LedgerRecord } from "../model/records.ts";
import type { RunCount } from "../stores/listing.ts";
import type { InternalStore } from "../stores/store.ts";

type Span = Pick<LedgerRecord, "firstAt" | "lastAt">;

/** The most runs within the gaps of one schedule that are read. */
export const MAX_FILLS = 10_000;

/** The filled occurrences among a schedule's ledger rows, oldest first. */
export function filledTimes(rows: readonly LedgerRecord[]): readonly Instant[] {
  const timesOf = (origin: RegExp): ReadonlySet<Instant> =>
    new Set(
      rows.flatMap((row) =>
        row.outcome === "create" && origin.test(row.origin) ? row.lastAt : [],
      ),
    );
  return [...timesOf(/^(backfill|rerun):/).difference(timesOf(/^schedule$/))].sort((a, b) => a - b);
}

/** Reads `filledTimes` for the span that encloses these gaps of one schedule. */
export async function readFilledTimes(
  store: InternalStore,
  scheduleUid: string,
  gaps: readonly Span[],
): Promise<readonly Instant[]> {
  if (gaps.length === 0) return [];
  const since = gaps.reduce((at, { firstAt }) => Math.min(at, firstAt), Infinity);
  const until = gaps.reduce((at, { lastAt }) => Math.max(at, lastAt), -Infinity);
  // Unlike `until`, a cursor lets the store seek past the runs that came afterwards.
  const after = { lastAt: until + 1, scheduleUid: "", origin: "" };
  const filter = { scheduleUid, outcome: "create", since, until, after, limit: MAX_FILLS } as const;
  return filledTimes((await store.listRuns(filter)).map(({ row }) => row));
}

/** How many occurrences of a gap are filled. `times` is a result of `filledTimes`. */
export const countFilled = ({ firstAt, lastAt }: Span, times: readonly Instant[]): number =>
  countBefore(times, lastAt + 1) - countBefore(times, firstAt);

/** The marks of one schedule's timeline whose occurrences are all filled. */
export async function findFilledMarks(
  store: InternalStore,
  scheduleUid: string,
  marks: readonly RunCount[],
): Promise<readonly RunCount[]> {
  const repairs = marks.filter(({ isRepair }) => isRepair);
  const countOverlapping = (gap: Span): number =>
    sumOf(repairs, ({ firstAt, lastAt, count }) =>
      firstAt <= gap.lastAt && gap.firstAt <= lastAt ? count : 0,
    );
  // The counts include repeated reruns, so they only tell which gaps are worth a statement.
  const gaps = marks.filter(
    (gap) => gap.outcome !== "create" && countOverlapping(gap) >= gap.count,
  );
  const times = await readFilledTimes(store, scheduleUid, gaps);
  return gaps.filter((gap) => countFilled(gap, times) >= gap.count);
}

/** A binary search, because an outage can leave 100,000 gaps. */
function countBefore(times: readonly Instant[], at: Instant): number {
  let [low, high] = [0, times.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((times[middle] as Instant) < at) low = middle + 1;
    else high = middle;
  }
  return low;
}
