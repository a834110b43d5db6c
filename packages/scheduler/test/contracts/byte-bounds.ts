import { describe, expect, it } from "vitest";
import type { HandlerContext } from "../../src/index.ts";
import { inPhase } from "../../src/model/phase.ts";
import type { JobWrite } from "../../src/model/records.ts";
import type { SqlDatabase } from "../../src/stores/sql/base/dialect.ts";
import { sqlManage } from "../../src/stores/sql/manage.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { serviceOn } from "../support/dashboard.ts";
import { intercept } from "../support/intercept.ts";
import { databaseOf } from "../support/internal-stores.ts";

/** Is told of each statement or, where a batch runs row by row, of the rows of one commit. */
export interface Meter {
  sent(bytes: number): void;
  received(rows: readonly object[]): void;
}

export type MakeMeteredStore = (now: () => number, meter: Meter) => InternalStore;

const MIB = 2 ** 20;
/** Within the default limit. About 100 such Jobs fill a batch that is read. */
const TEXT = "x".repeat(250_000);
const COUNT = 210;
const MAX_READ = 25 * MIB;
const MAX_WRITTEN = 2.5 * MIB;

export const bytesIn = (values: readonly unknown[]): number =>
  values.reduce<number>((sum, value) => sum + (typeof value === "string" ? value.length : 0), 0);

const bytesOfRows = (rows: readonly object[]): number =>
  bytesIn(rows.flatMap((row) => Object.values(row)));

/** A service, and the most bytes that its store has written or read at once. */
async function meteredService(make: MakeMeteredStore, options?: Parameters<typeof serviceOn>[1]) {
  const most = { written: 0, read: 0 };
  const meter: Meter = {
    sent(bytes) {
      most.written = Math.max(most.written, bytes);
    },
    received(rows) {
      most.read = Math.max(most.read, bytesOfRows(rows));
    },
  };
  const service = await serviceOn((now) => {
    const store = make(now, meter);
    const manage = store.manage;
    const { scan } = manage;
    manage.scan = async (query) => {
      const page = await scan(query);
      meter.received(page.records);
      return page;
    };
    return store;
  }, options);
  return { ...service, most };
}

export function byteBoundContract(name: string, make: MakeMeteredStore): void {
  const fail = (): never => {
    throw new Error("down");
  };

  describe(`Jobs within the default limit on ${name}`, { timeout: 120_000 }, () => {
    it("concurrent enqueues are stored a bounded part at a time, in their order", async () => {
      const order: number[] = [];
      const handler = ({ input }: { input: { n: number } }): void => void order.push(input.n);
      const work = { scan: { handler, ordered: true } };
      const { scheduler, most } = await meteredService(make, { work });
      const numbers = Array.from({ length: 40 }, (_, n) => n);
      const inputOf = (n: number): object => ({ n, text: n % 5 === 4 ? "" : TEXT });
      await Promise.all(
        numbers.map((n) => scheduler.enqueue({ work: "scan", group: "a", input: inputOf(n) })),
      );
      expect(most.written).toBeLessThan(MAX_WRITTEN);
      await scheduler.runDue();
      expect(order).toEqual(numbers);
    });

    it("a small enqueue overtakes large ones, unless it refers to one of them", async () => {
      const { scheduler } = await meteredService(make);
      const stored: string[] = [];
      const enqueue = async (label: string, fields: object): Promise<boolean> => {
        const { isNew } = await scheduler.enqueue({ work: "scan", ...fields });
        stored.push(label);
        return isNew;
      };
      const results = await Promise.all([
        ...Array.from({ length: 40 }, () => enqueue("large", { input: TEXT })),
        enqueue("large", { input: TEXT, id: "a", unique: "b" }),
        enqueue("same id", { id: "a" }),
        enqueue("same key", { unique: "b" }),
        enqueue("dependent", { after: ["a"] }),
        enqueue("unrelated", { id: "c", group: "d" }),
      ]);
      expect(results.slice(-5)).toEqual([true, false, false, true, true]);
      expect(stored.indexOf("unrelated")).toBeLessThan(10);
    });

    it("stop lets the enqueues that wait for a statement be stored", async () => {
      const { scheduler } = await meteredService(make, { graceSeconds: 60 });
      const calls = Array.from({ length: 40 }, () => scheduler.enqueue({ work: "a", input: TEXT }));
      await calls[0];
      const [, ...views] = await Promise.all([scheduler.stop(), ...calls]);
      expect(views.filter(({ isNew }) => isNew)).toHaveLength(40);
    });

    it("bulk calls and deadlines read a bounded part of the inputs at a time", async () => {
      const service = await meteredService(make, { work: { scan: fail } });
      const { scheduler, clock, enqueue, get, most } = service;
      const all = { count: COUNT };
      const job = { work: "scan", input: TEXT, activeDeadlineSeconds: 60, delaySeconds: 60 };
      await enqueue(COUNT, () => job);
      await scheduler.enqueue({ work: "other", id: "-", input: "needle", delaySeconds: 600 });
      expect((await scheduler.jobs({ search: "needle" })).items).toHaveLength(1);
      expect((await scheduler.jobs({ search: "xxx", limit: 200 })).items).toHaveLength(200);
      await scheduler.cancel("-");
      await scheduler.delete("-");
      expect(await scheduler.promoteMany({ dryRun: true })).toEqual(all);
      expect(await scheduler.promoteMany({ search: "XXX" })).toEqual(all);
      clock.now += 121_000;
      await scheduler.runDue();
      expect(await get("attention")).toMatchObject([{ kind: "failed", ...all }]);
      expect(await scheduler.retryMany({ search: "absent" })).toEqual({ count: 0 });
      expect(await scheduler.retryMany({})).toEqual(all);
      expect(await scheduler.cancelMany({})).toEqual(all);
      expect(await scheduler.deleteMany({})).toEqual(all);
      expect(most.read).toBeLessThan(MAX_READ);
    });

    it("results count too, and a page keeps its length", async () => {
      const service = await meteredService(make, { work: { render: { handler: () => TEXT } } });
      const { scheduler, clock, enqueue, post, most } = service;
      await enqueue(COUNT, () => ({ work: "render" }));
      await scheduler.runDue();
      const { items, isPartial, cursor } = await scheduler.jobs({ limit: 200 });
      const rest = await scheduler.jobs({ limit: 200, cursor });
      expect([items.length, isPartial, rest.items.length]).toEqual([200, undefined, 10]);
      expect(items.every(({ result }) => result === TEXT)).toBe(true);
      expect((await scheduler.jobs({ offset: 205 })).items).toHaveLength(5);
      const asOf = new Date(clock.now).toISOString();
      const step = await post("queue/delete", { status: "succeeded", asOf });
      expect(step.count).toBeLessThan(COUNT / 2);
      expect(await scheduler.deleteMany({})).toEqual({ count: COUNT - step.count });
      expect(most.read).toBeLessThan(MAX_READ);
    });

    it("the results of many Jobs are stored a bounded part at a time", async () => {
      const { store, enqueue, most } = await meteredService(make);
      await enqueue(60, () => ({ work: "render" }));
      const { exchange } = store;
      const queues = [{ name: "render", running: 0, mayReserve: false }];
      const claim = { worker: "w", leaseMs: 1_000, writes: [], queues, slots: 50, ahead: 0 };
      const writes = (await exchange(claim)).jobs.map(({ record: before }): JobWrite => {
        const ending = { status: "succeeded", endedAt: store.now(), ...inPhase("finished") };
        const result = JSON.stringify({ value: TEXT });
        return { before, next: { ...before, ...ending, version: before.version + 1, result } };
      });
      expect(await store.saveJobs(writes.slice(0, 25))).toHaveLength(25);
      const { stored, jobs } = await exchange({ ...claim, writes: writes.slice(24) });
      expect([stored, jobs.length]).toEqual([[false, ...Array(25).fill(true)], 10]);
      expect(most.written).toBeLessThan(MAX_WRITTEN);
    });

    it("deleting small children reads a bounded part of their parents at a time", async () => {
      const work = {
        parent: ({ children }: HandlerContext) => children("one", [{ work: "child" }]),
        child() {},
      };
      const { scheduler, store, connect, enqueue } = await meteredService(make, { work });
      await enqueue(COUNT / 2 + 10, () => ({ work: "parent", input: TEXT }));
      await scheduler.runDue();
      const sizes: number[] = [];
      const loadJobs: InternalStore["loadJobs"] = async (keys) => {
        const records = await store.loadJobs(keys);
        sizes.push(bytesOfRows(records));
        return records;
      };
      const admin = connect({ store: intercept(store, { loadJobs }) });
      expect(await admin.deleteMany({ work: "child" })).toEqual({ count: COUNT / 2 + 10 });
      expect(Math.max(...sizes)).toBeLessThan(MAX_READ);
    });

    it("deleted children leave their results to a failed parent in bounded parts", async () => {
      const parent = async ({ children }: HandlerContext): Promise<void> => {
        await children("all", Array(20).fill({ work: "child" }));
        fail();
      };
      const work = { parent, child: { handler: () => TEXT } };
      const { scheduler, most } = await meteredService(make, { work });
      await scheduler.enqueue({ work: "parent" });
      await scheduler.runDue();
      most.written = 0;
      expect(await scheduler.deleteMany({ work: "child" })).toEqual({ count: 20 });
      expect(most.written).toBeLessThan(MAX_WRITTEN);
    });

    it("a page is full although its Jobs change while it is read", async () => {
      const { scheduler, store, clock } = await meteredService(make);
      const ids = ["f", "e", "d", "c", "b", "a"];
      const job = { work: "scan", input: TEXT, delaySeconds: 60 };
      await scheduler.enqueueMany(ids.map((id) => ({ ...job, id })));
      const database = databaseOf(store);
      const jobs = database.table("jobs");
      let hasChanged = false;
      const exec: typeof database.exec = async (text, values) => {
        const rows = await database.exec(text, values);
        if (hasChanged || !rows.some(({ spec }) => spec === null)) return rows;
        hasChanged = true;
        await database.exec(`delete from ${jobs} where id = 'f'`, []);
        await scheduler.cancel("e");
        await scheduler.promote("d");
        return rows;
      };
      const { scan } = sqlManage({ ...(database as SqlDatabase), exec });
      const { records, next } = await scan({ status: "pending", order: "desc", limit: 3 });
      expect(records.map(({ id }) => id)).toEqual(["d", "c", "b"]);
      expect([records[0]?.dueAt, next?.id]).toEqual([clock.now, "b"]);
    });
  });
}
