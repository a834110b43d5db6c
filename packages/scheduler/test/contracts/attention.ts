import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { attentionOf, stripsOf } from "../../src/dashboard/attention.ts";
import { clearCache } from "../../src/inspect/cache.ts";
import { jobPage, PLAIN } from "../../src/inspect/job-page.ts";
import { jobRows } from "../../src/inspect/list.ts";
import { summaryOf } from "../../src/inspect/views.ts";
import { recordOfJob } from "../../src/jobs/enqueue.ts";
import type { Handler } from "../../src/model/handler.ts";
import type { JobRecord, LedgerRecord, ScheduleFacts } from "../../src/model/records.ts";
import { backfill, withoutRun } from "../../src/schedules/backfill.ts";
import { applySchedule, removeSchedule, resume, suspend } from "../../src/schedules/edit.ts";
import { repeatJob, rerunJob, trigger } from "../../src/schedules/manual-runs.ts";
import { passOnce, virtualWorker } from "../../src/service/run-once.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import type { Trouble } from "../../src/stores/listing.ts";
import { intercept } from "../support/intercept.ts";
import type { StoreUnderTest } from "./jobs.ts";

const MINUTE = 60_000;

/** The dashboard's queries about schedules and failures, on every store. */
export function attentionContract(name: string, make: () => Promise<StoreUnderTest>): void {
  describe(`dashboard queries on ${name}`, () => {
    let under: StoreUnderTest;
    beforeAll(async () => {
      under = await make();
    });
    afterAll(() => under.end());

    /** A namespace with its own clock, whose handler fails when the test asks for it. */
    const open = (namespace: string) => {
      const noon = Date.parse("2026-10-13T12:00Z");
      let now = noon + 30_000;
      let isBroken = false;
      const runtime = runtimeOf({
        store: intercept(under.store, { now: () => now }),
        onEvent: () => undefined,
      });
      const work: Handler = () => {
        if (isBroken) throw new Error("no connection");
      };
      const until = async (minute: number, broken = false): Promise<void> => {
        now = noon + minute * MINUTE;
        isBroken = broken;
        const worker = virtualWorker(runtime, new Map([[namespace, work]]));
        for (let i = 0; i < 3; i += 1) await passOnce(runtime, worker);
      };
      const apply = (more: object = {}) => {
        const schedule = { name: "each", schedule: "* * * * *", ...more };
        return applySchedule(
          runtime,
          { ...schedule, jobTemplate: { work: namespace, backoffLimit: 0 } },
          namespace,
        );
      };
      const attention = async () => {
        clearCache(runtime);
        const all = await attentionOf(runtime, PLAIN);
        return all
          .filter((one) => one.namespace === namespace)
          .map(({ kind, count, lastAt, message }) => `${kind} ${count} ${lastAt} ${message}`);
      };
      return { runtime, until, apply, attention, noon };
    };

    it("failures need attention until a run succeeds", async () => {
      const { until, apply, attention } = open("failing");
      await apply();
      await until(1);
      expect(await attention()).toEqual([]);
      for (const minute of [2, 3]) await until(minute, true);
      const [failed, ...others] = await attention();
      expect(others).toEqual([]);
      expect(failed).toMatch(/^failed 2 2026-10-13T12:03:00.000Z Error: no connection/);
      await until(4);
      expect(await attention()).toEqual([]);
    });

    it("a rerun resolves its own occurrence, and a later run all earlier ones", async () => {
      const { runtime, until, apply, attention } = open("nights");
      await apply();
      await until(1);
      for (const minute of [2, 3]) await until(minute, true);
      await suspend(runtime, { namespace: "nights", name: "each" });
      await until(4);
      const again = (minute: number) =>
        rerunJob(runtime, { namespace: "nights", id: `each-20261013120${minute}` });
      await again(3);
      await until(5, true);
      expect(await attention()).toMatchObject([expect.stringMatching(/^failed 2 .*12:03:00/)]);
      await again(3);
      await until(6);
      expect(await attention()).toMatchObject([expect.stringMatching(/^failed 1 .*12:02:00/)]);
      await resume(runtime, { namespace: "nights", name: "each" }, false);
      await until(7);
      expect(await attention()).toEqual([]);
    });

    it("a much later rerun resolves a failure", async () => {
      const { runtime, until, apply, attention } = open("long-ago");
      await apply();
      await until(1);
      for (let minute = 2; minute <= 30; minute += 1) await until(minute, true);
      expect(await attention()).toMatchObject([expect.stringMatching(/^failed 29 /)]);
      await suspend(runtime, { namespace: "long-ago", name: "each" });
      await rerunJob(runtime, { namespace: "long-ago", id: "each-202610131202" });
      await until(31);
      expect(await attention()).toMatchObject([expect.stringMatching(/^failed 28 /)]);
    });

    it("the newest standalone Job has the time at which it failed", async () => {
      const { runtime, until } = open("ended");
      for (const minute of [5, 9]) {
        const job = { work: "ended", id: `at-${minute}`, backoffLimit: 0 };
        await under.store.insertJobs([recordOfJob(runtime, job, "ended")]);
        await until(minute, true);
      }
      const found = (await attentionOf(runtime, PLAIN)).find((one) => one.namespace === "ended");
      // The store dates an attempt by its own clock.
      const [newest] = await under.store.loadJobs([{ namespace: "ended", id: "at-9" }]);
      const { endedAt = 0 } = summaryOf(newest as JobRecord);
      expect(found).toMatchObject({
        lastAt: "2026-10-13T12:05:00.000Z",
        failedAt: new Date(endedAt).toISOString(),
      });
    });

    it("a standalone Job needs attention until its rerun succeeds", async () => {
      const { runtime, until, attention } = open("single");
      const enqueue = async (id: string) => {
        const job = { work: "single", id, backoffLimit: 0 };
        await under.store.insertJobs([recordOfJob(runtime, job, "single")]);
      };
      await enqueue("one");
      await until(1, true);
      await enqueue("two");
      await until(2);
      expect(await attention()).toMatchObject([expect.stringMatching(/^failed 1 .*no connection/)]);
      const [record] = await under.store.loadJobs([{ namespace: "single", id: "one" }]);
      expect(await repeatJob(runtime, record as JobRecord)).toBe("one-rerun-1");
      await until(3, true);
      const [again] = await under.store.loadJobs([{ namespace: "single", id: "one-rerun-1" }]);
      expect(await attention()).toMatchObject([expect.stringMatching(/^failed 1/)]);
      expect(await repeatJob(runtime, again as JobRecord)).toBe("one-rerun-2");
      await until(4);
      expect(await attention()).toEqual([]);
      expect(await repeatJob(runtime, again as JobRecord)).toBe("one-rerun-3");
      await until(5, true);
      expect(await attention()).toMatchObject([expect.stringMatching(/^failed 1/)]);
    });

    it("missed occurrences need attention until a backfill, which runs each once", async () => {
      const { runtime, until, apply, attention, noon } = open("missing");
      await apply({ missed: "None" });
      await until(1);
      await until(6);
      expect(await attention()).toEqual([
        "missed 4 2026-10-13T12:05:00.000Z it was missed, and missed occurrences are not started",
      ]);
      const key = { namespace: "missing", name: "each" };
      const span = { from: noon + 2 * MINUTE, to: noon + 10 * MINUTE };
      const twice = [backfill(runtime, key, span, "a"), backfill(runtime, key, span, "b")];
      const [made, again] = await Promise.all(twice);
      // The first call creates all of them.
      const id = again?.length === 0 ? "a" : "b";
      const names = [2, 3, 4, 5].map((minute) => `each-b${id}-20261013120${minute}`);
      expect([made, again]).toEqual(id === "a" ? [names, []] : [[], names]);
      expect(await backfill(runtime, key, span, "b")).toEqual([]);
      await until(7);
      expect(await attention()).toEqual([]);
      const job = await jobPage(runtime, PLAIN, { namespace: "missing", id: names[0] as string });
      expect(job).toMatchObject({
        schedule: "each",
        status: "succeeded",
        occurrenceAt: "2026-10-13T12:02:00.000Z",
        attempts: 1,
        list: [{ exitCode: 0 }],
      });
    });

    it("a schedule with missed: Latest needs no attention once it has caught up", async () => {
      const { until, apply, attention } = open("latest");
      await apply({ missed: "Latest" });
      await until(1);
      await until(6);
      const missed = await under.store.listRuns({
        namespace: "latest",
        only: ["missed"],
        limit: 9,
      });
      expect(missed).toMatchObject([{ row: { count: 4 } }]);
      expect(await attention()).toEqual([]);
    });

    it("a triggered run does not count as catching up with missed: Latest", async () => {
      const { runtime, until, apply, attention, noon } = open("triggered");
      const key = { namespace: "triggered", name: "each" };
      await apply({ missed: "Latest", schedule: "0 0 1 1 *" });
      await under.store.editSchedule(key, (facts) => {
        const { record } = facts as ScheduleFacts;
        const times = { firstAt: noon, lastAt: noon, decidedAt: noon };
        const row = { scheduleUid: record.uid, origin: "schedule", count: 1, countIsExact: true };
        const ledger = [{ ...row, ...times, outcome: "expire", reason: "missed" } as const];
        return { answer: undefined, change: { record, ledger } };
      });
      await trigger(runtime, key, "a");
      await until(1);
      expect(await attention()).toEqual([expect.stringMatching(/^missed 1 /)]);
      await removeSchedule(runtime, key);
    });

    it("missed occurrences are counted beyond one page of the ledger", async () => {
      const { runtime, until, apply, attention, noon } = open("paged");
      const names = ["a", "b", "c"];
      await until(400);
      for (const name of names) {
        await apply({ name, schedule: "0 0 1 1 *" });
        await under.store.editSchedule({ namespace: "paged", name }, (facts) => {
          const { record } = facts as ScheduleFacts;
          const ledger = Array.from({ length: 340 }, (_, i): LedgerRecord => {
            const at = noon + i * MINUTE;
            return {
              scheduleUid: record.uid,
              origin: "schedule",
              firstAt: at,
              lastAt: at,
              count: 1,
              countIsExact: true,
              outcome: "expire",
              reason: "missed",
              decidedAt: at,
            };
          });
          return { answer: undefined, change: { record, ledger } };
        });
      }
      expect(await attention()).toEqual(names.map(() => expect.stringMatching(/^missed 340 /)));
      for (const name of names) await removeSchedule(runtime, { namespace: "paged", name });
    });

    it("runs can be filtered by failed, missed, or both", async () => {
      const { until, apply, noon } = open("wrong");
      await apply({ missed: "None" });
      await until(1);
      await until(2, true);
      await until(5);
      await until(6, true);
      const find = async (...only: readonly Trouble[]) => {
        const query = { namespace: "wrong", only, since: noon + 2 * MINUTE, limit: 10 };
        const found = await under.store.listRuns(query);
        return found.map(({ row: { outcome, firstAt, count } }) => [
          outcome,
          (firstAt - noon) / MINUTE,
          count,
        ]);
      };
      const [first, missed, last] = [
        ["create", 2, 1],
        ["expire", 3, 2],
        ["create", 6, 1],
      ];
      expect(await find("failed")).toEqual([last, first]);
      expect(await find("missed")).toEqual([missed]);
      expect(await find("failed", "missed")).toEqual([last, missed, first]);
    });

    it("a backfill can be limited to missed occurrences, and previewed", async () => {
      const { runtime, until, apply, noon } = open("filled");
      const key = { namespace: "filled", name: "each" };
      await apply({ missed: "None" });
      await until(1);
      await suspend(runtime, key);
      await until(3);
      await resume(runtime, key, false);
      await until(6);
      const span = { from: noon + MINUTE, to: noon + 10 * MINUTE };
      const minutes = async (only?: "missed") =>
        (await withoutRun(runtime, key, { ...span, only })).occurrences.map(
          (at) => (at - noon) / MINUTE,
        );
      expect(await minutes()).toEqual([2, 3, 4, 5]);
      expect(await minutes("missed")).toEqual([4, 5]);
      const made = await backfill(runtime, key, { ...span, only: "missed" }, "a");
      expect(made).toEqual(["each-ba-202610131204", "each-ba-202610131205"]);
      expect(await minutes()).toEqual([2, 3]);
    });

    it("a strip has a mark for each occurrence, and for many the count of each kind", async () => {
      const { runtime, until, apply, noon } = open("marked");
      await apply({ missed: "None" });
      await until(1);
      await until(2, true);
      await until(5);
      const [schedule] = await under.store.listSchedules({ namespace: "marked", limit: 1 });
      const uid = schedule?.uid ?? "";
      const span = { from: noon, to: noon + 10 * MINUTE };
      const strip = async (bucketMs: number) => {
        const strips = await stripsOf(runtime, [uid, "nobody"], { ...span, bucketMs });
        expect(Object.keys(strips)).toEqual([uid, "nobody"]);
        return strips[uid]?.map(({ kind, count, jobId }) => [kind, count, jobId]);
      };
      expect(await strip(MINUTE)).toEqual([
        ["succeeded", 1, "each-202610131201"],
        ["failed", 1, "each-202610131202"],
        ["expire", 2, undefined],
        ["succeeded", 1, "each-202610131205"],
      ]);
      const whole = await strip(10 * MINUTE);
      expect(whole).toHaveLength(3);
      expect(whole).toContainEqual(["succeeded", 2, undefined]);
    });

    it("schedules are paged across namespaces, and Jobs name their schedule", async () => {
      const { runtime, until, apply } = open("paged");
      await apply({ name: "a-b" });
      await apply({ name: "b" });
      const all = await under.store.listSchedules({ limit: 1000 });
      const paged: string[] = [];
      for (let after = all[0]; after !== undefined;) {
        paged.push(after.uid);
        [after] = await under.store.listSchedules({ after, limit: 1 });
      }
      expect(paged).toEqual(all.map(({ uid }) => uid));
      await until(1);
      const jobs = await jobRows(runtime, PLAIN, { namespace: "paged", limit: 10 });
      expect(jobs.map(({ schedule }) => schedule).sort()).toEqual(["a-b", "b"]);
    });
  });
}
