import { expect, it } from "vitest";
import { takeCensus } from "../../src/monitor/census.ts";
import type { QueuedCount } from "../../src/stores/monitor.ts";

type Counts = Partial<Record<QueuedCount["state"] | "unexamined", number>>;

/** With so many handlers, 25 of each one's 110 Jobs are read. */
const WORKS = Array.from({ length: 200 }, (_, i) => `work-${i}`);

const rowsOf = (counts: Counts) =>
  WORKS.flatMap((work) =>
    Object.entries(counts).map(
      ([state, count]) => ({ work, groupKey: "", state, count }) as QueuedCount,
    ),
  );

it.each<[read: Counts, sample: Counts, expected: Counts]>([
  [{ delayed: 25 }, {}, { delayed: 110 }],
  [{ backoff: 20, snoozed: 5 }, {}, { backoff: 88, snoozed: 22 }],
  [{ dependency: 25 }, {}, { dependency: 110 }],
  [{ due: 5, delayed: 20 }, {}, { due: 5, delayed: 105 }],
  [{ due: 5, delayed: 20 }, { due: 5 }, { due: 5, delayed: 105 }],
  [{ due: 25 }, { due: 3, delayed: 8 }, { due: 30, delayed: 80 }],
  [{ due: 25 }, {}, { due: 25, unexamined: 85 }],
  // PostgreSQL reads blocked Jobs under a bound of their own.
  [{ delayed: 25, dependency: 40 }, {}, { delayed: 70, dependency: 40 }],
  [{ due: 2 }, { dependency: 1 }, { due: 2, dependency: 108 }],
])("reading %j beside a sample of %j gives %j", async (read, sample, expected) => {
  const monitor: Parameters<typeof takeCensus>[0] = {
    countQueued: async () => rowsOf(read),
    sampleQueued: async () => rowsOf(sample),
  };
  const censuses = await takeCensus(monitor, new Map(WORKS.map((work) => [work, 110])));
  const { rows = [], unexamined } = censuses.get("work-0") ?? {};
  const counts = Object.fromEntries(rows.map(({ state, count }) => [state, count]));
  expect({ ...counts, unexamined }).toEqual({ unexamined: 0, ...expected });
});
