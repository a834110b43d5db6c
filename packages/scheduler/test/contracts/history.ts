import type { Attention } from "@mesh/views";
import { describe, expect, it, onTestFinished } from "vitest";
import { type CronJobInput, createScheduler, type JobContext } from "../../src/index.ts";
import { findOpenFailures } from "../../src/inspect/open-failures.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { intercept, interceptAll } from "../support/intercept.ts";
import type { StoreAt } from "./flow.ts";

const START = Date.UTC(2026, 9, 23);
const times = <T>(length: number, make: (i: number) => T): T[] =>
  Array.from({ length }, (_, i) => make(i));

function setUp(storeAt: StoreAt) {
  let now = START;
  const state = { fails: (_second: number): boolean => false, reads: 0 };
  const handler = ({ scheduledAt }: JobContext): void => {
    if (state.fails((Number(scheduledAt) - START) / 1000)) throw new Error("down");
  };
  const store = storeAt(() => now);
  const scheduler = createScheduler({ store, work: { a: handler, b: handler }, onEvent() {} });
  onTestFinished(() => scheduler.stop());
  const each = { name: "s", everySeconds: 1, missed: "All", jobTemplate: { work: "a" } } as const;
  return {
    scheduler,
    store,
    state,
    each,
    apply: (fields: Partial<CronJobInput>) => scheduler.apply({ ...each, ...fields }),
    async runAt(seconds: number) {
      now = START + seconds * 1000;
      await scheduler.runDue({ concurrency: 200 });
    },
    /** The seconds of the occurrences whose Jobs are kept, newest first. */
    async kept(status: "succeeded" | "failed" | "cancelled") {
      const { items } = await scheduler.jobs({ status, limit: 1000 });
      return items.map(({ id }) => {
        const [, minute = 0, second = 0] = /(\d\d)(?:s(\d\d))?$/.exec(id.slice(12)) ?? [];
        return 60 * Number(minute) + Number(second);
      });
    },
    /** Each item as `subject count`, with a `+` if that is a lower bound. */
    async attention() {
      const counted = countingReads(store, () => (state.reads += 1));
      const reader = createScheduler({ store: counted, authorize: () => true });
      const response = await reader.handler(new Request("http://localhost/api/attention"));
      await reader.stop();
      return ((await response.json()) as Attention[])
        .map((one) => {
          const subject = one.schedule ?? `${one.namespace}/${one.work}`;
          return `${subject} ${one.count}${one.countIsExact ? "" : "+"}`;
        })
        .sort();
    },
  };
}

function countingReads(store: InternalStore, onRead: () => void): InternalStore {
  return interceptAll(store, (name, proceed, [first]) => {
    // An empty list costs no statement.
    const isEmpty = Array.isArray(first) && first.length === 0;
    if (/^(list|load)/.test(name) && !isEmpty) onRead();
    return proceed();
  });
}

/** The history limits of schedules on a store. */
export function historyContract(name: string, storeAt: StoreAt): void {
  describe(`history limits on ${name}`, { timeout: 60_000 }, () => {
    it.each([
      ["failed", "failedJobsHistoryLimit"],
      ["succeeded", "successfulJobsHistoryLimit"],
    ] as const)("keeps one %s run, however far apart they are", async (status, field) => {
      const { apply, runAt, kept, state } = setUp(storeAt);
      state.fails = (second) => (second % 210 === 1) === (status === "failed");
      await apply({ [field]: 1 });
      await runAt(1);
      await runAt(211);
      expect(await kept(status)).toEqual([211]);
      expect(await kept(status === "failed" ? "succeeded" : "failed")).toHaveLength(209);
    });

    it("keeps the newest of each outcome, and the results of the others", async () => {
      const { scheduler, apply, runAt, kept, state } = setUp(storeAt);
      state.fails = (second) => second % 3 === 0;
      await apply({ successfulJobsHistoryLimit: 3, failedJobsHistoryLimit: 2 });
      await runAt(12);
      expect(await kept("succeeded")).toEqual([11, 10, 8]);
      expect(await kept("failed")).toEqual([12, 9]);
      const statuses = (await scheduler.runs()).map(({ status }) => status).reverse();
      expect(statuses).toEqual(times(12, (i) => (i % 3 === 2 ? "failed" : "succeeded")));
    });

    it("applies a lowered limit without waiting for a run", async () => {
      const { apply, runAt, kept } = setUp(storeAt);
      await apply({});
      await runAt(250);
      await apply({ successfulJobsHistoryLimit: 2, suspended: true });
      await runAt(251);
      expect(await kept("succeeded")).toEqual([250, 249]);
    });

    it("applies a limit to a run that was created before it", async () => {
      const { scheduler, apply, runAt, kept } = setUp(storeAt);
      await apply({});
      await scheduler.pauseWork("a");
      await runAt(3);
      await apply({ successfulJobsHistoryLimit: 1 });
      await runAt(3);
      await scheduler.resumeWork("a");
      await runAt(3);
      expect(await kept("succeeded")).toEqual([3]);
    });

    it("counts runs that `Supersede` cancels before they start as failed", async () => {
      const { scheduler, apply, runAt, kept } = setUp(storeAt);
      await apply({ concurrencyPolicy: "Supersede", failedJobsHistoryLimit: 1 });
      await scheduler.pauseWork("a");
      for (const second of [1, 2, 3, 4]) await runAt(second);
      expect(await kept("cancelled")).toEqual([3]);
    });

    it("trims many schedules together, each to its own limits", async () => {
      const { scheduler, each, runAt, state } = setUp(storeAt);
      state.fails = (second) => second > 5;
      const limitsOf = (i: number) => ({
        successfulJobsHistoryLimit: i % 3,
        failedJobsHistoryLimit: i % 2,
      });
      const list = times(270, (i) => ({ ...each, key: `k${i}` }));
      await scheduler.sync(list, { owner: "app" });
      await runAt(6);
      await scheduler.sync(
        list.map((one, i) => ({ ...one, ...limitsOf(i) })),
        { owner: "app" },
      );
      await runAt(6);
      expect((await scheduler.counts()).a).toMatchObject({ succeeded: 270, failed: 135 });
    });

    it("ends runs while old ones are being read, and `stop` trims the rest", async () => {
      let now = START;
      const store = storeAt(() => now);
      const reading = Promise.withResolvers<void>();
      const slow = intercept(store, {
        listOldRuns: (...values) => reading.promise.then(() => store.listOldRuns(...values)),
        // A database in memory would be lost.
        close: async () => {},
      });
      const scheduler = createScheduler({ store: slow, onEvent() {} });
      onTestFinished(() => scheduler.stop().then(store.close));
      onTestFinished(() => reading.resolve());
      const spec = { name: "s", everySeconds: 3600, failedJobsHistoryLimit: 1 };
      await scheduler.apply({ ...spec, jobTemplate: { work: "a" } });
      await scheduler.start();
      const endRun = async () => {
        now += 1;
        await scheduler.cancel(await scheduler.trigger("s"));
      };
      const kept = async () => (await scheduler.counts()).a?.cancelled;
      for (let i = 0; i < 3; i += 1) await endRun();
      expect(await kept()).toBe(3);
      reading.resolve();
      await expect.poll(kept, { timeout: 5_000, interval: 10 }).toBe(1);
      await endRun();
      await scheduler.stop();
      expect(await kept()).toBe(1);
      // Without a worker, the call that ends a run trims.
      await endRun();
      expect(await kept()).toBe(1);
    });

    it("keeps a run that has just ended for a while, so that waitFor can read it", async () => {
      let now = START;
      const store = storeAt(() => now);
      const seen: (number | undefined)[] = [];
      const loadSchedules: InternalStore["loadSchedules"] = async (uids) => {
        // A second run ends during the first pass.
        if (seen.push(await kept()) === 1) await endRun();
        return store.loadSchedules(uids);
      };
      const scheduler = createScheduler({
        store: intercept(store, { loadSchedules }),
        onEvent() {},
      });
      onTestFinished(() => scheduler.stop());
      const kept = async () => (await scheduler.counts()).a?.cancelled ?? 0;
      const endRun = async () => {
        now += 1;
        await scheduler.cancel(await scheduler.trigger("s"));
      };
      const spec = { name: "s", everySeconds: 3600, failedJobsHistoryLimit: 0 };
      await scheduler.apply({ ...spec, jobTemplate: { work: "a" } });
      await scheduler.start();
      await endRun();
      await expect.poll(() => seen, { timeout: 5_000, interval: 10 }).toEqual([1, 1]);
      await expect.poll(kept, { timeout: 5_000, interval: 10 }).toBe(0);
    });

    it("holds for runs that end after their schedule was removed", async () => {
      const { scheduler, each, runAt, kept } = setUp(storeAt);
      await scheduler.sync([{ ...each, successfulJobsHistoryLimit: 1 }], { owner: "app" });
      await scheduler.pauseWork("a");
      await runAt(3);
      await scheduler.sync([], { owner: "app" });
      await scheduler.resumeWork("a");
      await runAt(4);
      expect(await kept("succeeded")).toEqual([3]);
    });
  });
}

/** "Needs attention" with more failed Jobs than one read returns. */
export function manyFailuresContract(name: string, storeAt: StoreAt): void {
  describe(`attention with many failures on ${name}`, { timeout: 120_000 }, () => {
    it("counts the failed Jobs that are older than a thousand rerun ones", async () => {
      const { scheduler, runAt, attention, state } = setUp(storeAt);
      const jobs = times(1020, (i) => ({ work: "a" as const, id: `m${1000 + i}` }));
      state.fails = () => true;
      await scheduler.enqueueMany(jobs);
      await runAt(1);
      state.fails = () => false;
      await Promise.all(jobs.slice(20).map(({ id }) => scheduler.rerun(id)));
      await runAt(2);
      expect(await attention()).toEqual(["default/a 20"]);
      expect(state.reads).toBeLessThan(12);
    });

    it("lets no handler hide the failure of another, or of another namespace", async () => {
      const { scheduler, runAt, attention, state } = setUp(storeAt);
      state.fails = () => true;
      await scheduler.enqueue({ work: "b" });
      await scheduler.enqueue({ work: "a" }, { namespace: "other" });
      await runAt(1);
      await scheduler.enqueueMany(times(2100, () => ({ work: "a" })));
      await runAt(2);
      expect(await attention()).toEqual(["default/a 1000+", "default/b 1", "other/a 1"]);
      expect(state.reads).toBeLessThan(10);
    });

    it("stops counting at 3000 failures, but not if that would hide another label", async () => {
      const { scheduler, store, runAt, attention, state } = setUp(storeAt);
      state.fails = () => true;
      await scheduler.enqueue({ work: "a", input: "old" }, { namespace: "n0" });
      await runAt(1);
      for (const i of [0, 1, 2, 3]) {
        const jobs = times(800, () => ({ work: "a" as const, input: "new" }));
        await scheduler.enqueueMany(jobs, { namespace: `n${i}` });
        await runAt(2 + i);
      }
      expect(await attention()).toEqual(["n0/a 600+", "n1/a 800+", "n2/a 800+", "n3/a 800+"]);
      const groups = await findOpenFailures(store, START, ({ spec }) => JSON.parse(spec).input);
      expect(groups.map(({ failures }) => failures.size)).toEqual([800, 800, 800, 800, 1]);
    });

    it("reads past the failures of a schedule that has succeeded since", async () => {
      const { scheduler, apply, runAt, attention, state } = setUp(storeAt);
      state.fails = (second) => second !== 2101;
      await scheduler.enqueue({ work: "b" });
      await apply({});
      await runAt(2100);
      expect(await attention()).toEqual(["default/b 1", "s 1000+"]);
      await runAt(2101);
      state.reads = 0;
      expect(await attention()).toEqual(["default/b 1"]);
      expect(state.reads).toBeLessThan(11);
    });

    it("needs no more reads for many failed schedules than for one", async () => {
      const { scheduler, each, runAt, attention, state } = setUp(storeAt);
      state.fails = () => true;
      const list = times(50, (i) => ({ ...each, name: `s${i}` }));
      await scheduler.sync(list, { owner: "app" });
      await runAt(2);
      await scheduler.remove("s0");
      state.fails = () => false;
      await scheduler.trigger("s1");
      await scheduler.rerun("s2-202610230000s02");
      await runAt(2);
      const expected = ["s2 1", ...list.slice(3).map(({ name }) => `${name} 2`)];
      expect(await attention()).toEqual(expected.sort());
      expect(state.reads).toBeLessThan(10);
    });
  });
}
