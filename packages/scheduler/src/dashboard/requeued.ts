import type { MonitorStore, RequeuedCount, RetryWindow } from "../stores/monitor.ts";

/** A handler's Jobs that are queued again, and the window in which they were counted. */
export type Requeued = RequeuedCount & RetryWindow;

/** Handlers that fill their share of `maxExamined` are examined again, with a larger one. */
export async function countRequeued(
  monitor: MonitorStore,
  works: readonly string[],
  maxExamined: number,
): Promise<readonly Requeued[]> {
  if (works.length === 0) return [];
  const window = Math.ceil(maxExamined / works.length);
  const rows = await monitor.countRequeued(works, window);
  const counts = rows.map((row) => ({ ...row, window }));
  const large = counts.filter(({ count }) => count >= window).map(({ work }) => work);
  // A further round must at least double the window, so there are few rounds.
  if (large.length > works.length / 2) return counts;
  const small = counts.filter(({ count }) => count < window);
  return [...small, ...(await countRequeued(monitor, large, maxExamined))];
}
