import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type FlowLimits, type JobContext } from "../../src/index.ts";
import type { FlowStore } from "../../src/stores/flow.ts";
import { intercept } from "../support/intercept.ts";
import { gate, started } from "../support/started.ts";
import { eventually } from "../support/time.ts";
import type { StoreAt } from "./flow.ts";

const START = Date.UTC(2026, 9, 13, 12);
const HOUR_MS = 3_600_000;
/** The rate limit of a second handler, which never changes. */
const OTHER = { starts: 1, perSeconds: 100 };

const handler = (): void => undefined;
const atMost = (global: number) => ({ handler, concurrency: { global } });

/** How limits and defaults change as workers of several versions start and stop. */
export function flowChangesContract(name: string, storeAt: StoreAt): void {
  /** A store that outlives its schedulers, on a clock that only the test moves. */
  async function setUp() {
    const clock = { now: START };
    const store = storeAt(() => clock.now);
    await store.open();
    onTestFinished(() => store.close());
    const flow = store.flow;
    const stored = async (work = "a") => (await flow.handlers()).find((one) => one.work === work);
    const limit = async (work = "a"): Promise<number | undefined> =>
      JSON.parse((await stored(work))?.limits ?? "{}").concurrency?.global;
    /** Lists a worker that is not a scheduler of this test, and sends no further heartbeat. */
    const list = (id: string, validMs: number) =>
      flow.saveWorker({
        id,
        host: "elsewhere",
        pid: 1,
        works: ["a"],
        declares: { limits: ["a"], defaults: [] },
        concurrency: 1,
        startedAt: ++clock.now,
        seenAt: clock.now,
        expiresAt: clock.now + validMs,
      });
    return { clock, store, flow, stored, limit, list };
  }

  describe(`limits follow the live workers on ${name}`, () => {
    it("restores limits and defaults when a later worker stops", async () => {
      const { store, stored } = await setUp();
      const a = { ...atMost(2), defaults: { backoffLimit: 7 } };
      const current = await started({ a }, { store, leaseSeconds: 3_600 });
      const declared = await stored();
      const previous = await started({ a: atMost(5) }, { store });
      expect(await stored()).toEqual({ work: "a", limits: '{"concurrency":{"global":5}}' });
      await previous.scheduler.stop();
      await eventually(stored).toEqual(declared);
      await current.eventOf("work.changed");
      expect(current.events).toHaveLength(1);
    });

    const retried = { handler, defaults: { backoffLimit: 7 } };
    const inQueue = { handler, queue: "q" };
    const queues = { q: { concurrency: { global: 2 } } };

    it.each([
      ["limits", "a plain function", { work: { a: atMost(2) } }, { a: handler }],
      ["limits", "only defaults", { work: { a: atMost(2) } }, { a: retried }],
      ["defaults", "a plain function", { work: { a: retried } }, { a: handler }],
      ["a queue", "a plain function", { work: { a: inQueue }, queues }, { a: handler }],
      ["a queue's limits", "none for it", { work: { a: inQueue }, queues }, { a: inQueue }],
    ])("keeps %s beside a later worker with %s, until their worker stops", async (...row) => {
      const [, , { work, ...options }, lesser] = row;
      const { clock, store, flow } = await setUp();
      const first = await started(work, { store, ...options });
      const declared = await flow.handlers();
      clock.now += 1;
      const second = await started(lesser, {
        store,
        queues: lesser.a === inQueue ? { q: {} } : {},
      });
      expect(await flow.handlers()).toEqual(declared);
      await first.scheduler.stop();
      await second.eventOf("work.changed");
      expect(await flow.handlers()).not.toEqual(declared);
    });

    it("stores a handler beside a worker that only has limits for the queue of its name", async () => {
      const { clock, store, stored } = await setUp();
      await started({ b: { handler, queue: "a" } }, { store, queues: { a: queues.q } });
      const limits = JSON.stringify(queues.q);
      for (const backoffLimit of [7, 8]) {
        clock.now += 1;
        await started({ a: { handler, defaults: { backoffLimit } } }, { store });
        const defaults = JSON.stringify({ backoffLimit });
        expect(await stored()).toEqual({ work: "a", queue: "a", limits, defaults });
      }
    });

    it("runs a script's plain function under the limits of a live worker", async () => {
      const { clock, store } = await setUp();
      const [first, others] = [gate(), gate()];
      onTestFinished(others.open);
      const slow = () => {
        first.open();
        return others.opened;
      };
      const { scheduler } = await started({ a: { ...atMost(1), handler: slow } }, { store });
      await scheduler.enqueueMany([{ work: "a" }, { work: "a" }, { work: "a" }]);
      await first.opened;
      clock.now += 1;
      const script = createScheduler({ store, work: { a: handler } });
      onTestFinished(() => script.stop());
      expect(await script.runDue()).toMatchObject({ count: 0 });
      others.open();
    });

    it("notifies the others when a worker leaves", async () => {
      const { store, list } = await setUp();
      const received: string[] = [];
      onTestFinished(store.onNews((topic) => received.push(topic)));
      // PostgreSQL loses what is sent before the connection listens.
      await eventually(() => list("leaving", -1).then(() => received)).toContain("changes");
    });

    it("falls back to the latest worker that has the handler, and keeps the last limits", async () => {
      const { store, limit } = await setUp();
      const first = await started({ a: atMost(1), b: atMost(1) }, { store });
      const second = await started({ a: atMost(2) }, { store });
      const third = await started({ a: atMost(3), b: atMost(3) }, { store });
      const limits = () => Promise.all([limit("a"), limit("b")]);
      await third.scheduler.stop();
      await eventually(limits).toEqual([2, 1]);
      await first.scheduler.stop();
      await second.scheduler.stop();
      expect(await limits()).toEqual([2, 1]);
      expect([first, second].map(({ events }) => events.length)).toEqual([1, 2]);
    });

    it("applies the limits of a runDue script only while it runs", async () => {
      const { store, limit } = await setUp();
      await started({ a: atMost(2) }, { store });
      const report = { handler: () => limit() };
      const script = createScheduler({ store, work: { a: atMost(9), report } });
      onTestFinished(() => script.stop());
      const { id } = await script.enqueue({ work: "report" });
      await script.runDue();
      expect(await script.job(id)).toMatchObject({ result: 9 });
      await eventually(limit).toBe(2);
    });

    it("restores the limits of a runDue script that outlasts a later worker", async () => {
      const { store, limit } = await setUp();
      const { open, opened } = gate();
      const work = { a: atMost(2), slow: () => opened };
      const script = createScheduler({ store, work, leaseSeconds: 1 });
      onTestFinished(() => script.stop());
      onTestFinished(open);
      await script.enqueue({ work: "slow" });
      void script.runDue();
      await eventually(limit).toBe(2);
      await (await started({ a: atMost(5) }, { store })).scheduler.stop();
      await eventually(limit).toBe(2);
    });

    it("keeps the limits of a killed worker until its listing expires", async () => {
      const { clock, store, flow, limit, list } = await setUp();
      let checks = 0;
      const workers = () => flow.workers().finally(() => checks++);
      await started(
        { a: atMost(2) },
        { store: intercept(store, { flow: { workers } }), leaseSeconds: 3_600 },
      );
      await list("killed", 100);
      await flow.saveHandlers([{ work: "a" }]);
      const before = checks;
      await eventually(() => checks).toBeGreaterThan(before + 2);
      expect(await limit()).toBeUndefined();
      clock.now += 100;
      await eventually(limit).toBe(2);
    });

    it("settles on the worker listed last when several start in one millisecond", async () => {
      const { store, flow, limit } = await setUp();
      let [reads, writes] = [0, 0];
      const counted = intercept(store, {
        flow: {
          handlers: () => flow.handlers().finally(() => reads++),
          saveHandlers: (records) => {
            // Another connection can see a write before its call returns.
            writes++;
            return flow.saveHandlers(records);
          },
        },
      });
      const start = (global: number) =>
        started(
          { a: atMost(global), [`is${global}`]: handler },
          { store: counted, leaseSeconds: 1 },
        );
      await Promise.all([1, 2, 3].map(start));
      const [last] = [...(await flow.workers())].sort((x, y) => (x.id < y.id ? 1 : -1));
      const expected = Number(last?.works.at(-1)?.slice(2));
      await eventually(limit).toBe(expected);
      const before = { reads, writes };
      await eventually(() => reads).toBeGreaterThan(before.reads + 9);
      expect([await limit(), writes]).toEqual([expected, before.writes]);
    });

    it("starts under its own limits if a later worker has yet to declare", async () => {
      const { clock, store, limit, list } = await setUp();
      await list("starting", HOUR_MS);
      clock.now -= 1;
      await started({ a: atMost(2) }, { store });
      expect(await limit()).toBe(2);
    });

    it("is listed before it declares, and no longer once that has failed", async () => {
      const { store, flow } = await setUp();
      const saveHandlers = async () => {
        throw new Error(`${(await flow.workers()).length} listed`);
      };
      const starting = started(
        { a: atMost(2) },
        { store: intercept(store, { flow: { saveHandlers } }) },
      );
      await expect(starting).rejects.toThrow("1 listed");
      expect(await flow.workers()).toEqual([]);
    });

    it("restores any number of handlers with one write", async () => {
      const { store, flow, limit } = await setUp();
      const sizes: number[] = [];
      const saveHandlers: FlowStore["saveHandlers"] = (records) => {
        sizes.push(records.length);
        return flow.saveHandlers(records);
      };
      const work = (global: number) =>
        Object.fromEntries(Array.from({ length: 200 }, (_, i) => [`w${i}`, atMost(global)]));
      await started(work(1), { store: intercept(store, { flow: { saveHandlers } }) });
      await (await started(work(2), { store })).scheduler.stop();
      await eventually(() => limit("w199")).toBe(1);
      expect(sizes).toEqual([200, 200]);
    });
  });

  describe(`an overdue debounced Job on ${name}`, () => {
    it("runs once, with the newest input, after a pause and after a time without workers", async () => {
      const { clock, store } = await setUp();
      const seen: unknown[] = [];
      const work = { a: ({ input }: JobContext) => void seen.push(input) };
      const producer = createScheduler({ store });
      onTestFinished(() => producer.stop());
      const request = (input: number) => {
        clock.now += 5_000;
        const debounce = { key: "k", seconds: 1, maxSeconds: 2 };
        return producer.enqueue({ work: "a", input, debounce });
      };
      const { id } = await request(1);
      expect(await request(2)).toMatchObject({ id, isNew: false });
      await producer.pauseWork("a");
      const { reaches } = await started(work, { store });
      expect(await request(3)).toMatchObject({ id, isNew: false });
      await producer.resumeWork("a");
      await reaches(id, "succeeded");
      expect(seen).toEqual([3]);
    });
  });

  describe(`a changed rate limit on ${name}`, () => {
    async function deploys() {
      const { clock, store, flow } = await setUp();
      /** Runs a version at a time, after enqueuing a Job per letter. Returns how many started. */
      const runAt = async (seconds: number, rateLimit: FlowLimits["rateLimit"], groups = "") => {
        clock.now = START + seconds * 1000;
        const work = { a: { handler, rateLimit }, b: { handler, rateLimit: OTHER } };
        const scheduler = createScheduler({ store, work, onEvent() {} });
        await scheduler.enqueueMany(Array.from(groups, (group) => ({ work: "a", group })));
        return (await scheduler.runDue().finally(() => scheduler.stop())).count;
      };
      return { flow, runAt };
    }

    it("frees the starts that a shorter window no longer covers, and only those", async () => {
      const { runAt } = await deploys();
      const long = { starts: 9, perSeconds: 20 };
      expect([await runAt(0, long, "xxx"), await runAt(9, long, "x")]).toEqual([3, 1]);
      const short = { starts: 2, perSeconds: 2 };
      expect(await runAt(10, short, "xxxxxxxxx")).toBe(1);
      expect([await runAt(10.9, short), await runAt(11.1, short)]).toEqual([0, 1]);
      // The first starts would have expired at 20 s.
      expect(await runAt(19, short)).toBe(2);
    });

    it("counts earlier starts for the whole of a longer window", async () => {
      const { runAt } = await deploys();
      const short = { starts: 2, perSeconds: 1 };
      expect(await runAt(0, short, "xxxx")).toBe(2);
      const long = { starts: 2, perSeconds: 60 };
      // By now they have expired under the old window, but are still stored.
      expect([await runAt(5, long), await runAt(59.9, long)]).toEqual([0, 0]);
      expect(await runAt(60.1, long)).toBe(2);
    });

    it("counts the starts of all groups when perGroup is switched off", async () => {
      const { runAt } = await deploys();
      expect(await runAt(0, { starts: 1, perSeconds: 10, perGroup: true }, "xxyy")).toBe(2);
      const whole = { starts: 3, perSeconds: 10 };
      expect([await runAt(1, whole), await runAt(9.9, whole)]).toEqual([1, 0]);
      expect(await runAt(10.1, whole)).toBe(1);
    });

    it("charges no group when perGroup is switched on, and remembers when it is off again", async () => {
      const { runAt } = await deploys();
      expect(await runAt(0, { starts: 2, perSeconds: 10 }, "xxxyyy")).toBe(2);
      expect(await runAt(1, { starts: 1, perSeconds: 30, perGroup: true })).toBe(2);
      const whole = { starts: 4, perSeconds: 20 };
      expect([await runAt(19.9, whole), await runAt(20.1, whole)]).toEqual([0, 2]);
    });

    it("keeps the starts while a version without the limit comes and goes", async () => {
      const { runAt } = await deploys();
      const rate = { starts: 1, perSeconds: 60 };
      expect([await runAt(0, rate, "x"), await runAt(1, undefined)]).toEqual([1, 0]);
      expect([await runAt(59.9, rate, "x"), await runAt(60.1, rate)]).toEqual([0, 1]);
    });

    it("leaves the starts of other handlers alone", async () => {
      const { flow, runAt } = await deploys();
      await runAt(0, { starts: 1, perSeconds: 60 });
      const start = { groupKey: "", count: 1, expiresAt: START + 100_000 };
      await flow.transact((tx) => tx.addStarts("b", [start]));
      await runAt(1, { starts: 1, perSeconds: 1 });
      expect(await flow.starts(["b"])).toMatchObject([start]);
    });
  });
}
