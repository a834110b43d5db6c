import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type HandlerContext } from "../../src/index.ts";
import { START } from "../support/exchange.ts";
import type { StoreAt } from "./flow.ts";

const DAY = 86_400;

/**
 * The Job `root` has failed because of its child `south`. Its other child begins a chain of
 * `depth` cancelled regions, whose last one has charged `a` and `b`, and had yet to charge `c`.
 * By creation time and id, `others` cancelled Jobs lie between the regions and the root.
 */
export async function failedTree(storeAt: StoreAt, depth: number, others = 0) {
  let now = START;
  let isDown = true;
  const charges: unknown[] = [];
  const region = (levels: number) => ({ work: "region", id: `region-${levels}`, input: levels });
  const customers = [..."abc"].map((id) => ({
    work: "charge",
    id,
    input: id,
    delaySeconds: id === "c" ? 3_600 : 0,
  }));
  const below = (levels: number) => (levels === 0 ? customers : [region(levels)]);
  const resultsOf = async ({ children }: HandlerContext, jobs: { work: string }[]) =>
    (await children("parts", jobs)).flatMap(({ result }) => result ?? []);
  const south = { work: "south", id: "south", delaySeconds: 60 };
  const work = {
    root: { handler: (context: HandlerContext) => resultsOf(context, [...below(depth), south]) },
    region: {
      handler: (context: HandlerContext) => resultsOf(context, below(Number(context.input) - 1)),
    },
    charge: { handler: ({ input }: HandlerContext) => `${input}${charges.push(input)}` },
    south: () => (isDown ? Promise.reject(new Error("down")) : undefined),
  };
  const store = storeAt(() => now);
  const keepDays = { succeeded: 1, jobs: 2, failed: 30 };
  const scheduler = createScheduler({ store, work, keepDays, onEvent() {} });
  onTestFinished(() => scheduler.stop());
  const pass = async (...seconds: number[]) => {
    for (const step of seconds) {
      now += step * 1000;
      await scheduler.runDue({ concurrency: 1 });
    }
  };
  await scheduler.enqueue({ work: "root", id: "root" });
  for (let n = 0; n < others; n += 1)
    await scheduler.cancel((await scheduler.enqueue({ work: "charge", id: `ri-${n}` })).id);
  await pass(0, 60, 0);
  const ids = async () => (await scheduler.jobs()).items.map(({ id }) => id).sort();
  /** Returns the root's result. Each item is a customer with the number of its charge. */
  const retry = async () => {
    isDown = false;
    await scheduler.retry("root");
    await pass(0, 60, 3_600, 0);
    return (await scheduler.job("root"))?.result;
  };
  return { scheduler, pass, ids, retry, charges };
}

const ONCE_EACH = ["a1", "b2", "c3"];

export function retriedTreesContract(name: string, storeAt: StoreAt): void {
  describe.each([0, 1, 3])(`a retry on ${name}, above %i cancelled Jobs,`, (depth) => {
    it("repeats no child whose retention has ended", async () => {
      const { pass, retry } = await failedTree(storeAt, depth);
      await pass(DAY, DAY, DAY, DAY);
      expect(await retry()).toEqual(ONCE_EACH);
    });

    it("repeats no succeeded child that was deleted", async () => {
      const { scheduler, retry } = await failedTree(storeAt, depth);
      expect(await scheduler.delete("a")).toBe(true);
      expect(await scheduler.deleteMany({ status: "succeeded" })).toEqual({ count: 1 });
      expect([await retry(), await scheduler.job("a")]).toEqual([ONCE_EACH, undefined]);
    });

    it("repeats none after a cleanup of everything else, and logs what it creates", async () => {
      const { scheduler, ids, retry } = await failedTree(storeAt, depth);
      for (const work of ["charge", "region", "south"]) await scheduler.deleteMany({ work });
      expect(await ids()).toHaveLength(1 + depth);
      expect(await retry()).toEqual(ONCE_EACH);
      expect((await scheduler.job("root"))?.logs).toMatchObject([
        { text: expect.stringMatching(/^children "parts": created \d deleted/) },
      ]);
    });
  });

  describe(`a failed tree on ${name}`, () => {
    it("refuses the deletion of a Job between the root and its leaves", async () => {
      const { scheduler } = await failedTree(storeAt, 2);
      await expect(scheduler.delete("region-1")).rejects.toMatchObject({
        code: "conflict",
        message: expect.stringContaining("first delete its parent region-2"),
      });
      await scheduler.delete("root");
      expect(await scheduler.delete("region-1")).toBe(true);
    });

    it.each([1, 2])("ends with its root, whose id a new Job takes: %i below", async (depth) => {
      const { scheduler } = await failedTree(storeAt, depth);
      await scheduler.delete("root");
      await scheduler.enqueue({ work: "root", id: "root", delaySeconds: DAY });
      expect(await scheduler.delete("region-1")).toBe(true);
    });

    it("is deleted whole by a call that also matches its root, as a dry run says", async () => {
      const { scheduler, ids } = await failedTree(storeAt, 3);
      const counts = [await scheduler.deleteMany({ dryRun: true }), await scheduler.deleteMany({})];
      expect([counts, await ids()]).toEqual([[{ count: 8 }, { count: 8 }], []]);
    });

    it("is also deleted whole if its root comes in a later batch", async () => {
      const { scheduler, ids } = await failedTree(storeAt, 3, 500);
      const counts = [await scheduler.deleteMany({ dryRun: true }), await scheduler.deleteMany({})];
      expect([counts, await ids()]).toEqual([[{ count: 508 }, { count: 508 }], []]);
    });

    it("loses its leaves to retention once no retry can reach them", async () => {
      const { scheduler, pass, ids } = await failedTree(storeAt, 3);
      await scheduler.delete("root");
      await pass(DAY + 1);
      expect(await ids()).toEqual(["c", "region-1", "region-2", "region-3", "south"]);
    });
  });
}
