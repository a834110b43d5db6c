import type { FlowLimits } from "@mesh/concurrency";
import { FOREVER } from "@mesh/views";
import { countJobs } from "../inspect/list.ts";
import { findWoken } from "../inspect/woken.ts";
import { compare, sumOf } from "../model/collections.ts";
import { NO_GROUP } from "../model/flow-keys.ts";
import type { HandlerRecord, WorkPause } from "../stores/flow.ts";
import type { QueuedCount } from "../stores/monitor.ts";
import { ofQueue, queueDirectory } from "../stores/queue-directory.ts";
import type { InternalStore } from "../stores/store.ts";
import { NOTHING_QUEUED, takeCensus, withWoken } from "./census.ts";

/** An entry of `queues()`. */
export interface QueueView {
  readonly name: string;
  readonly handlers: readonly string[];
  /** The limits in force. */
  readonly limits: FlowLimits;
  /** Whether they come from `setLimits`, and not from the code. */
  readonly override: boolean;
  /** The pause of the whole queue. Without `until` it lasts until `resumeWork`. */
  readonly pause?: { readonly until?: Date; readonly reason?: string };
  readonly counts: {
    /** Due, so they wait only for a slot, a limit or the end of a pause. */
    readonly ready: number;
    /** Not due yet: delayed, snoozed or debounced. */
    readonly delayed: number;
    readonly backoff: number;
    /** Waiting for a dependency, or for an earlier run of their schedule. */
    readonly blocked: number;
    readonly running: number;
  };
  /** The number of its failed Jobs that are still retained. Absent if there are none. */
  readonly failed?: number;
  /** Whether a sample has decided how the queued Jobs divide. Their total is exact. */
  readonly isEstimate: boolean;
}

const COUNTED_AS: Readonly<Record<QueuedCount["state"], keyof QueueView["counts"]>> = {
  due: "ready",
  delayed: "delayed",
  snoozed: "delayed",
  debounced: "delayed",
  backoff: "backoff",
  dependency: "blocked",
  ordered: "blocked",
};

/** The queues of these records, and one for each other handler that has unfinished Jobs. */
export async function readQueues(
  store: InternalStore,
  records: readonly HandlerRecord[],
): Promise<readonly QueueView[]> {
  const { flow, monitor } = store;
  const totals = new Map(Object.entries(await countJobs(store, undefined)));
  const queued = new Map(Array.from(totals, ([work, { pending }]) => [work, pending]));
  const censuses = await takeCensus(monitor, queued);
  const woken = Map.groupBy([...(await findWoken(store)).values()], ({ work }) => work);
  const whole = (await flow.pauses()).filter(({ groupKey }) => groupKey === NO_GROUP);
  const pauses = Map.groupBy(whole, ({ queue }) => queue);
  const declared = new Set(records.flatMap(({ work, isQueueOnly }) => (isQueueOnly ? [] : work)));
  const undeclared = [...totals]
    .filter(([work, { pending, running }]) => pending + running > 0 && !declared.has(work))
    .map(([work]) => ({ work }));
  const { queues } = queueDirectory([...undeclared, ...records]);
  return [...queues]
    .sort((a, b) => compare(a.name, b.name))
    .map((queue) => {
      const counts = { ready: 0, delayed: 0, backoff: 0, blocked: 0, running: 0 };
      let isEstimate = false;
      for (const work of queue.handlers) {
        const census = withWoken(censuses.get(work) ?? NOTHING_QUEUED, woken.get(work) ?? []);
        for (const { state, count } of census.rows) counts[COUNTED_AS[state]] += count;
        // Jobs are unexamined only behind a backlog of due ones.
        counts.ready += census.unexamined;
        counts.running += totals.get(work)?.running ?? 0;
        isEstimate ||= census.isEstimate || census.unexamined > 0;
      }
      const failed = sumOf(queue.handlers, (work) => totals.get(work)?.failed ?? 0);
      const [pause] = [...ofQueue(queue, pauses)].sort((a, b) => b.until - a.until);
      return {
        name: queue.name,
        handlers: queue.handlers,
        limits: JSON.parse(queue.limits ?? "{}"),
        override: queue.hasOverride,
        ...(pause && { pause: pauseOf(pause) }),
        counts,
        ...(failed > 0 && { failed }),
        isEstimate,
      };
    });
}

const pauseOf = ({ until, reason }: WorkPause): NonNullable<QueueView["pause"]> => ({
  ...(until !== FOREVER && { until: new Date(until) }),
  ...(reason !== undefined && { reason }),
});
