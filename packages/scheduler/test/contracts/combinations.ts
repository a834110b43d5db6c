import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobContext, type SchedulerOptions } from "../../src/index.ts";
import type { StoreAt } from "./flow.ts";

const START = Date.UTC(2026, 9, 13, 12);
const DAY = 86_400;

/** What holds where ids, keys, dependencies, deadlines and retries meet, on every store. */
export function combinationContract(name: string, storeAt: StoreAt): void {
  /** One handler `a`, which fails while `service.isDown`. The clock moves only with `setTime`. */
  function setUp(options: Partial<SchedulerOptions> = {}) {
    let now = START;
    const service = { isDown: false, inputs: [] as unknown[] };
    const a = ({ input }: JobContext) => {
      if (service.isDown) throw new Error("the service is down");
      service.inputs.push(input);
    };
    const store = storeAt(() => now);
    const connect = (own: Partial<SchedulerOptions>) => {
      const scheduler = createScheduler({ store, onEvent() {}, authorize: () => true, ...own });
      onTestFinished(() => scheduler.stop());
      return scheduler;
    };
    const scheduler = connect({ work: { a }, ...options });
    const setTime = (seconds: number) => {
      now = START + seconds * 1000;
    };
    const runAt = (seconds: number) => {
      setTime(seconds);
      return scheduler.runDue();
    };
    const statusOf = async (id: string) => (await scheduler.job(id))?.status;
    return { scheduler, store, service, connect, setTime, runAt, statusOf };
  }

  describe(`${name}: the id of an expired Job`, () => {
    const job = { work: "a", id: "x", ttlSecondsAfterFinished: 10 };

    it.each([{}, { unique: "k" }, { after: ["base"] }])(
      "is free before retention has run, with %j",
      async (fields) => {
        const { scheduler, service, setTime, runAt } = setUp();
        await scheduler.enqueueMany([
          { work: "a", id: "base", input: 0 },
          { ...job, input: 1 },
        ]);
        await runAt(0);
        setTime(9.999);
        expect(await scheduler.enqueue({ ...job, ...fields })).toMatchObject({ isNew: false });
        setTime(10);
        const again = await scheduler.enqueue({ ...job, ...fields, input: 2 });
        expect(again).toMatchObject({ isNew: true, status: "pending" });
        await runAt(10);
        expect(service.inputs).toEqual([0, 1, 2]);
      },
    );

    it("is free in a list, once", async () => {
      const { scheduler, service, setTime, runAt } = setUp();
      service.isDown = true;
      await scheduler.enqueueMany([job, { work: "a", id: "kept" }]);
      await runAt(0);
      setTime(10);
      const results = await scheduler.enqueueMany([job, { work: "a", id: "kept" }, job]);
      expect(results.map(({ isNew }) => isNew)).toEqual([true, false, false]);
    });

    it("stays taken for a process whose retention is longer or shorter", async () => {
      const { scheduler, connect, setTime, runAt } = setUp({ keepDays: { jobs: 2 } });
      const plain = { work: "a", id: "x" };
      await scheduler.enqueue(plain);
      await runAt(0);
      setTime(1.5 * DAY);
      expect((await connect({ keepDays: { jobs: 1 } }).enqueue(plain)).isNew).toBe(false);
      setTime(2 * DAY);
      expect((await connect({ keepDays: { jobs: 3 } }).enqueue(plain)).isNew).toBe(false);
      expect((await scheduler.enqueue(plain)).isNew).toBe(true);
    });
  });

  describe(`${name}: a repeated request whose dependency has expired`, () => {
    it.each([{ id: "x" }, { unique: "k" }])("returns the Job with %j", async (fields) => {
      const { scheduler, runAt, statusOf } = setUp();
      const job = { work: "other", after: ["scan"], ...fields };
      await scheduler.enqueue({ work: "a", id: "scan", ttlSecondsAfterFinished: 1 });
      const { id } = await scheduler.enqueue(job);
      for (const seconds of [0, 5]) await runAt(seconds);
      expect(await statusOf("scan")).toBeUndefined();
      expect(await scheduler.enqueue(job)).toMatchObject({ id, isNew: false });
      await expect(scheduler.enqueueMany([job, { work: "a", after: ["scan"] }])).rejects.toThrow(
        "jobs[1].after: there is no Job scan",
      );
    });
  });
}
