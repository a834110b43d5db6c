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
      sync: (...list: Partial<CronJobInput>[]) =>
        scheduler.sync(
          list.map((fields) => ({ name: "s", ...fields, jobTemplate: { work: "a" } })),
          { owner: "app" },
        ),
      setClock(seconds: number) {
        now = START + seconds * 1000;
      },
      /** Returns the occurrences that ran since the last call, in seconds from the start. */
      async runAt(seconds: number) {
        now = START + seconds * 1000;
        await scheduler.runDue();
        return seen.splice(0).sort((a, b) => a - b);
      },
    };
  }

  describe(`schedule names on ${name}`, () => {
    const minutely = { schedule: "* * * * *" };

    it("keeps names apart that differ in dots, underscores or capitals", async () => {
      const { scheduler, sync, runAt } = setUp();
      const names = ["lib-scan", "lib.scan", "lib_scan", "Lib.Scan", "n".repeat(100)];
      const list = names.map((name) => ({ name, ...minutely }));
      expect(await sync(...list)).toMatchObject({ created: 5 });
      expect(await sync(...list)).toMatchObject({ unchanged: 5 });
      expect(await runAt(60)).toHaveLength(5);
      for (const name of names) {
        const found = await scheduler.schedules({ name });
        expect(found).toMatchObject([{ name, spec: { name } }]);
        expect(found[0]).not.toHaveProperty("key");
        const jobId = `${found[0]?.id ?? name}-202610230001`;
        expect(await scheduler.runs({ schedule: name })).toMatchObject([{ schedule: name, jobId }]);
      }
      const all = await scheduler.schedules();
      const rest = await scheduler.schedules({ namespace: "default", after: all[1]?.name });
      expect(rest).toEqual(all.slice(2));
    });

    it("derives ids that are part of the storage format", async () => {
      const { scheduler, apply } = setUp();
      await apply({ name: "Library.scan_all", ...minutely });
      await apply({ name: "Library.scan_all", key: "ada", ...minutely });
      await apply({ name: "plain", ...minutely });
      const ids = (await scheduler.schedules()).map(({ id }) => id);
      expect(ids).toEqual([
        "library-scan-all-k43b00a3251641408",
        "library-scan-all-k6445ced3f0f5c71d",
        undefined,
      ]);
    });

    it("manages a schedule by such a name", async () => {
      const { scheduler, apply, runAt } = setUp();
      const name = "library.scan";
      await apply({ name, ...minutely });
      await scheduler.suspend(name);
      expect(await runAt(60)).toEqual([]);
      await scheduler.resume(name);
      const [id = ""] = await scheduler.backfill(name, { from: at(60), to: at(60) });
      await scheduler.rerun(id);
      await scheduler.trigger(name);
      expect(await runAt(61)).toEqual([60, 60, 60]);
      const [{ id: storedName = "" } = {}] = await scheduler.schedules();
      await expect(apply({ name: storedName, ...minutely })).rejects.toThrow(
        "is the id of the schedule library.scan",
      );
      await scheduler.remove(name);
      await expect(scheduler.why(name)).rejects.toThrow("there is no schedule library.scan");
    });

    it.each(["a b", "a/b", ".a", "a_", "é", "n".repeat(101)])("refuses %s", async (name) => {
      const { scheduler, apply } = setUp();
      await expect(apply({ name, ...minutely })).rejects.toMatchObject({
        diagnostics: [
          { code: "name.invalid", pointer: "/name", help: expect.stringContaining("dots") },
        ],
      });
      expect(await scheduler.schedules()).toEqual([]);
    });
  });

  describe(`dialects on ${name}`, () => {
    const dialect = "cron-parser";

    it("stores the text as typed, and names, explains and repeats runs by their second", async () => {
      const { scheduler, sync, runAt } = setUp();
      const typed = { schedule: "10/20 * * 1 * fri", dialect } as const;
      await sync(typed);
      expect(await sync(typed)).toMatchObject({ unchanged: 1 });
      expect(await scheduler.schedules()).toMatchObject([
        { spec: { ...typed, dst: "Once", missed: "Latest" }, nextRunAt: at(10) },
      ]);
      expect([await runAt(10), await runAt(51)]).toEqual([[10], [50]]);
      expect(await scheduler.why("s", { at: at(12) })).toContain("created s-202610230000s10");
      await scheduler.rerun("s-202610230000s10");
      expect(await scheduler.backfill("s", { from: at(0), to: at(51) })).toHaveLength(1);
      expect(await runAt(52)).toEqual([10, 30]);
      await expect(scheduler.enqueue({ work: "a", id: "s-202610230001s10" })).rejects.toThrow(
        "could belong to a schedule's run",
      );
    });

    it("ends a schedule after its years, and still syncs it at startup", async () => {
      const { scheduler, apply, sync, runAt } = setUp();
      const typed = { schedule: "cron(1 0 23 OCT ? 2026)", dialect: "eventbridge" } as const;
      await sync(typed);
      expect([await runAt(60), await runAt(366 * DAY)]).toEqual([[60], []]);
      expect((await scheduler.schedules())[0]?.nextRunAt).toBeUndefined();
      expect(await apply(typed)).toMatchObject({ warnings: [{ code: "timing.never" }] });
      const other = { ...typed, name: "other" };
      await expect(apply(other)).rejects.toThrow("can never run");
      expect(await sync(typed, other)).toMatchObject({ unchanged: 1, created: 1 });
    });

    it("keeps a due run when a quartz schedule of preview 4 gets the default dst", async () => {
      const { scheduler, sync, setClock, runAt } = setUp();
      const typed = { schedule: "0 1 0 * * ?", dialect: "quartz" } as const;
      // Preview 4 filled in this default before it stored the spec.
      await sync({ ...typed, dst: "Literal" });
      expect(await runAt(60)).toEqual([60]);
      expect(await scheduler.schedules()).toMatchObject([{ spec: { dst: "Literal" } }]);
      setClock(DAY + 70);
      expect(await sync(typed)).toMatchObject({ updated: 1 });
      expect(await sync(typed)).toMatchObject({ unchanged: 1 });
      expect(await scheduler.schedules()).toMatchObject([{ spec: { dst: "Once" } }]);
      expect(await runAt(DAY + 70)).toEqual([DAY + 60]);
    });

    it("refuses a text without its dialect, and an unknown dialect, and stores nothing", async () => {
      const { scheduler, apply } = setUp();
      await expect(apply({ schedule: "*/5 * * * * *" })).rejects.toThrow(
        'set dialect to "cron-parser"',
      );
      await expect(apply({ schedule: "@daily", dialect: "bull" as never })).rejects.toMatchObject({
        diagnostics: [{ pointer: "/dialect", allowed: expect.arrayContaining([dialect]) }],
      });
      expect(await scheduler.schedules()).toEqual([]);
    });
  });

  describe(`timing on ${name}`, () => {
    it("lists the next occurrence right after apply, and none while suspended or ended", async () => {
      const { scheduler, apply, runAt } = setUp();
      const next = async () => (await scheduler.schedules())[0]?.nextRunAt;
      await apply({ schedule: "0 8 1 7 *" });
      expect(await next()).toEqual(new Date("2027-07-01T08:00Z"));
      await apply({ schedule: "0 9 * * *", excludedDates: ["2026-10-23"], endAt: at(2 * DAY) });
      await runAt(1);
      expect(await next()).toEqual(at(DAY + 9 * 3600));
      await scheduler.suspend("s");
      expect(await next()).toBeUndefined();
      await scheduler.resume("s");
      await runAt(DAY + 9 * 3600);
      expect(await next()).toBeUndefined();
    });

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

    it("continues after an occurrence whose id an earlier Job has", async () => {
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

    it("distinguishes an excluded date from the outage around it, also once it is no longer excluded", async () => {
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

  describe(`suspending a spread schedule on ${name}`, () => {
    const daily = { schedule: "0 0 * * *", spreadSeconds: DAY };
    type Service = ReturnType<typeof setUp>;
    const ways: Record<string, (service: Service, suspended: boolean) => Promise<unknown>> = {
      resume: ({ scheduler }, suspended) => scheduler[suspended ? "suspend" : "resume"]("s"),
      apply: ({ apply }, suspended) => apply({ ...daily, suspended }),
      sync: ({ sync }, suspended) => sync({ ...daily, suspended }),
      "an edit that adds a holiday": ({ apply }, suspended) =>
        apply({ ...daily, suspended, excludedDates: suspended ? [] : ["2027-01-01"] }),
      resumeAll: ({ scheduler }, suspended) => scheduler[suspended ? "suspendAll" : "resumeAll"](),
    };

    describe.each(Object.entries(ways))("with %s", (way, setSuspended) => {
      // The times of the suspension count from the delayed start.
      it.each([
        ["before the delayed start keeps the run", -2, -1, true],
        ["across the delayed start records the skipped run", -1, 1, way === "resumeAll"],
        ["after the delayed start does not repeat the run", 1, 2, true],
      ])("%s", async (_, from, to, hasRun) => {
        const service = setUp();
        const { scheduler, apply, runAt } = service;
        let start = DAY;
        // The offset is random, and may be too short to hold a suspension.
        while (start < DAY + 3 || start > 2 * DAY - 3) {
          await apply(daily).then(() => scheduler.remove("s"));
          await apply(daily);
          await runAt(0);
          start = (Number((await scheduler.schedules())[0]?.nextAt) - START) / 1000;
        }
        const ran = await runAt(start + from);
        await setSuspended(service, true);
        ran.push(...(await runAt(start + to)));
        await setSuspended(service, false);
        ran.push(...(await runAt(start + 3)));
        expect(ran).toEqual(hasRun ? [DAY] : []);
        expect(await scheduler.runs()).toMatchObject([
          { reason: hasRun ? "due" : "suspended", firstAt: at(DAY), count: 1 },
        ]);
      });
    });
  });

  describe(`an ended schedule on ${name}`, () => {
    const daily = { schedule: "0 9 * * *" };

    it.each<[string, Partial<CronJobInput>]>([
      ["its end has passed", { ...daily, endAt: at(-DAY) }],
      ["it ends before its next occurrence", { ...daily, endAt: at(60) }],
      ["its last days are excluded", { ...daily, endAt: at(DAY), excludedDates: ["2026-10-23"] }],
      ["its last position has passed", { ...daily, monthlyPosition: 1, endAt: at(5 * DAY) }],
      ["its last interval has passed", { everySeconds: DAY, startAt: at(-9), endAt: at(60) }],
    ])("is stored by sync with a warning if %s", async (_, ended) => {
      const { scheduler, sync, runAt } = setUp();
      const list = [{ name: "nightly", schedule: "0 2 * * *" }, ended];
      const warnings = [{ code: "timing.never", pointer: "/1/endAt" }];
      expect(await sync(...list)).toMatchObject({ created: 2, warnings });
      expect(await sync(...list)).toMatchObject({ unchanged: 2 });
      await scheduler.remove("s");
      expect(await sync(...list)).toMatchObject({ created: 1, warnings });
      expect(await runAt(DAY)).toEqual([7200]);
    });

    it("is still refused by sync if it never had an occurrence", async () => {
      const never = { ...daily, startAt: at(DAY), endAt: at(0) };
      await expect(setUp().sync(never)).rejects.toMatchObject({ code: "timing.never" });
    });
  });

  describe(`a calendar edit on ${name}`, () => {
    const last = { schedule: "0 9 * * 1-5", monthlyPosition: -1 };
    const holiday = { ...last, excludedDates: ["2026-10-30"] };
    const earlier = { ...last, monthlyPosition: -2 };

    // Each edit is made on the afternoon of Thursday, 29 October, or a day before.
    describe.each(["apply", "sync"] as const)("through %s", (way) => {
      it.each([
        ["adds a holiday too late", last, holiday, 6.6, 0, ["timing.run-lost"]],
        ["adds a holiday in time", last, holiday, 5.6, 1, []],
        ["removes a holiday too late", holiday, last, 6.6, 2, ["timing.run-repeated"]],
        ["removes a holiday in time", holiday, last, 5.6, 1, []],
        ["moves the position into the past", last, earlier, 6.6, 0, ["timing.run-lost"]],
        ["moves the position past its run", earlier, last, 6.6, 2, ["timing.run-repeated"]],
      ])("%s", async (_, before, after, day, runs, codes) => {
        const service = setUp();
        await service[way](before);
        const ran = await service.runAt(day * DAY);
        const { warnings } = await service[way](after);
        ran.push(...(await service.runAt(9 * DAY)));
        expect([ran.length, warnings.map(({ code }) => code)]).toEqual([runs, codes]);
      });
    });

    it("names a lost run that a backfill can start", async () => {
      const { scheduler, apply, runAt } = setUp();
      await apply(last);
      await runAt(6.6 * DAY);
      expect((await apply(holiday)).warnings[0]?.message).toContain("2026-10-29T09:00");
      await scheduler.backfill("s", { from: at(0), to: at(6.6 * DAY) });
      expect(await runAt(9 * DAY)).toEqual([6 * DAY + 9 * 3600]);
    });
  });
}
