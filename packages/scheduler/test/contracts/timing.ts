import { describe, expect, it, onTestFinished } from "vitest";
import { type CronJobInput, createScheduler, type JobContext } from "../../src/index.ts";
import type { StoreAt } from "./flow.ts";

const START = Date.parse("2026-10-23T00:00Z");
const DAY = 86_400;
const at = (seconds: number) => new Date(START + seconds * 1000);

/** The timing fields of schedules on a store. */
export function timingContract(name: string, storeAt: StoreAt): void {
  function setUp() {
    let now = START;
    const seen: number[] = [];
    const work = {
      a: ({ scheduledAt }: JobContext) => void seen.push((Number(scheduledAt) - START) / 1000),
    };
    const scheduler = createScheduler({ work, store: storeAt(() => now), onEvent: () => {} });
    onTestFinished(() => scheduler.stop());
    return {
      scheduler,
      apply: (fields: Partial<CronJobInput>) =>
        scheduler.apply({ name: "s", ...fields, jobTemplate: { work: "a" } }),
      /** Returns the occurrences that ran since the last call, in seconds from the start. */
      async runAt(seconds: number) {
        now = START + seconds * 1000;
        await scheduler.runDue();
        return seen.splice(0).sort((a, b) => a - b);
      },
    };
  }

  describe(`timing on ${name}`, () => {
    it("runs and explains each occurrence within a minute, also after an edit", async () => {
      const { scheduler, apply, runAt } = setUp();
      await apply({ everySeconds: 15 });
      expect([await runAt(14), await runAt(16), await runAt(45)]).toEqual([[], [15], [45]]);
      expect(await scheduler.why("s", { at: at(20) })).toContain("created s-202610230000s15");
      expect(await scheduler.why("s", { at: at(30) })).toContain("it was missed");
      await runAt(50);
      await apply({ schedule: "0 9 * * *" });
      expect(await scheduler.why("s", { at: at(45) })).toContain("created s-202610230000s45");
    });

    it.each(["s", "s".repeat(40)])("backfills and reruns seconds of %s", async (name) => {
      const { scheduler, apply, runAt } = setUp();
      await apply({ name, everySeconds: 15, successfulJobsHistoryLimit: 0 });
      await runAt(45);
      await scheduler.backfill(name, { from: at(1), to: at(45) });
      expect(await runAt(46)).toEqual([15, 30]);
      await runAt(60);
      await scheduler.rerun(`${name}-202610230000s45`);
      expect(await runAt(61)).toEqual([45]);
    });

    it("syncs a keyed interval, also after its end", async () => {
      const { scheduler, runAt } = setUp();
      const list = [
        {
          name: "s".repeat(40),
          key: "a@example.com",
          everySeconds: 15,
          endAt: at(30),
          jobTemplate: { work: "a" },
        },
      ];
      await scheduler.sync(list, { owner: "app" });
      expect([await runAt(15), await runAt(99)]).toEqual([[15], [30]]);
      expect(await scheduler.sync(list, { owner: "app" })).toMatchObject({ unchanged: 1 });
    });

    it("reserves ids with seconds only while an interval has that name", async () => {
      const { scheduler, apply } = setUp();
      await scheduler.enqueue({ work: "a", id: "s-202610230000s13" });
      await apply({ schedule: "* * * * *" });
      await scheduler.enqueue({ work: "a", id: "s-202610230000s14" });
      await apply({ everySeconds: 15 });
      const enqueued = scheduler.enqueue({ work: "a", id: "s-202610230000s15" });
      await expect(enqueued).rejects.toThrow("use s:202610230000s15");
    });

    it("goes on after an occurrence whose id an earlier Job has", async () => {
      const { scheduler, apply, runAt } = setUp();
      await scheduler.enqueue({ work: "a", id: "s-202610230000s15" });
      await runAt(0);
      await apply({ everySeconds: 15 });
      expect([await runAt(15), await runAt(90)]).toEqual([[], [90]]);
    });

    it("moves the last working day before a holiday, and records the holiday", async () => {
      const { scheduler, apply, runAt } = setUp();
      await apply({
        schedule: "0 1 * * 1-5",
        timezone: "Europe/Belgrade",
        monthlyPosition: -1,
        excludedDates: ["2026-10-30"],
      });
      expect([await runAt(6 * DAY), await runAt(7 * DAY)]).toEqual([[6 * DAY], []]);
      expect(await scheduler.runs()).toMatchObject([
        { outcome: "skip", reason: "excluded", lastAt: at(7 * DAY) },
        { outcome: "create" },
      ]);
      expect(await scheduler.withoutRun("s", { from: at(0), to: at(7 * DAY) })).toEqual([]);
    });

    it("tells an excluded date from the outage around it, also once it is no longer excluded", async () => {
      const { scheduler, apply, runAt } = setUp();
      await apply({ everySeconds: 1, excludedDates: ["2026-10-24"] });
      expect(await runAt(3 * DAY)).toEqual([3 * DAY]);
      await apply({ everySeconds: 1 });
      expect(await scheduler.why("s", { at: at(DAY + 5) })).toContain("its date is excluded");
      expect(await scheduler.why("s", { at: at(2 * DAY) })).toContain("it was missed");
    });

    it("includes both bounds, and afterwards refuses only a new schedule", async () => {
      const { apply, runAt } = setUp();
      const fields = { everySeconds: 10, startAt: at(23), endAt: at(43), missed: "All" } as const;
      await apply(fields);
      expect(await runAt(99)).toEqual([23, 33, 43]);
      expect(await apply(fields)).toMatchObject({
        outcome: "unchanged",
        warnings: [{ code: "timing.never" }],
      });
      await expect(apply({ ...fields, name: "new" })).rejects.toThrow("can never run");
    });

    it("delays every run by the same offset, and keeps scheduledAt", async () => {
      const { scheduler, apply, runAt } = setUp();
      await apply({ schedule: "0 0 * * *", spreadSeconds: DAY, missed: "None" });
      await runAt(0);
      const due = (Number((await scheduler.schedules())[0]?.nextAt) - START) / 1000;
      expect([await runAt(due - 1), await runAt(due), await runAt(due + DAY)]).toEqual([
        [],
        [DAY],
        [2 * DAY],
      ]);
      expect(await scheduler.why("s", { at: at(DAY) })).not.toContain("late");
    });
  });
}
