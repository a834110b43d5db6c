// Emulates the exchange (a worker's combined save and claim) with the released `Store` methods, for
// a store that has only those methods or overrides one of them.

import type { Instant } from "@mesh/input";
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
} from "../stores/exchange.ts";
import type { Store } from "../stores/store.ts";

/** The store's own exchange, unless a caller has overridden a method that it would bypass. */
export function ownExchange(store: Store): Exchange | undefined {
  const { exchange, replaces = {} } = store.queues ?? {};
  const isIntact =
    store.claimJobs === replaces.claimJobs &&
    store.reserveJobs === replaces.reserveJobs &&
    store.saveJobs === replaces.saveJobs;
  return isIntact ? exchange : undefined;
}

/**
 * Builds an exchange from `saveJobs`, `reserveJobs` and `claimJobs`. These claim from all queues at
 * once, so the report for each queue is inferred from the combined result.
 */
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
      // If the store reserved nothing, `none` makes the worker ask for leases next.
      prefetch: limited.has(name) || (mayReserve && reserved.length === 0) ? "none" : "any",
      hasProcessLimit: false,
    });
    return { stored: storedFlags(writes, written), jobs, queues: queues.map(reportOf), failure };
  };
}
