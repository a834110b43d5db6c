import { onTestFinished } from "vitest";
import { definitionsOf } from "../../src/handlers/definitions.ts";
import { createScheduler, type FlowLimits } from "../../src/index.ts";
import type { JobRecord } from "../../src/model/records.ts";
import { firstSuccess } from "../../src/model/writes.ts";
import type { ExchangeResult } from "../../src/stores/exchange.ts";
import type { InternalStore } from "../../src/stores/store.ts";

export const START = Date.UTC(2026, 9, 13, 12);
export const HOUR_MS = 3_600_000;
/** The timeout is only reached by a test that fails. */
export const WAIT = { timeout: 45_000, interval: 10 };

export type Driver = Awaited<ReturnType<typeof driverOf>>;
type Producer = ReturnType<typeof createScheduler>;
export type NewJob = Parameters<Producer["enqueueMany"]>[0][number];

type Queues = Readonly<Record<string, FlowLimits>>;

/** Stores the limits of these queues. */
export async function declare(store: InternalStore, queues: Queues): Promise<void> {
  const work = Object.entries(queues).map(([name, limits]) => [name, { ...limits, handler() {} }]);
  await definitionsOf(store, Object.fromEntries(work)).declare(() => {});
}

/** Declares the queues, and calls the store's exchange as a worker would, with its cursors. */
export async function driverOf(store: InternalStore, queues: Queues) {
  await store.open();
  const producer: Producer = createScheduler({ store, onEvent() {} });
  onTestFinished(() => producer.stop());
  await declare(store, queues);
  const cursors = new Map<string, unknown>();
  /** Tests can change these fields of the requests. */
  const request = { keepsReservations: false, mayReserve: false, startsAtOnce: false };
  let running: readonly JobRecord[] = [];

  /** Stores successes, by default of the previous call's Jobs, and claims up to `slots` more. */
  async function exchange(slots: number, ended = running): Promise<ExchangeResult> {
    const success = { at: store.now(), keepSeconds: 86_400, result: undefined };
    const { keepsReservations, mayReserve, startsAtOnce } = request;
    const result = await store.exchange({
      keepsReservations,
      startsAtOnce,
      worker: "driver",
      leaseMs: 30_000,
      writes: ended.map((record) => firstSuccess(record, success)),
      queues: Object.keys(queues).map((name) => ({
        name,
        running: 0,
        mayReserve,
        cursor: cursors.get(name),
      })),
      slots,
      ahead: mayReserve ? slots : 0,
    });
    for (const { name, cursor } of result.queues) cursors.set(name, cursor);
    const start = { worker: "driver", claimedAt: store.now() };
    running = result.jobs.map(({ record }) => (record.worker ? record : { ...record, ...start }));
    return result;
  }

  return {
    store,
    producer,
    request,
    exchange,
    async enqueue(count: number, jobAt: (index: number) => NewJob): Promise<void> {
      const jobs = Array.from({ length: count }, (_, index) => jobAt(index));
      while (jobs.length > 0) await producer.enqueueMany(jobs.splice(0, 5_000));
    },
    /** Runs exactly `count` Jobs, and returns how many exchanges leased them. */
    async run(count: number, slots: number): Promise<number> {
      let exchanges = 0;
      for (let left = count; left > 0; left -= running.length) {
        if (++exchanges > count + 100) throw new Error(`${left} of ${count} Jobs do not start`);
        await exchange(Math.min(slots, left));
      }
      return exchanges;
    },
  };
}

/** A way to keep the due Job of a group from starting. */
interface Blocker {
  readonly limits: FlowLimits;
  block(driver: Driver, groups: readonly string[]): Promise<unknown>;
}

export const BLOCKERS: Readonly<Record<string, Blocker>> = {
  "ordered groups with a delayed first Job": {
    limits: { ordered: true },
    block: ({ enqueue, store }, groups) =>
      enqueue(groups.length, (i) => ({
        work: "a",
        group: groups[i],
        startAt: store.now() + HOUR_MS,
      })),
  },
  "paused groups": {
    limits: {},
    async block({ producer }, groups) {
      for (const group of groups) await producer.pauseWork("a", { group });
    },
  },
  "groups at their limit": {
    limits: { concurrency: { perGroup: 1 } },
    async block({ enqueue, exchange }, groups) {
      await enqueue(groups.length, (i) => ({ work: "a", group: groups[i] }));
      for (let left = groups.length; left > 0;) left -= (await exchange(left, [])).jobs.length;
      // Forgets the running Jobs, so that no later exchange ends them.
      await exchange(0, []);
    },
  },
  "rate-limited groups": {
    limits: { rateLimit: { starts: 1, perSeconds: 3_600, perGroup: true } },
    async block({ enqueue, run }, groups) {
      await enqueue(groups.length, (i) => ({ work: "a", group: groups[i] }));
      await run(groups.length, 1_000);
    },
  },
};

/** Adds blocked groups with a due Job to the queue `a`, and makes the one pass over them. */
export async function addBlockedGroups(
  driver: Driver,
  { block }: Blocker,
  { from, to }: { readonly from: number; readonly to: number },
): Promise<void> {
  const groups = Array.from({ length: to - from }, (_, i) => `blocked-${from + i}`);
  await block(driver, groups);
  await driver.enqueue(groups.length, (i) => ({ work: "a", group: groups[i] }));
  for (let left = groups.length; left > 0; left -= 1) {
    const { jobs, queues } = await driver.exchange(100);
    if (jobs.length > 0) throw new Error("a Job of a blocked group has started");
    if (queues[0]?.state !== "backlog") return;
  }
  throw new Error("the pass over blocked groups does not end");
}
