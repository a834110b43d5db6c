import { isPersistent } from "@mesh/jobs/internal";
import type { Attention } from "@mesh/views";
import { isoText } from "../inspect/job-page.ts";
import { refusalsOf } from "../model/job-state.ts";
import type { QueuedWork } from "../model/records.ts";
import type { Runtime } from "../runtime/context.ts";
import { countRequeued } from "./requeued.ts";

/** How many requeued Jobs are examined on either side of now. Handlers share this evenly. */
const MAX_EXAMINED = 2_000;

/** The queued Jobs that keep throwing `RateLimitError`: one item for each handler and namespace. */
export async function findRefusedJobs(
  { store }: Runtime,
  waiting: readonly QueuedWork[],
): Promise<Attention[]> {
  const works = waiting.map(({ work }) => work);
  const counts = await countRequeued(store.monitor, works, MAX_EXAMINED);
  const windows = counts.filter(({ count }) => count > 0);
  if (windows.length === 0) return [];
  const truncated = new Set(windows.flatMap((one) => (one.count < one.window ? [] : one.work)));
  const jobs = (await store.monitor.listRefused(windows))
    .flatMap(({ history, ...job }) => {
      const refusals = refusalsOf({ history });
      return refusals && isPersistent(refusals) ? { ...job, ...refusals } : [];
    })
    .sort((a, b) => b.count - a.count || a.firstAt - b.firstAt || (a.id < b.id ? -1 : 1));
  const byHandler = Map.groupBy(jobs, ({ namespace, work }) => `${namespace}/${work}`);
  return Array.from(byHandler.values(), (own): Attention => {
    const { namespace, work, id, count } = own[0] as (typeof own)[number];
    return {
      kind: "waiting",
      condition: "rateLimited",
      namespace,
      work,
      firstAt: isoText(Math.min(...own.map(({ firstAt }) => firstAt))),
      lastAt: isoText(Math.max(...own.map(({ lastAt }) => lastAt))),
      count: own.length,
      countIsExact: !truncated.has(work),
      jobId: id,
      message: `${id} threw RateLimitError ${count} times in a row`,
    };
  });
}
