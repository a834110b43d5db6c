import { randomBytes } from "node:crypto";
import { describe, expect, it } from "vitest";
import { defineWork, type HandlerContext } from "../../src/index.ts";
import { type MakeStore, serviceOn } from "../support/dashboard.ts";
import { intercept } from "../support/intercept.ts";
import { databaseOf } from "../support/internal-stores.ts";

const MIB = 2 ** 20;
const maxInputBytes = 8 * MIB;

/** Random text, which an index cannot compress. */
const longKey = (): string => `/photos/${randomBytes(2_044).toString("hex")}`;

export function largeInputContract(name: string, make: MakeStore): void {
  describe(`large inputs and keys on ${name}`, () => {
    it("a worker without the option runs such a Job, again after a failure, and its hook", async () => {
      const lengths: number[] = [];
      const note = ({ input }: { input: unknown }) => void lengths.push((input as 0[]).length);
      const scan = defineWork({
        handler(context: HandlerContext) {
          note(context);
          throw new Error("down");
        },
        onFailed: note,
      });
      const { scheduler, connect, clock } = await serviceOn(make, { work: { scan } });
      // More values than the parser of a Job's state takes.
      const input = Array(1_100_000).fill(0);
      await expect(scheduler.enqueue({ work: "scan", input })).rejects.toThrow(
        "raise maxInputBytes",
      );
      const { id } = await connect({ maxInputBytes }).enqueue({
        work: "scan",
        input,
        backoffLimit: 1,
      });
      await scheduler.runDue();
      clock.now += 60_000;
      await scheduler.runDue();
      expect(lengths).toEqual([1_100_000, 1_100_000, 1_100_000]);
      const again = await scheduler.job(await scheduler.rerun(id));
      expect(again?.input).toHaveLength(1_100_000);
    });

    it("lists end early, and bulk calls, searches and deadlines reach every Job", async () => {
      const { scheduler, store, clock, get } = await serviceOn(make, { maxInputBytes });
      for (let i = 0; i < 9; i++) {
        const input = `item ${i}.`.padEnd(4 * MIB);
        await scheduler.enqueueMany([
          { work: "scan", input, activeDeadlineSeconds: 60 },
          { work: "scan" },
        ]);
        clock.now += 1;
      }
      const first = await scheduler.jobs();
      const rest = first.cursor ? (await scheduler.jobs({ cursor: first.cursor })).items : [];
      const large = (jobs: typeof rest) =>
        jobs.filter(({ input }) => (input as string)?.length === 4 * MIB).length;
      expect([large(first.items), large(rest)]).toEqual(databaseOf(store) ? [6, 3] : [9, 0]);
      expect(new Set([...first.items, ...rest].map(({ id }) => id)).size).toBe(18);
      expect(await scheduler.cancelMany({ search: "ITEM 0." })).toEqual({ count: 1 });
      clock.now += 61_000;
      await scheduler.runDue();
      expect(await get("attention")).toMatchObject([{ kind: "failed", count: 8 }]);
      expect(await scheduler.deleteMany({ work: "scan" })).toEqual({ count: 9 });
    });

    it("children and dependents are read a bounded part at a time", async () => {
      const jobs = Array(9).fill({ work: "unserved", input: "x".repeat(4 * MIB) });
      const parent = ({ children }: HandlerContext) => children("all", jobs);
      const { scheduler, store, connect } = await serviceOn(make, {
        maxInputBytes,
        work: { parent },
      });
      const { id } = await scheduler.enqueue({ work: "parent" });
      await scheduler.enqueueMany(jobs.map((job) => ({ ...job, after: [id] })));
      await scheduler.runDue();
      const children = await store.waits.unfinished({ namespace: "default", id }, "\n", 500);
      expect(children).toHaveLength(databaseOf(store) ? 6 : 9);

      const sizes: number[] = [];
      const settle: typeof store.wakes.settle = async (limit) => {
        const settled = await store.wakes.settle(limit);
        sizes.push(settled.dependents.length);
        return settled;
      };
      await scheduler.cancel(id);
      await connect({ store: intercept(store, { wakes: { settle } }) }).runDue();
      expect((await scheduler.counts()).unserved).toMatchObject({ pending: 0, cancelled: 18 });
      expect(Math.max(...sizes)).toBe(databaseOf(store) ? 6 : 9);
    });

    it("one claim takes a bounded part of them, whatever the free slots", async () => {
      const { scheduler, store } = await serviceOn(make, { maxInputBytes });
      const job = { work: "scan", input: "x".repeat(4 * MIB) };
      await scheduler.enqueueMany(Array(8).fill(job));
      const queues = [{ name: "scan", running: 0, mayReserve: false }];
      const claim = { worker: "w", leaseMs: 1_000, writes: [], queues, slots: 100, ahead: 0 };
      const { jobs } = await store.exchange(claim);
      expect(jobs.length).toBeGreaterThan(0);
      expect(jobs.length).toBeLessThanOrEqual(databaseOf(store) ? 6 : 8);
    });

    it("keys of 4096 characters are told apart by their last one", async () => {
      const { scheduler } = await serviceOn(make);
      const key = longKey();
      const keys = [key, `${key.slice(0, -1)}ü`, key];
      const added = async (fieldsOf: (key: string) => object) => {
        const views = [];
        for (const one of keys)
          views.push(await scheduler.enqueue({ work: "scan", ...fieldsOf(one) }));
        return views.map(({ isNew }) => isNew);
      };
      expect(await added((unique) => ({ unique }))).toEqual([true, true, false]);
      expect(await added((key) => ({ debounce: { key, seconds: 5 } }))).toEqual([
        true,
        true,
        false,
      ]);
      expect(await scheduler.cancelMany({ unique: key })).toEqual({ count: 1 });
      await expect(scheduler.enqueue({ work: "scan", unique: `${key}x` })).rejects.toThrow(
        "1 to 4096",
      );
    });
  });
}
