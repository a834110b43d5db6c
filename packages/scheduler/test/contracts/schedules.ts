import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import type { CronJob, SchedulerEvent } from "../../src/index.ts";
import { explainWhy } from "../../src/inspect/why-schedule.ts";
import type { JobRecord } from "../../src/model/records.ts";
import { applySchedule, removeSchedule, resumeAll, suspendAll } from "../../src/schedules/edit.ts";
import { decideDue } from "../../src/schedules/tick.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import type { ListedRun } from "../../src/stores/listing.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { intercept } from "../support/intercept.ts";

import { waitUntil } from "../support/time.ts";
import { type StoreUnderTest, starterOf } from "./jobs.ts";

/** The life cycle of schedules, on every store. */
export function scheduleContract(name: string, make: () => Promise<StoreUnderTest>): void {
  describe(`schedules, ${name}`, () => {
    let under: StoreUnderTest;
    beforeAll(async () => {
      under = await make();
    });
    afterAll(() => under.end());
    const started = starterOf(() => under.store);

    it("a decision that fails stores nothing, and the next one decides the same", async () => {
      const store = under.store;
      const now = Date.parse("2026-10-13T12:00:30Z");
      const at = (ms: number) => runtimeOf({ store: intercept(store, { now: () => now + ms }) });
      const job: CronJob = { name: "due", schedule: "* * * * *", jobTemplate: { work: "none" } };
      await applySchedule(at(0), job, "default");
      onTestFinished(() => removeSchedule(at(0), { namespace: "default", name: "due" }));
      const keep = { ledgerMs: 1e15, evidenceMs: 1e15 };
      const failing = store.decideSchedules({ limit: 10, keep }, () => {
        throw new Error("out of order");
      });
      await expect(failing).rejects.toThrow("out of order");
      for (let i = 0; i < 3; i += 1) await decideDue(at(120_000));
      const runs = await store.listRuns({ limit: 10 });
      const due = runs.filter(({ schedule }) => schedule === "due").map(({ row }) => row.jobId);
      expect(due).toEqual(["due-202610131202", "due-202610131201"]);
    });

    it("a run that Replace replaces is deleted, its record included (D6, J9)", async () => {
      const store = under.store;
      const events: SchedulerEvent[] = [];
      const onEvent = (event: SchedulerEvent) => void events.push(event);
      const at = (time: string) => {
        const now = () => Date.parse(`2026-10-14T${time}Z`);
        return runtimeOf({ store: intercept(store, { now }), onEvent });
      };
      const policy = { schedule: "* * * * *", concurrencyPolicy: "Replace" } as const;
      const job: CronJob = { ...policy, name: "newest", jobTemplate: { work: "none" } };
      await applySchedule(at("12:00:30"), job, "default");
      const key = { namespace: "default", name: "newest" };
      onTestFinished(() => removeSchedule(at("12:02:00"), key));
      const left = async () => {
        const ids = ["newest-202610141201", "newest-202610141202"];
        const found = await store.loadJobs(ids.map((id) => ({ namespace: "default", id })));
        return found.map(({ id }) => id);
      };
      await decideDue(at("12:01:00"));
      expect(await left()).toEqual(["newest-202610141201"]);
      await decideDue(at("12:02:00"));
      expect(await left()).toEqual(["newest-202610141202"]);
      const replaced = events.filter(({ type }) => type === "job.cancelled");
      expect(replaced.map(({ jobId }) => jobId)).toEqual(["newest-202610141201"]);
      const rows = await store.listRuns({ until: Date.parse("2026-10-14T12:01Z"), limit: 100 });
      const gone = rows.find(({ row }) => row.jobId === "newest-202610141201");
      expect(gone?.row.finalStatus).toBe("cancelled");
    });

    it("a Job's write can replace its row of the ledger, unless the write is stale", async () => {
      const store = under.store;
      const at = (time: string) =>
        runtimeOf({ store: intercept(store, { now: () => Date.parse(`2026-10-15T${time}Z`) }) });
      const job: CronJob = { name: "late", schedule: "* * * * *", jobTemplate: { work: "none" } };
      await applySchedule(at("12:00:30"), job, "default");
      onTestFinished(() => removeSchedule(at("12:02:00"), { namespace: "default", name: "late" }));
      await decideDue(at("12:01:00"));
      const runs = () => store.listRuns({ schedule: "late", limit: 10 });
      const [{ row, job: before }] = (await runs()) as [ListedRun & { job: JobRecord }];
      const replacement = { ...row, outcome: "expire", reason: "deadline" } as const;
      const final = { ...row, finalStatus: "cancelled", replacement };
      await store.saveJobs([{ before: { ...before, version: before.version + 1 }, final }]);
      expect((await runs()).map((run) => run.row)).toEqual([row]);
      await store.saveJobs([{ before, final }]);
      expect((await runs()).map((run) => run.row)).toEqual([replacement]);
    });

    it("several decisions of the same millisecond can all be explained", async () => {
      const store = under.store;
      const at = (time: string) => {
        const now = () => Date.parse(`2026-10-15T${time}Z`);
        return runtimeOf({ store: intercept(store, { now }), keepDays: { evidence: 100_000 } });
      };
      const one = { schedule: "* * * * *", missedScheduleLimit: 1 };
      const job: CronJob = { ...one, name: "quick", jobTemplate: { work: "none" } };
      await applySchedule(at("12:00:30"), job, "default");
      const key = { namespace: "default", name: "quick" };
      onTestFinished(() => removeSchedule(at("12:03:00"), key));
      for (let i = 0; i < 3; i += 1) await decideDue(at("12:03:00"));
      for (const minute of ["01", "02", "03"]) {
        const occurrence = Date.parse(`2026-10-15T12:${minute}Z`);
        const why = await explainWhy(at("12:03:00"), key, { at: occurrence, works: ["none"] });
        expect(why).toMatch(new RegExp(`12:${minute}.*created`));
      }
    });

    it("nothing starts while all schedules are suspended, and they catch up afterwards", async () => {
      const { store } = under;
      const job: CronJob = { name: "paused", schedule: "* * * * *", jobTemplate: { work: "none" } };
      const past = intercept(store, { now: () => store.now() - 180_000 });
      await applySchedule(runtimeOf({ store: past }), job, "default");
      const runtime = runtimeOf({ store, onEvent: () => undefined });
      const key = { namespace: "default", name: "paused" };
      onTestFinished(async () => {
        await resumeAll(runtime);
        await removeSchedule(runtime, key);
      });
      const [{ uid: scheduleUid } = { uid: "" }] = await store.listSchedules({ ...key, limit: 1 });
      const runs = async () => (await store.listRuns({ scheduleUid, limit: 10 })).length;
      const until = store.now() + 3_600_000;
      await suspendAll(runtime, { until, because: "database upgrade" });
      expect(await decideDue(runtime)).toBe(until);
      expect(await runs()).toBe(0);
      const why = await explainWhy(runtime, key, { works: [] });
      expect(why).toMatch(/^all schedules are suspended until .*Z: database upgrade\n/);
      const began = (await store.pause())?.since ?? 0;
      await suspendAll(runtime, {});
      await resumeAll(runtime);
      const last = await store.lastPause();
      expect(last?.since).toBe(began);
      expect(last?.until).toBeLessThanOrEqual(store.now());
      await decideDue(runtime);
      expect(await runs()).toBeGreaterThanOrEqual(2);
    });

    it("a decision that lost a race with another process emits no event", async () => {
      const store = under.store;
      const events: SchedulerEvent[] = [];
      const job: CronJob = { name: "raced", schedule: "* * * * *", jobTemplate: { work: "none" } };
      const past = intercept(store, { now: () => store.now() - 120_000 });
      await applySchedule(runtimeOf({ store: past }), job, "default");
      const key = { namespace: "default", name: "raced" };
      onTestFinished(() => removeSchedule(runtimeOf({ store }), key));
      const onEvent = (event: SchedulerEvent) => void events.push(event);
      const raced: InternalStore = intercept(store, {
        async decideSchedules(options, decide) {
          const undone = store.decideSchedules(options, (due) => {
            decide(due);
            throw new Error("another process was quicker");
          });
          await expect(undone).rejects.toThrow("quicker");
          return { count: 0 };
        },
      });
      await decideDue(runtimeOf({ store: raced, onEvent }));
      expect(events).toEqual([]);
      await decideDue(runtimeOf({ store, onEvent }));
      expect(events.filter(({ schedule }) => schedule === "raced")).not.toEqual([]);
    });

    it("schedules can be triggered, rerun, suspended, resumed and removed", async () => {
      const seen: unknown[] = [];
      const { scheduler, events } = await started({
        report: ({ scheduledAt }: { scheduledAt?: Date | undefined }) => seen.push(scheduledAt),
      });
      const nightly = { name: "nightly", schedule: "0 2 1 1 *", jobTemplate: { work: "report" } };
      expect(await scheduler.apply(nightly)).toMatchObject({ outcome: "created" });
      expect(await scheduler.apply(nightly)).toMatchObject({ outcome: "unchanged" });
      const ended = (count: number) => () =>
        events.filter(({ type }) => type === "job.succeeded").length === count;
      const first = await scheduler.trigger("nightly");
      await waitUntil(ended(1));
      await expect(scheduler.rerun("nightly-202601010200")).rejects.toThrow("there is no run");
      await scheduler.rerun(first);
      await waitUntil(ended(2));
      expect(seen[1]).toEqual(seen[0]);
      const runs = await scheduler.runs({ schedule: "nightly" });
      expect(runs.map(({ status }) => status)).toEqual(["succeeded", "succeeded"]);
      await scheduler.suspend("nightly");
      expect(await scheduler.why("nightly")).toContain("suspended");
      await scheduler.resume("nightly");
      await scheduler.remove("nightly");
      await expect(scheduler.trigger("nightly")).rejects.toMatchObject({ code: "notFound" });
    });
  });
}
