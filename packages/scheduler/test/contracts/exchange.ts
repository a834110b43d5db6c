import { describe, expect, it, onTestFinished } from "vitest";
import { StoreError } from "../../src/errors/errors.ts";
import { definitionsOf } from "../../src/handlers/definitions.ts";
import {
  createScheduler,
  type JobContext,
  type JobHandlers,
  type SchedulerEvent,
} from "../../src/index.ts";
import { type Clock, systemClock } from "../../src/runtime/clock.ts";
import { startBackground, workerOptions } from "../../src/service/background.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import type { Database } from "../../src/stores/database.ts";
import type { Exchange } from "../../src/stores/exchange.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { declare, driverOf, START } from "../support/exchange.ts";
import { intercept } from "../support/intercept.ts";
import { databaseOf } from "../support/internal-stores.ts";
import { gate } from "../support/started.ts";
import { eventually } from "../support/time.ts";
import type { StoreAt } from "./flow.ts";

/** So long that no timer of the worker notices it: only the check before a start can. */
const DEADLINE = { activeDeadlineSeconds: 600 };
const PAST_DEADLINE = START + 601_000;
const handler = (): void => undefined;

/** A store on a clock that only the test moves, with hooks around the calls that a worker makes. */
export async function exchangeWorld(storeAt: StoreAt) {
  const clock = { now: START };
  const store = storeAt(() => clock.now);
  await store.open();
  onTestFinished(() => store.close());
  const hooks = { exchange: store.exchange, saveJobs: store.saveJobs };
  const exchange: Exchange = (request) => hooks.exchange(request);
  const saveJobs: InternalStore["saveJobs"] = (...values) => hooks.saveJobs(...values);
  const events: SchedulerEvent[] = [];
  const eventsOf = (wanted: SchedulerEvent["type"]) => events.filter(({ type }) => type === wanted);
  return {
    clock,
    store,
    hooks,
    exchange: store.exchange,
    eventsOf,
    count: (type: SchedulerEvent["type"]) => eventsOf(type).length,
    newScheduler(work: JobHandlers, leaseSeconds = 3_600) {
      const scheduler = createScheduler({
        store: intercept(store, { saveJobs, exchange }, { mayBeUnused: true }),
        work,
        leaseSeconds,
        graceSeconds: 1,
        onEvent: (event) => void events.push(event),
      });
      onTestFinished(() => scheduler.stop());
      return scheduler;
    },
  };
}

/** What a started worker does with the exchange of any store. */
export function exchangeContract(name: string, storeAt: StoreAt): void {
  describe(`a Job past its deadline on ${name}`, () => deadlines(storeAt));
  describe(`a lease of a handler that no worker has on ${name}`, () => removedHandlers(storeAt));
  describe(`worker.stalled on ${name}`, () => stalls(storeAt));
  describe(`without prefetch on ${name}`, () => withoutPrefetch(storeAt));
  describe(`a notification on ${name}`, () => notifications(storeAt));

  it.each([false, true])(
    `on ${name} a group that becomes ordered starts its earliest Job (declared before: %s)`,
    async (wasDeclared) => {
      const store = storeAt(() => START);
      const { enqueue, exchange } = await driverOf(store, { a: {} });
      if (!wasDeclared)
        await databaseOf(store).exec(`delete from ${databaseOf(store).table("handlers")}`, []);
      await enqueue(3, (i) => ({ work: "a", id: `job-${i}`, group: "g", priority: i }));
      const next = async () => (await exchange(1)).jobs.map(({ record }) => record.id);
      expect(await next()).toEqual(["job-2"]);
      await declare(store, { a: { ordered: true } });
      expect([await next(), await next()]).toEqual([["job-0"], ["job-1"]]);
    },
  );
}

function deadlines(storeAt: StoreAt): void {
  const rateLimit = { starts: 2, perSeconds: 86_400 };

  it.each([
    ["fails without an attempt, and spends no start", 0],
    ["is not retried, and spends no further start", 1],
  ])("%s", async (_, attempts) => {
    const { clock, store, newScheduler, count } = await exchangeWorld(storeAt);
    const [entered, finished] = [gate(), gate()];
    let calls = 0;
    const code = () => Promise.reject(new Error(`call ${++calls}`));
    const slow = () => Promise.all([entered.open(), finished.opened]);
    const scheduler = newScheduler({ slow, code: { rateLimit, handler: code } });
    const retried = { backoffLimit: 1, backoff: { kind: "Constant", delaySeconds: 300 } } as const;
    const enqueue = () => scheduler.enqueue({ work: "code", id: "late", ...retried, ...DEADLINE });
    await scheduler.start({ concurrency: 1 });
    if (attempts > 0) await enqueue();
    await eventually(() => count("job.retried")).toBe(attempts);
    await scheduler.enqueue({ work: "slow" });
    await entered.opened;
    if (attempts === 0) await enqueue();
    clock.now = PAST_DEADLINE;
    finished.open();
    await eventually(() => count("job.failed")).toBe(1);
    expect(calls).toBe(attempts);
    expect(await scheduler.job("late")).toMatchObject({ status: "failed", attempts });
    expect(await store.flow.starts(["code"])).toMatchObject(Array(attempts).fill({ count: 1 }));
  });

  it("does not start if the deadline passes while its claim is under way", async () => {
    const { clock, hooks, exchange, newScheduler, count } = await exchangeWorld(storeAt);
    let calls = 0;
    const scheduler = newScheduler({ code: () => void calls++ });
    await scheduler.enqueue({ work: "code", id: "late", ...DEADLINE });
    hooks.exchange = async (request) => {
      const result = await exchange(request);
      if (result.jobs.length > 0) clock.now = PAST_DEADLINE;
      return result;
    };
    await scheduler.start();
    await eventually(() => count("job.failed")).toBe(1);
    expect(calls).toBe(0);
    expect(await scheduler.job("late")).toMatchObject({ status: "failed", attempts: 0 });
  });
}

function removedHandlers(storeAt: StoreAt): void {
  it.each(["pending", "cancelled"])("ends, and its Job is %s", async (status) => {
    const { clock, store, newScheduler } = await exchangeWorld(storeAt);
    const dead = await driverOf(store, { old: {} });
    const { id } = await dead.producer.enqueue({ work: "old" });
    await dead.run(1, 1);
    const scheduler = newScheduler({ renamed: handler });
    if (status === "cancelled") await scheduler.cancel(id);
    expect(await store.flow.leases()).toHaveLength(1);
    clock.now += 60_000;
    await scheduler.start();
    await eventually(() => store.flow.leases()).toEqual([]);
    expect(await scheduler.job(id)).toMatchObject({ status });
  });
}

function stalls(storeAt: StoreAt): void {
  it("is reported once while claims arrive too late, which costs no attempt", async () => {
    const { clock, hooks, exchange, newScheduler, count, eventsOf } = await exchangeWorld(storeAt);
    const attempts: number[] = [];
    const scheduler = newScheduler({ a: ({ attempt }: JobContext) => attempts.push(attempt) }, 1);
    await scheduler.enqueue({ work: "a" });
    let lateClaims = 0;
    hooks.exchange = async (request) => {
      const result = await exchange(request);
      if (result.jobs.length === 0) return result;
      lateClaims += 1;
      clock.now += 400;
      return result;
    };
    await scheduler.start();
    await eventually(() => count("worker.stalled")).toBeGreaterThan(0);
    const reportedAfter = lateClaims;
    await eventually(() => lateClaims).toBeGreaterThan(reportedAfter + 5);
    expect(attempts).toEqual([]);
    hooks.exchange = exchange;
    await eventually(() => attempts).toEqual([1]);
    const message = expect.stringMatching(/^slots are free.*third of a lease\nhelp: /);
    expect(eventsOf("worker.stalled")).toMatchObject([{ message }]);
  });

  it("is not reported for paused or limited queues", async () => {
    const { store, hooks, exchange, newScheduler, count } = await exchangeWorld(storeAt);
    const limited = {
      global: { concurrency: { global: 1 } },
      perGroup: { concurrency: { perGroup: 1 } },
      ordered: { ordered: true },
      rate: { rateLimit: { starts: 1, perSeconds: 60 } },
      groupRate: { rateLimit: { starts: 1, perSeconds: 60, perGroup: true } },
    };
    const queues = { ...limited, paused: {}, pausedGroup: {}, debounced: {} };
    const { producer, run } = await driverOf(store, queues);
    await producer.pauseWork("paused");
    await producer.pauseWork("pausedGroup", { group: "g" });
    const jobs = Object.keys(queues).map((work) =>
      work === "debounced" ? { work, debounce: { key: "k", seconds: 0 } } : { work, group: "g" },
    );
    await producer.enqueueMany(jobs);
    // Another worker has leased a Job of each queue that is not paused.
    await run(jobs.length - 2, jobs.length);
    await producer.enqueueMany(jobs);
    const requests: number[] = [];
    hooks.exchange = (request) => {
      requests.push(performance.now());
      return exchange(request);
    };
    const work = Object.entries(queues).map(([name, limits]) => [name, { ...limits, handler }]);
    await newScheduler(Object.fromEntries(work), 1).start();
    // A stall is reported by the first claim after a lease.
    const claimsAfterLease = () =>
      requests.filter((at) => at > (requests[1] as number) + 1_000).length;
    await eventually(claimsAfterLease).toBeGreaterThan(2);
    expect([count("worker.stalled"), count("job.succeeded")]).toEqual([0, 0]);
  });
}

function withoutPrefetch(storeAt: StoreAt): void {
  const JOBS = 200;
  const CONCURRENCY = 3;

  async function setUp() {
    const world = await exchangeWorld(storeAt);
    /** For each start, the Jobs that had started and whose result was not stored. */
    const unstored: number[] = [];
    const a = () => void unstored.push(unstored.length + 1 - world.count("job.succeeded"));
    const scheduler = world.newScheduler({ a });
    await scheduler.enqueueMany(Array(JOBS).fill({ work: "a" }));
    const start = () => scheduler.start({ concurrency: CONCURRENCY, prefetch: false });
    return { ...world, unstored, start };
  }

  it("nothing is reserved, and unstored Jobs never exceed the concurrency", async () => {
    const { hooks, exchange, count, unstored, start } = await setUp();
    let ahead = 0;
    hooks.exchange = (request) => {
      ahead += request.ahead;
      return exchange(request);
    };
    await start();
    await eventually(() => count("job.succeeded")).toBe(JOBS);
    expect([unstored.length, Math.max(...unstored), ahead]).toEqual([JOBS, CONCURRENCY, 0]);
  });

  it("no further Job starts while results cannot be stored", async () => {
    const { store, hooks, exchange, count, unstored, start } = await setUp();
    let refusals = 0;
    hooks.exchange = async (request) => ({
      ...(await exchange({ ...request, writes: [] })),
      stored: request.writes.map(() => false),
    });
    hooks.saveJobs = async (writes) => {
      if (!writes.some(({ next }) => next?.status === "succeeded")) return store.saveJobs(writes);
      refusals += 1;
      throw new StoreError("failed", "the rows are locked", "wait");
    };
    await start();
    await eventually(() => refusals).toBeGreaterThan(3);
    expect(unstored).toEqual([1, 2, 3]);
    Object.assign(hooks, { exchange, saveJobs: store.saveJobs });
    await eventually(() => count("job.succeeded")).toBe(JOBS);
    expect([unstored.length, Math.max(...unstored)]).toEqual([JOBS, CONCURRENCY]);
  });
}

function notifications(storeAt: StoreAt): void {
  it.each([
    ["with a name wakes only that queue", ["b"], ["b"]],
    ["without names wakes every queue", undefined, ["a", "b"]],
  ])("%s", async (_, names, expected) => {
    const { store, exchange } = await exchangeWorld(storeAt);
    const requests: string[][] = [];
    let listener: Parameters<InternalStore["onNews"]>[0] = handler;
    const watched: InternalStore = intercept(store, {
      onNews(given) {
        listener = given;
        return handler;
      },
      exchange: (request) =>
        exchange(request).finally(() => requests.push(request.queues.map(({ name }) => name))),
    });
    const definitions = definitionsOf(watched, { a: handler, b: handler });
    const runtime = { ...runtimeOf({ store: watched, onEvent: handler }), definitions };
    // No timer fires, so there are no polls.
    const clock: Clock = { ...systemClock, elapsed: () => 0, after: () => handler };
    const options = workerOptions(runtime, definitions.handlers, { concurrency: 5 });
    const background = startBackground(runtime, { ...options, clock });
    onTestFinished(() => background.stop(0));
    await eventually(() => requests).toEqual([["a", "b"]]);
    listener("jobs", names);
    await eventually(() => requests).toEqual([["a", "b"], expected]);
  });
}

/** What only the stores with a database have: reservations, and a table of turns. */
export function sqlExchangeContract(name: string, storeAt: StoreAt): void {
  it(`on ${name} a notification names the handlers of new Jobs`, async () => {
    const { store, newScheduler } = await exchangeWorld(storeAt);
    const scheduler = newScheduler({});
    const received: unknown[] = [];
    onTestFinished(store.onNews((topic, works) => topic === "jobs" && received.push(works)));
    await scheduler.enqueueMany([{ work: "a" }, { work: "b" }, { work: "a" }]);
    await eventually(() => received).toContainEqual(["a", "b"]);
  });

  it(`on ${name} a prefetched Job does not start after its deadline`, async () => {
    const { clock, hooks, exchange, newScheduler, count } = await exchangeWorld(storeAt);
    let lateCalls = 0;
    let reserved: readonly string[] = [];
    const scheduler = newScheduler({ a: () => void (clock.now > START && lateCalls++) });
    await scheduler.enqueueMany(Array(1_000).fill({ work: "a", ...DEADLINE }));
    hooks.exchange = async (request) => {
      const result = await exchange(request);
      const ids = result.jobs.flatMap(({ record }) => (record.worker ? [] : record.id));
      if (ids.length > 0 && reserved.length === 0) [reserved, clock.now] = [ids, PAST_DEADLINE];
      return result;
    };
    await scheduler.start();
    await eventually(() => count("job.succeeded") + count("job.failed")).toBe(1_000);
    expect(reserved).not.toEqual([]);
    expect(lateCalls).toBe(0);
    for (const id of reserved) {
      expect(await scheduler.job(id)).toMatchObject({ status: "failed", attempts: 0 });
    }
  });

  describe(`groups that have lost their wake-up on ${name}`, () => {
    async function setUp() {
      const world = await exchangeWorld(storeAt);
      const driver = await driverOf(world.store, { a: {}, b: { ordered: true } });
      await driver.enqueue(10, (i) => ({ work: i < 5 ? "a" : "b", group: `g${i % 5}` }));
      const { exec, table } = databaseOf(world.store) as Database;
      await exec(`delete from ${table("turns")}`, []);
      expect((await driver.exchange(10)).jobs).toEqual([]);
      return { ...world, driver };
    }

    it("are repaired by a started worker", async () => {
      const { newScheduler, count } = await setUp();
      await newScheduler({ a: handler, b: { ordered: true, handler } }).start();
      await eventually(() => count("job.succeeded")).toBe(10);
    });

    it("are woken page by page, across handlers", async () => {
      const { store, driver } = await setUp();
      let after = { work: "", groupKey: "" };
      for (const expected of [4, 4, 2, 0]) {
        const woken = (await store.wakeGroups(after, 4)) ?? [];
        expect((await driver.exchange(10)).jobs).toHaveLength(expected);
        after = woken.at(-1) ?? after;
      }
    });
  });
}
