import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../../src/index.ts";
import { waitUntil } from "../support/time.ts";
import type { StoreUnderTest } from "./jobs.ts";

/** What `enqueueMany` does on every store. */
export function enqueueManyContract(name: string, make: () => Promise<StoreUnderTest>): void {
  async function open() {
    const under = await make();
    onTestFinished(() => under.end());
    const seen: unknown[] = [];
    const record = ({ input }: { input: unknown }) => void seen.push(input);
    const work = { mail: record, "-": record, count: (_: { input: number }) => {} };
    const scheduler = createScheduler({ store: under.store, work });
    onTestFinished(() => scheduler.stop());
    const stored = async () => (await under.store.listJobs({ limit: 100 })).length;
    return { ...under, scheduler, seen, stored };
  }

  describe(`enqueueMany on ${name}`, () => {
    it("runs the Jobs in the order of the list, with their inputs unchanged", async () => {
      const { scheduler, seen } = await open();
      const odd = ["a\nb", "-", "", "\0", "\ud800", 'é"\\😀', null, { a: ["\n-\n"] }];
      const inputs = [...odd, ...Array.from({ length: 300 }, (_, i) => i)];
      await scheduler.enqueueMany(inputs.map((input) => ({ work: "mail", input })));
      await scheduler.start({ concurrency: 1 });
      await waitUntil(() => seen.length === inputs.length);
      expect(seen).toEqual(inputs);
    });

    it("accepts a hyphen as a handler name or an id", async () => {
      const { scheduler } = await open();
      const first = await scheduler.enqueue({ work: "-" });
      await scheduler.enqueueMany([{ work: "mail", id: "-" }]);
      await scheduler.start();
      for (const id of [first.id, "-"]) {
        await waitUntil(async () => (await scheduler.job(id))?.status === "succeeded");
      }
      expect(await scheduler.job(first.id)).toMatchObject({ work: "-" });
    });

    it("returns the existing Job for a known or repeated id", async () => {
      const { scheduler, stored } = await open();
      await scheduler.enqueue({ work: "count", id: "old", input: 1 });
      const views = await scheduler.enqueueMany([
        { work: "mail", id: "new" },
        { work: "count", id: "old", input: 3 },
        { work: "mail", id: "new", input: 2 },
      ]);
      expect(views.map(({ id, work, isNew }) => [id, work, isNew])).toEqual([
        ["new", "mail", true],
        ["old", "count", false],
        ["new", "mail", false],
      ]);
      expect(await scheduler.enqueueMany([])).toEqual([]);
      expect(await stored()).toBe(2);
    });

    it("stores nothing of a list with an invalid Job or beyond a limit", async () => {
      const { scheduler, stored } = await open();
      const good = { work: "mail" } as const;
      await expect(scheduler.enqueueMany([good, { ...good, backoffLimit: -1 }])).rejects.toThrow(
        /^jobs\[1\]: .*backoffLimit/s,
      );
      await expect(scheduler.enqueueMany(new Array(2))).rejects.toThrow(/^jobs\[0\]: /);
      await expect(scheduler.enqueueMany(good as never)).rejects.toThrow("takes an array");
      await expect(scheduler.enqueueMany(Array(10_001).fill(good))).rejects.toMatchObject({
        code: "limitExceeded",
      });
      // @ts-expect-error each input is checked against its own handler
      () => scheduler.enqueueMany([good, { work: "count", input: "one" }]);
      expect(await stored()).toBe(0);
    });

    it.each<[string, object, object]>([
      ["ids", {}, {}],
      ["unique keys", { unique: "k" }, { unique: "l" }],
      ["a repeated unique key", { unique: "k" }, { unique: "k" }],
      ["a debounced Job", { id: undefined, debounce: { key: "k", seconds: 5 } }, {}],
      ["dependencies", {}, { after: ["new"] }],
    ])(
      "stores nothing of a list with %s if another handler has an id",
      async (_, first, second) => {
        const { scheduler, transact, stored } = await open();
        await scheduler.enqueue({ work: "count", id: "old", input: 1 });
        const list = [
          { work: "mail", id: "new", ...first },
          { work: "mail", id: "old", ...second },
        ] as const;
        await transact("commit", async (transaction) => {
          await scheduler.enqueue({ work: "mail", id: "before" }, { transaction });
          const refused = scheduler.enqueueMany(list, { transaction });
          await expect(refused).rejects.toMatchObject({ code: "conflict" });
          await scheduler.enqueue({ work: "mail", id: "after" }, { transaction });
        });
        expect([await stored(), await scheduler.job("new")]).toEqual([3, undefined]);
      },
    );

    it("commits and rolls back with the caller", async () => {
      const { scheduler, transact, seen, stored } = await open();
      await scheduler.start();
      for (const input of ["rollback", "commit"] as const) {
        await transact(input, async (transaction) => {
          await scheduler.enqueueMany(Array(3).fill({ work: "mail", input }), { transaction });
        });
      }
      await waitUntil(() => seen.length === 3);
      expect([await stored(), seen]).toEqual([3, ["commit", "commit", "commit"]]);
    });
  });
}

/** The size limit of a list. */
export function enqueueManyVolumeContract(name: string, make: () => Promise<StoreUnderTest>): void {
  it(`enqueueMany on ${name} stores nothing of a list that is too large`, async () => {
    const { store, end } = await make();
    onTestFinished(end);
    const scheduler = createScheduler({ store });
    onTestFinished(() => scheduler.stop());
    const large = Array(400).fill({ work: "mail", input: "x".repeat(200_000) });
    await expect(scheduler.enqueueMany(large)).rejects.toThrow("64 MiB");
    expect(await store.listJobs({ limit: 1 })).toEqual([]);
  });
}
