import type { Instant } from "@mesh/input";
import { groupBy } from "../model/collections.ts";
import type { JobRecord } from "../model/records.ts";
import {
  type Exchange,
  type ExchangeResult,
  type QueueReport,
  type QueueRequest,
  queueNames,
  type ReservedJob,
  type ServedQueue,
  storedFlags,
} from "./exchange.ts";
import type { ClaimRequest, Store } from "./store.ts";

// Adapters between the exchange and the released methods of a store, in both directions.

interface ClaimOptions extends Pick<Store, "now" | "waitingWorks"> {
  /** How soon a blocked queue is due again, where the end of an attempt sends no notification. */
  readonly pollMs: number;
}

export interface ClaimMethods extends Required<Pick<Store, "claimJobs" | "reserveJobs">> {
  /** When the next Job of these handlers is due, and not blocked as far as the last claim saw. */
  nextDueAt(works: readonly string[]): Promise<Instant | undefined>;
}

/** A store's methods that only claim, as exchanges without results. */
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
    // One exchange passes a bounded number of blocked groups, and may leave some unread.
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
      // Earlier exchanges are committed, and their Jobs must not wait for a lease to expire.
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

interface LastClaim {
  readonly report: QueueReport;
  readonly at: Instant;
}

/** When to claim again for a handler whose first waiting Job is due at `since`. */
export function claimableAt(
  since: Instant,
  last: LastClaim | undefined,
  pollMs = Infinity,
): Instant {
  const isBlocked = last !== undefined && since <= last.at && isSettled(last.report);
  return isBlocked ? Math.min(last.report.nextAt, last.at + pollMs) : since;
}

const isSettled = ({ state }: QueueReport): boolean =>
  state !== "skipped" && state !== "backlog" && state !== "locked";

/** The store's own exchange, unless a caller has overridden a method that it would bypass. */
export function ownExchange(store: Store): Exchange | undefined {
  const { exchange, replaces = {} } = store.queues ?? {};
  const isIntact =
    store.claimJobs === replaces.claimJobs &&
    store.reserveJobs === replaces.reserveJobs &&
    store.saveJobs === replaces.saveJobs;
  return isIntact ? exchange : undefined;
}

/** The exchange of a caller's own store. Its claims are for all queues, and report as one. */
export function exchangeOfMethods(
  store: Store,
  all: readonly ServedQueue[],
  countRunning: (queue: string) => number,
): Exchange {
  const works = all.flatMap(({ name, works = [name] }) => works);
  const sharedQueues = all.flatMap(({ name, works }) => (works ? { name, works } : []));
  const queueOf = queueNames(sharedQueues);
  return async ({ writes, queues, slots, ahead, ...rest }) => {
    // The worker repeats a write that was not stored, and reports its error then.
    const written = writes.length === 0 ? [] : await store.saveJobs(writes).catch(() => []);
    const limited = new Set<string>();
    const onControlled = (work: string): unknown => limited.add(work);
    const request = { ...rest, works, sharedQueues, countRunning, onControlled };
    const isShort = (work: string): boolean =>
      queues.some(({ name, mayReserve }) => mayReserve && name === work);
    let reserved: readonly ReservedJob[] = [];
    let leased: readonly JobRecord[] = [];
    let nextAt: Instant | undefined;
    let failure: ExchangeResult["failure"];
    const mayHaveMore = (): boolean =>
      reserved.length + leased.length > 0 || slots === 0 || !!failure;
    try {
      if (ahead > 0)
        reserved = (await store.reserveJobs?.({ ...request, limit: ahead }, isShort)) ?? [];
      if (slots > 0) leased = await store.claimJobs({ ...request, limit: slots });
      if (!mayHaveMore()) nextAt = await store.nextDueAt(works, "waiting");
    } catch (error) {
      failure = { error };
    }
    const jobs = leased.map((record) => ({ record, wasAbandoned: false })).concat(reserved);
    const served = new Set(jobs.map(({ record }) => queueOf(record.work)));
    const isFull = jobs.length === slots + ahead;
    const reportOf = ({ name, mayReserve }: QueueRequest): QueueReport => ({
      name,
      state: isFull && served.has(name) ? "backlog" : mayHaveMore() ? "skipped" : "drained",
      nextAt: nextAt ?? Infinity,
      isLimited: limited.has(name),
      // A store that reserves nothing is asked for leases next.
      prefetch: limited.has(name) || (mayReserve && reserved.length === 0) ? "none" : "any",
      hasProcessLimit: false,
    });
    return { stored: storedFlags(writes, written), jobs, queues: queues.map(reportOf), failure };
  };
}
