import { describe, expect, it, onTestFinished } from "vitest";
import { definitionsOf } from "../../src/handlers/definitions.ts";
import { createScheduler, type FlowLimits } from "../../src/index.ts";
import type { JobRecord } from "../../src/model/records.ts";
import { firstSuccess } from "../../src/model/writes.ts";
import type { ExchangeRequest, QueueReport } from "../../src/stores/exchange.ts";
import { EVERY_WORKER } from "../../src/stores/notifications.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { HOUR_MS, type NewJob, START } from "../support/exchange.ts";
import { intercept } from "../support/intercept.ts";
import { databaseOf } from "../support/internal-stores.ts";
import { eventually } from "../support/time.ts";
import type { StoreAt } from "./flow.ts";

const OFFER_MS = 500;
const OVERTAKE_MS = 5_000;
const CROWD = 300;
const ONE_SLOT = { concurrency: { global: 1 } };
const RATE = { starts: 1, perSeconds: 1 };

/** Limits that let one Job start at a time, each with the group to which it applies. */
const SHARED_LIMITS: readonly [FlowLimits, string | undefined][] = [
  [ONE_SLOT, undefined],
  [ONE_SLOT, "g"],
  [{ rateLimit: RATE }, undefined],
  [{ rateLimit: { ...RATE, perGroup: true } }, "g"],
  [{ concurrency: { perGroup: 1 } }, "g"],
];

/** How the claims of several workers divide a queue. */
export function fairnessContract(name: string, storeAt: StoreAt): void {
  describe(`a queue whose handlers are in different workers on ${name}`, () => order(storeAt));
  describe(`room for another worker on ${name}`, () => offers(storeAt));
  describe(`a global limit on ${name}`, () => shares(storeAt));
  describe(`groups that cannot start on ${name}`, () => blockedGroups(storeAt));
}

/** The handlers a, b and c in the queue q, on a clock that only the test moves. */
export async function worldOf(storeAt: StoreAt, limits: FlowLimits = {}) {
  const clock = { now: START };
  const store = storeAt(() => clock.now);
  await store.open();
  const producer = createScheduler({ store, onEvent() {} });
  onTestFinished(() => producer.stop());
  const declare = (q: FlowLimits, works: readonly string[] = ["a", "b", "c"]) => {
    const members = works.map((work) => [work, { queue: "q", handler() {} }]);
    return definitionsOf(store, Object.fromEntries(members), [], { q }).declare(() => {});
  };
  await declare(limits);
  let workers = 0;
  return {
    clock,
    store,
    producer,
    declare,
    /** The first letter of each id is its handler. */
    enqueue: (ids: string, fields: Partial<NewJob> = {}) =>
      producer.enqueueMany(ids.split(" ").map((id) => ({ id, work: id.charAt(0), ...fields }))),
    crowd: (jobAt: (index: number) => NewJob) =>
      producer.enqueueMany(Array.from({ length: CROWD }, (_, i) => jobAt(i))),
    worker: (work: string, concurrency = 10) =>
      listedWorker(store, `w${workers++}`, work, concurrency),
    /** Lets the workers claim in this order every second, and returns the starts. */
    async drain(...all: readonly Worker[]): Promise<string> {
      const started: string[] = [];
      for (let round = 0; round < 12; round += 1) {
        for (const worker of all) started.push(...(await worker.claim({ ends: Infinity })));
        clock.now += 1_000;
      }
      return started.join(" ");
    },
  };
}

type Worker = Awaited<ReturnType<typeof listedWorker>>;

async function listedWorker(store: InternalStore, id: string, work: string, concurrency: number) {
  const works = work.split(" ");
  const held: JobRecord[] = [];
  let report: QueueReport | undefined;
  const listing = { id, works, concurrency, host: "test", pid: 1, startedAt: START, seenAt: START };
  const listUntil = (expiresAt: number) => store.flow.saveWorker({ ...listing, expiresAt });

  /** Ends its oldest attempts, and returns the ids of the Jobs that one exchange takes. */
  async function claim({ ends = 0, ...fields }: Partial<ExchangeRequest> & { ends?: number } = {}) {
    const success = { at: store.now(), keepSeconds: 86_400, result: undefined };
    const writes = held.splice(0, ends).map((record) => firstSuccess(record, success));
    const mayReserve = fields.ahead !== undefined;
    const { jobs, queues } = await store.exchange({
      worker: id,
      leaseMs: HOUR_MS,
      startsAtOnce: true,
      writes,
      slots: concurrency - held.length,
      ahead: 0,
      queues: [{ name: "q", works, running: held.length, mayReserve, cursor: report?.cursor }],
      ...fields,
    });
    [report] = queues;
    held.push(...jobs.map(({ record }) => record));
    return jobs.map(({ record }) => record.id);
  }

  /** Claims until the store reports no backlog. */
  async function settle(): Promise<readonly string[]> {
    const started: string[] = [];
    for (let left = 10; left > 0; left -= 1) {
      started.push(...(await claim()));
      if (report?.state !== "backlog") return started;
    }
    throw new Error("the backlog does not end");
  }

  await listUntil(START + HOUR_MS);
  return { held, claim, settle, listUntil, report: () => report };
}

function order(storeAt: StoreAt): void {
  const withOrdered: typeof SHARED_LIMITS = [...SHARED_LIMITS, [{ ordered: true }, "g"]];

  it.each(withOrdered)("keeps its enqueue order under %j in group %s", async (limits, group) => {
    const { enqueue, worker, drain } = await worldOf(storeAt, limits);
    const ids = "a1 a2 c3 b4 b5 a6 c7 a8";
    await enqueue(ids, { group });
    expect(await drain(await worker("a"), await worker("b"), await worker("c"))).toBe(ids);
  });

  it.each(SHARED_LIMITS)("keeps its priorities under %j in group %s", async (limits, group) => {
    const { enqueue, worker, drain } = await worldOf(storeAt, limits);
    await enqueue("a1 a2 a3", { group });
    await enqueue("b4", { group, priority: 100, delaySeconds: 1 });
    await enqueue("b5", { group, priority: -1 });
    expect(await drain(await worker("a"), await worker("b"))).toBe("a1 b4 a2 a3 b5");
  });

  it.each([
    [ONE_SLOT, "y"],
    [ONE_SLOT, undefined],
    [{ rateLimit: RATE }, "y"],
  ])("lets groups take turns under %j with the group %s", async (limits, group) => {
    const { enqueue, worker, drain } = await worldOf(storeAt, limits);
    await enqueue("a1 a2 a3", { group: "x" });
    await enqueue("b4 b5 b6", { group });
    expect(await drain(await worker("a"), await worker("b"))).toBe("a1 b4 a2 b5 a3 b6");
  });
}

function offers(storeAt: StoreAt): void {
  it.each(SHARED_LIMITS)(
    "is taken if it is full or dead, under %j in group %s",
    async (limits, group) => {
      const { enqueue, worker, clock } = await worldOf(storeAt, limits);
      const [own] = [await worker("a"), await worker("b")];
      await enqueue("b1 a2 a3 a4", { group });
      expect(await own.claim()).toEqual([]);
      expect(own.report()).toMatchObject({ nextAt: START + OFFER_MS, wakes: ["b"] });
      clock.now += OFFER_MS - 1;
      expect(await own.claim()).toEqual([]);
      expect(own.report()?.wakes).toEqual([]);
      clock.now += 1;
      // The first claim finds that the room is still unused.
      expect([...(await own.claim()), ...(await own.claim())]).toEqual(["a2"]);
      clock.now += OVERTAKE_MS - 1_000;
      expect(await own.claim({ ends: 1 })).toEqual(["a3"]);
      clock.now += 1_000;
      expect(await own.claim({ ends: 1 })).toEqual([]);
    },
  );

  it("is never taken in an ordered group", async () => {
    const { enqueue, worker, drain } = await worldOf(storeAt, { ...ONE_SLOT, ordered: true });
    const [own] = [await worker("a"), await worker("b")];
    await enqueue("b1 a2", { group: "x" });
    await enqueue("a3", { group: "y" });
    expect(await drain(own)).toBe("a3");
  });

  it("is not left if it has stopped or is absent", async () => {
    const { enqueue, worker } = await worldOf(storeAt, ONE_SLOT);
    const [own, stopped] = [await worker("a"), await worker("b")];
    await stopped.listUntil(START);
    await enqueue("b1 c2 a3");
    expect(await own.claim()).toEqual(["a3"]);
  });

  it.each([{}, { concurrency: { perProcess: 1 } }])("is not left under %j", async (limits) => {
    const { enqueue, worker } = await worldOf(storeAt, limits);
    const [own] = [await worker("a"), await worker("b")];
    await enqueue("b1 a2");
    expect(await own.claim()).toEqual(["a2"]);
  });

  it.each([
    { works: "b", concurrency: 1, perProcess: undefined, expected: 4 },
    { works: "b c", concurrency: 2, perProcess: undefined, expected: 3 },
    { works: "b", concurrency: 10, perProcess: 1, expected: 1 },
  ])("is at most its free slots: %j", async ({ works, concurrency, perProcess, expected }) => {
    const limits = { concurrency: { global: 5, perProcess } };
    const { enqueue, crowd, worker } = await worldOf(storeAt, limits);
    const [own, other] = [await worker("a"), await worker(works, concurrency)];
    await crowd(() => ({ work: "b" }));
    await enqueue("a1 a2 a3 a4 a5");
    await other.claim({ slots: 1 });
    expect(await own.settle()).toHaveLength(expected);
  });

  it("is taken by runDue too", async () => {
    const { enqueue, worker, store, clock } = await worldOf(storeAt, ONE_SLOT);
    await worker("b");
    await enqueue("b1 a2 a3");
    const exchange: typeof store.exchange = (request) => {
      clock.now += OFFER_MS / 10;
      return store.exchange(request);
    };
    const scheduler = createScheduler({
      store: intercept(store, { exchange }),
      queues: { q: ONE_SLOT },
      work: { a: { queue: "q", handler() {} } },
      onEvent() {},
    });
    onTestFinished(() => scheduler.stop());
    expect(await scheduler.runDue()).toMatchObject({ count: 2 });
  });

  it.each([false, true])("is at most its concurrency (in groups: %s)", async (hasGroups) => {
    const { enqueue, crowd, worker } = await worldOf(storeAt, { concurrency: { global: 5 } });
    const [own] = [await worker("a"), await worker("b", 2)];
    await crowd((i) => ({ work: "b", group: hasGroups ? `g${i}` : undefined }));
    await enqueue("a1 a2 a3 a4", { group: hasGroups ? "x" : undefined });
    expect(await own.settle()).toEqual(["a1", "a2", "a3"]);
  });
}

function shares(storeAt: StoreAt): void {
  async function backlog() {
    const world = await worldOf(storeAt, { concurrency: { global: 6 } });
    await world.crowd(() => ({ work: "a" }));
    return world;
  }

  it.each([
    { slots: [10], expected: [6] },
    { slots: [10, 10, 10], expected: [2, 2, 2] },
    { slots: [20, 10], expected: [4, 2] },
    { slots: [10, 10, 10, 10], expected: [2, 1, 2, 1] },
    { slots: [10, 10, 10, 10, 10], expected: [2, 1, 1, 1, 1] },
    { slots: [9, 9, 9, 9, 9, 9, 9], expected: [1, 1, 1, 1, 1, 1, 0] },
  ])("gives workers with $slots slots $expected", async ({ slots, expected }) => {
    const { worker } = await backlog();
    await worker("b");
    const workers = await Promise.all(slots.map((concurrency) => worker("a", concurrency)));
    for (const ends of [0, 1, Infinity]) {
      for (const { claim } of workers) await claim({ ends });
      expect(workers.map(({ held }) => held.length)).toEqual(expected);
    }
  });

  it("moves a share to a worker that joins, and wakes it", async () => {
    const { worker } = await backlog();
    const first = await worker("a");
    expect(await first.claim()).toHaveLength(6);
    const second = await worker("a");
    expect(await first.claim({ ends: 4 })).toHaveLength(1);
    expect(first.report()?.wakes).toContain(EVERY_WORKER);
    expect(await second.claim()).toHaveLength(3);
  });

  it("is reached although a worker is full or dead", async () => {
    const { worker, clock } = await backlog();
    const [own] = [await worker("a"), await worker("a")];
    expect(await own.claim()).toHaveLength(3);
    expect(own.report()?.nextAt).toBe(START + OFFER_MS);
    clock.now += OFFER_MS;
    expect([...(await own.claim()), ...(await own.claim())]).toHaveLength(3);
  });

  it("wakes nobody when a share was all that was due", async () => {
    const { worker, enqueue } = await worldOf(storeAt, { concurrency: { global: 4 } });
    const [own] = [await worker("a", 2), await worker("a", 2)];
    await enqueue("a1 a2");
    expect(await own.claim()).toEqual(["a1", "a2"]);
    expect(own.report()).toMatchObject({ state: "drained", wakes: [] });
  });
}

function blockedGroups(storeAt: StoreAt): void {
  async function expectIdle({ store, clock }: Awaited<ReturnType<typeof worldOf>>, own: Worker) {
    const before = await writeMarkOf(store);
    for (let poll = 0; poll < 3; poll += 1) {
      clock.now += 10_000;
      await store.wakeGroups({ work: "", groupKey: "" }, 2 * CROWD);
      expect(await own.claim()).toEqual([]);
      expect(own.report()?.state).not.toBe("backlog");
    }
    expect(await writeMarkOf(store)).toEqual(before);
  }

  describe.each([{}, { ordered: true }])("under %j", (limits) => {
    it.each([
      ["the same group", "g"],
      ["another group", "other"],
      // In an ordered queue, only one Job without a group runs at a time.
      ...(limits.ordered ? [] : [["no group", undefined]]),
    ])("cost no writes until a debounce key in %s is free", async (_, prefix) => {
      const world = await worldOf(storeAt, limits);
      const own = await world.worker("a", 2 * CROWD);
      const keyed = (i: number) => ({ work: "a", debounce: { key: `k${i}`, seconds: 0 } });
      const first = await world.crowd((i) => ({ ...keyed(i), group: prefix && `${prefix}${i}` }));
      const [ended, deleted] = await own.settle();
      const second = await world.crowd((i) => ({ ...keyed(i), group: `g${i}` }));
      const behind = (job?: string) => second[first.findIndex(({ id }) => id === job)]?.id;
      expect(await own.settle()).toEqual([]);
      await expectIdle(world, own);
      expect(await own.claim({ ends: 1 })).toEqual([behind(ended)]);
      await world.store.saveJobs([{ before: own.held[0] as JobRecord, next: undefined }]);
      expect(await own.claim()).toEqual([behind(deleted)]);
    });

    it("cost no writes and keep their order if they are another worker's", async () => {
      const world = await worldOf(storeAt, limits);
      const [own, other] = [await world.worker("a"), await world.worker("b", 2)];
      await world.crowd((i) => ({ work: "b", id: `b${i}`, group: `g${i}` }));
      if (limits.ordered) await world.crowd((i) => ({ work: "a", group: `g${i}` }));
      await world.enqueue("a1", { group: "x" });
      expect(await own.settle()).toEqual(["a1"]);
      await expectIdle(world, own);
      expect(await other.claim()).toEqual(["b0", "b1"]);
    });
  });
}

/** For the stores that reserve Jobs. */
export function reservationContract(name: string, storeAt: StoreAt): void {
  describe.each([undefined, "g"])(`reservations in the group %s on ${name}`, (group) => {
    it.each([
      [1, ["a1"]],
      [25_000, ["a1", "a2", "a3"]],
    ])("end with the input that crosses %i bytes", async (aheadBytes, expected) => {
      const { enqueue, worker } = await worldOf(storeAt);
      const own = await worker("a");
      await enqueue("a1 a2 a3 a4 a5", { group, input: "é".repeat(5_000) });
      expect(await own.claim({ ahead: 10, aheadBytes })).toEqual(expected);
      expect(own.report()?.state).toBe("backlog");
      expect(await own.claim({ aheadBytes }), "leases").toHaveLength(5 - expected.length);
    });

    it("go to another worker after a lease", async () => {
      const { enqueue, worker, clock } = await worldOf(storeAt);
      const [blocked, idle] = [await worker("a"), await worker("a")];
      await enqueue("a1 a2", { group });
      await blocked.claim({ ahead: 10, leaseMs: 5_000 });
      expect(await idle.claim()).toEqual([]);
      expect(idle.report()?.nextAt).toBe(START + 5_000);
      clock.now += 5_000;
      expect(await idle.claim()).toEqual(["a1", "a2"]);
    });
  });
}

/** For the stores whose notifications need no connection. */
export function wakeContract(name: string, storeAt: StoreAt): void {
  it(`on ${name} a claim that leaves room sends a notification`, async () => {
    const { store, enqueue, worker } = await worldOf(storeAt, ONE_SLOT);
    await enqueue("b1 a2");
    const [own] = [await worker("a"), await worker("b")];
    const topics: string[] = [];
    onTestFinished(store.onNews((topic) => topics.push(topic)));
    await own.claim();
    await eventually(() => topics).toEqual(["jobs"]);
  });
}

/** A value that changes with every write of a Job or a turn. */
async function writeMarkOf(store: InternalStore): Promise<unknown> {
  const database = databaseOf(store);
  if (!database?.isPostgres) return database?.exec("select total_changes() as writes", []);
  const markOf = (name: string) => `(select sum(xmin::text::bigint) from ${database.table(name)})`;
  return database.exec(`select ${markOf("jobs")} as jobs, ${markOf("turns")} as turns`, []);
}
