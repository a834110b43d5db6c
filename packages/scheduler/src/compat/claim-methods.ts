// The released methods `claimJobs`, `reserveJobs` and `nextDueAt`. Workers use the exchange
// instead, so these serve the test scheduler and callers that wrap a store.

import { groupBy } from "../model/collections.ts";
import {
  claimableAt,
  type Exchange,
  type LastClaim,
  type QueueReport,
  queueNames,
  type ReservedJob,
} from "../stores/exchange.ts";
import type { ClaimMethods, ClaimOptions } from "../stores/internal.ts";
import type { ClaimRequest } from "../stores/store.ts";

/** Implements a store's claim methods as exchanges that store no results. */
export function claimMethods(exchange: Exchange, options: ClaimOptions): ClaimMethods {
  const { now, waitingWorks, pollMs } = options;
  /** The last report of each queue, the least recently served first. */
  const known = new Map<string, LastClaim>();
  /** The queue in which each handler was last claimed. */
  const lastQueues = new Map<string, string>();

  async function take(
    request: ClaimRequest,
    isShort?: (work: string) => boolean,
  ): Promise<readonly ReservedJob[]> {
    const { sharedQueues = [] } = request;
    const queueOf = queueNames(sharedQueues);
    const shared = new Map(sharedQueues.map(({ name, works }) => [name, works]));
    for (const work of request.works) lastQueues.set(work, queueOf(work));
    const wanted = new Set(request.works.map(queueOf));
    const inTurn = [...wanted].filter((work) => !known.has(work));
    let open = inTurn.concat([...known.keys()].filter((work) => wanted.has(work)));
    let taken: readonly ReservedJob[] = [];
    // One exchange visits a bounded number of blocked groups, so several may be needed.
    while (open.length > 0 && taken.length < request.limit) {
      const left = request.limit - taken.length;
      const earlier = groupBy(taken, ({ record }) => queueOf(record.work));
      const at = now();
      const claim = exchange({
        ...request,
        writes: [],
        slots: isShort ? 0 : left,
        ahead: isShort ? left : 0,
        queues: open.map((name) => ({
          name,
          works: shared.get(name)?.filter((work) => request.works.includes(work)),
          running: (request.countRunning?.(name) ?? 0) + (earlier.get(name)?.length ?? 0),
          mayReserve: isShort?.(name) ?? false,
          cursor: known.get(name)?.report.cursor,
        })),
      });
      // An error after the first Jobs were taken is dropped: they are already committed, and would
      // otherwise wait for their leases to expire.
      const result = await (taken.length === 0 ? claim : claim.catch(() => undefined));
      if (result === undefined) break;
      const served = groupBy(result.jobs, ({ record }) => queueOf(record.work));
      const countOf = ({ name }: QueueReport): number => served.get(name)?.length ?? 0;
      for (const report of [...result.queues].sort((a, b) => countOf(a) - countOf(b))) {
        if (countOf(report) > 0) known.delete(report.name);
        known.set(report.name, { report, at });
        if (report.isLimited) request.onControlled?.(report.name);
      }
      taken = taken.concat(result.jobs);
      open = result.queues.flatMap(({ name, state }) => (state === "backlog" ? name : []));
    }
    return taken;
  }

  return {
    claimJobs: async (request) => (await take(request)).map(({ record }) => record),
    reserveJobs: take,
    async nextDueAt(works) {
      let nextAt = Infinity;
      for (const { work, since } of await waitingWorks()) {
        if (!works.includes(work)) continue;
        const last = known.get(lastQueues.get(work) ?? work);
        nextAt = Math.min(nextAt, claimableAt(since, last, pollMs));
      }
      return nextAt === Infinity ? undefined : nextAt;
    },
  };
}
