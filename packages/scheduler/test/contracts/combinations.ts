import { describe, expect, it, onTestFinished, vi } from "vitest";
import {
  createScheduler,
  type JobContext,
  type JobHandlers,
  type SchedulerOptions,
} from "../../src/index.ts";
import type { Dependent } from "../../src/stores/wakes.ts";
import { claimJobs } from "../support/claims.ts";
import { intercept } from "../support/intercept.ts";
import { databaseOf } from "../support/internal-stores.ts";
import { gate } from "../support/started.ts";
import { eventually } from "../support/time.ts";
import type { StoreAt } from "./flow.ts";

type Options = Partial<SchedulerOptions<JobHandlers>>;

const START = Date.UTC(2026, 9, 13, 12);
const DAY = 86_400;
const NO_WORK = { hasNotices: false, hasEdges: false };

/** How ids, keys, dependencies, deadlines and retries interact, on every store. */
export function combinationContract(name: string, storeAt: StoreAt): void {
  /** One handler `a`, which fails while `service.isDown`. The clock moves only with `setTime`. */
  function setUp(options: Options = {}) {
    let now = START;
    const service = { isDown: false, inputs: [] as unknown[] };
    const a = ({ input }: JobContext) => {
      if (service.isDown) throw new Error("the service is down");
      service.inputs.push(input);
    };
    const store = storeAt(() => now);
    const connect = (own: Options) => {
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

    it.each([
      ["itself", [{ ...job, after: ["x"] }]],
      ["a later Job of its list", [{ work: "a", after: ["x"] }, job]],
      [
        "a cycle",
        [
          { work: "a", id: "y", after: ["x"] },
          { ...job, after: ["y"] },
        ],
      ],
    ])("does not let a Job wait for %s", async (_, jobs) => {
      const { scheduler, setTime, runAt } = setUp();
      await scheduler.enqueue(job);
      await runAt(0);
      setTime(10);
      await expect(scheduler.enqueueMany(jobs)).rejects.toThrow("after: there is no Job x");
      expect((await scheduler.jobs({ status: "pending" })).items).toEqual([]);
    });

    it.each([{}, { unique: "k" }])("keeps its place in a list, with %j", async (fields) => {
      const ran: string[] = [];
      const handler = ({ runId }: JobContext) => void ran.push(runId);
      const { scheduler, setTime, runAt } = setUp({ work: { a: { handler, ordered: true } } });
      await scheduler.enqueue(job);
      await runAt(0);
      setTime(10);
      await scheduler.enqueueMany([
        { ...job, group: "g" },
        { work: "a", id: "y", group: "g", ...fields },
      ]);
      await runAt(10);
      expect(ran).toEqual(["x", "x", "y"]);
    });

    it.each(["pending", "succeeded"])(
      "keeps a %s dependency that a slow pass has settled for the earlier Job",
      async (status) => {
        const { scheduler, store, connect, setTime, runAt, statusOf } = setUp();
        const first = { work: "a", id: "first", ttlSecondsAfterFinished: 15 };
        const second = { ...job, after: ["first"] };
        await scheduler.enqueueMany([first, second]);
        const { wakes } = store;
        const forget = vi.fn(wakes.commit).mockImplementationOnce(async (change) => {
          await wakes.commit({ ...change, edges: [] });
          await runAt(0);
          setTime(status === "pending" ? 15 : 10);
          await scheduler.enqueueMany([{ ...first, delaySeconds: 1 }, second]);
          return wakes.commit({ edges: change.edges ?? [] });
        });
        const slow = connect({ store: intercept(store, { wakes: { commit: forget } }) });
        const idle = { pending: async () => NO_WORK, onWork: () => () => {} };
        await connect({
          work: { a() {} },
          store: intercept(store, { wakes: idle }),
        }).runDue();
        await slow.runDue();
        await runAt(16);
        expect(forget).toHaveBeenCalled();
        expect(await statusOf("x")).toBe("succeeded");
      },
    );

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

  describe(`${name}: a repeated request whose dependency was deleted`, () => {
    it.each([{ id: "x" }, { unique: "k" }])("returns the Job with %j", async (fields) => {
      const { scheduler, runAt, statusOf } = setUp();
      const job = { work: "other", after: ["scan"], ...fields };
      await scheduler.enqueue({ work: "a", id: "scan", ttlSecondsAfterFinished: 1 });
      const { id } = await scheduler.enqueue(job);
      for (const seconds of [0, 5]) await runAt(seconds);
      await scheduler.delete("scan");
      expect(await statusOf("scan")).toBeUndefined();
      expect(await scheduler.enqueue(job)).toMatchObject({ id, isNew: false });
      await expect(scheduler.enqueueMany([job, { work: "a", after: ["scan"] }])).rejects.toThrow(
        "jobs[1].after: there is no Job scan",
      );
    });
  });

  describe(`${name}: an id that stands for the holder of a unique key`, () => {
    it.each([
      ["itself", [{ id: "x", after: ["x"] }]],
      [
        "a later Job",
        [
          { id: "y", after: ["x"] },
          { id: "x", after: ["y"] },
        ],
      ],
      [
        "its own key",
        [
          { id: "x", unique: "l" },
          { id: "y", unique: "l", after: ["x"] },
        ],
      ],
    ])("does not let a Job wait for %s", async (_, jobs) => {
      const { scheduler, runAt } = setUp();
      await scheduler.enqueue({ work: "a", id: "holder", unique: "k" });
      const list = [{ id: "x", unique: "k" }, ...jobs];
      await scheduler.enqueueMany(list.map((job) => ({ work: "a", ...job })));
      await runAt(0);
      expect((await scheduler.jobs({ status: "pending" })).items).toEqual([]);
    });
  });

  describe(`${name}: a deadline beside a delay`, () => {
    const delayed = { work: "other", id: "x", startAt: START + 100_000, activeDeadlineSeconds: 60 };

    it.each([
      [50, 160],
      [100, 160],
      [300, 360],
    ])("of a Job released at %i s is at %i s", async (releasedAt, deadline) => {
      const { scheduler, runAt, statusOf } = setUp();
      await scheduler.enqueue({ work: "a", id: "first", startAt: START + releasedAt * 1000 });
      await scheduler.enqueue({ ...delayed, after: ["first"] });
      for (const seconds of [releasedAt, deadline - 0.001]) await runAt(seconds);
      expect(await statusOf("x")).toBe("pending");
      await runAt(deadline);
      expect(await statusOf("x")).toBe("failed");
    });

    it("that another process applies between a claim and its start leaves no lease", async () => {
      const { scheduler, store, connect, setTime } = setUp();
      const exchange: typeof store.exchange = async (request) => {
        const result = await store.exchange(request);
        if (result.jobs.length === 0) return result;
        setTime(2);
        await connect({}).runDue();
        return result;
      };
      const work = { b: { handler() {}, concurrency: { global: 1 } } };
      await scheduler.enqueue({ work: "b", id: "x", activeDeadlineSeconds: 1 });
      const worker = connect({ store: intercept(store, { exchange }), work });
      expect(await worker.runDue()).toMatchObject({ count: 0 });
      expect(await store.flow.leases()).toEqual([]);
      expect(await scheduler.retry("x")).toBe(true);
    });

    it("of a rerun does not include the delay of the original", async () => {
      const { scheduler, runAt, statusOf } = setUp();
      await scheduler.enqueue(delayed);
      await runAt(200);
      const id = await scheduler.rerun("x");
      await runAt(260);
      expect(await statusOf(id)).toBe("failed");
    });

    it("a released Job that waits for its startAt is not in backoff", async () => {
      const { scheduler, runAt } = setUp();
      await scheduler.enqueueMany([
        { work: "a", id: "first" },
        { ...delayed, after: ["first"] },
      ]);
      await runAt(0);
      const listed = async (waiting: string) => {
        const url = `http://localhost/api/queue/jobs?status=pending&waiting=${waiting}`;
        return (await (await scheduler.handler(new Request(url))).text()).includes('"id":"x"');
      };
      expect([await listed("delayed"), await listed("backoff")]).toEqual([true, false]);
    });
  });

  describe(`${name}: runDue beside a long Job`, () => {
    function longJob() {
      const { open, opened } = gate();
      const ran: string[] = [];
      const short = ({ runId }: JobContext) => void (ran.push(runId) === 3 && open());
      return { ran, ...setUp({ work: { long: () => opened, short } }) };
    }

    it("runs a chain of dependencies", async () => {
      const { scheduler, ran } = longJob();
      const chain = [[], ["0"], ["1"]].map((after, i) => ({ work: "short", id: `${i}`, after }));
      await scheduler.enqueueMany([{ work: "long" }, ...chain]);
      expect(await scheduler.runDue({ maxSeconds: 30 })).toMatchObject({
        count: 4,
        timedOut: false,
      });
      expect(ran).toEqual(["0", "1", "2"]);
    });

    it("runs the queued runs of a schedule", async () => {
      const { scheduler } = longJob();
      const jobTemplate = { work: "short" };
      const hourly = { name: "hourly", schedule: "30 * * * *", jobTemplate };
      await scheduler.apply({ ...hourly, concurrencyPolicy: "Queue" });
      await scheduler.backfill("hourly", { from: START - 3 * 3_600_000, to: START });
      await scheduler.enqueue({ work: "long" });
      expect(await scheduler.runDue({ maxSeconds: 30 })).toMatchObject({
        count: 4,
        timedOut: false,
      });
    });
  });

  describe(`${name}: a unique Job whose handler is still stopping`, () => {
    const unique = { work: "a", unique: "k" };

    it.each(["enqueue", "rerun", "retry"] as const)("blocks the next %s", async (call) => {
      const [begun, cleanedUp] = [gate(), gate()];
      const log: unknown[] = [];
      async function a({ input, attempt }: JobContext) {
        if (input === "failing" && attempt === 1) throw new Error("failed");
        log.push(input);
        if (log.length > 1) return;
        begun.open();
        await cleanedUp.opened;
      }
      const { scheduler, connect, statusOf } = setUp({ work: { a } });
      await scheduler.enqueue({ ...unique, id: "failed", input: "failing" });
      await scheduler.runDue();
      await scheduler.enqueue({ ...unique, id: "stopping", input: "stopping" });
      const first = scheduler.runDue();
      await begun.opened;
      await scheduler.cancel("stopping");
      const id = await {
        enqueue: async () => (await scheduler.enqueue(unique)).id,
        rerun: () => scheduler.rerun("stopping"),
        retry: () => scheduler.retry("failed").then(() => "failed"),
      }[call]();
      await scheduler.enqueue({ work: "a", unique: "other", input: "other" });
      await connect({ work: { a } }).runDue();
      await eventually(() => log).toEqual(["stopping", "other"]);
      expect(await scheduler.whyJob(id)).toMatchObject({ blockedBy: ["stopping"] });
      expect(await scheduler.enqueue(unique)).toMatchObject({ id, isNew: false });
      cleanedUp.open();
      await first;
      expect(await statusOf(id)).toBe("succeeded");
    });

    it("and the Job that waited keeps its key while it runs", async () => {
      const { scheduler, store } = setUp();
      const claim = () => claimJobs(store, { works: ["a"], worker: "w", limit: 1, leaseMs: 1e6 });
      await scheduler.enqueue({ ...unique, id: "stopping" });
      await claim();
      await scheduler.cancel("stopping");
      await scheduler.enqueue({ ...unique, id: "next" });
      expect(await claim()).toEqual([]);
      const stopping = await store.loadJobs([{ namespace: "default", id: "stopping" }]);
      await store.saveJobs(stopping.map((before) => ({ before })));
      expect(await claim()).toMatchObject([{ id: "next" }]);
      expect(await scheduler.enqueue(unique)).toMatchObject({ id: "next", isNew: false });
    });
  });

  describe(`${name}: a retry of a debounced Job`, () => {
    const request = (input: number, key = "k") => ({
      work: "a",
      input,
      debounce: { key, seconds: 0 },
    });
    /** The inputs 1, 2 and 3 have failed. */
    async function afterOutage() {
      const world = setUp();
      world.service.isDown = true;
      const ids: string[] = [];
      for (const input of [1, 2, 3]) {
        ids.push((await world.scheduler.enqueue(request(input))).id);
        await world.runAt(input);
      }
      world.service.isDown = false;
      return { ...world, ids: ids as [string, string, string] };
    }

    it("in retryMany reopens only the newest of each key", async () => {
      const { scheduler, service, runAt } = await afterOutage();
      await scheduler.enqueue({ ...request(9, "other"), activeDeadlineSeconds: 1 });
      await runAt(10);
      expect(await scheduler.retryMany({ dryRun: true })).toEqual({ count: 2 });
      expect(await scheduler.retryMany({})).toEqual({ count: 2 });
      await runAt(10);
      expect(service.inputs.toSorted()).toEqual([3, 9]);
    });

    it.each(["failed", "succeeded"])("is refused once a later one has %s", async (status) => {
      const { scheduler, ids, runAt } = await afterOutage();
      if (status === "succeeded") await scheduler.retry(ids[2]).then(() => runAt(5));
      await expect(scheduler.retry(ids[0])).rejects.toMatchObject({
        code: "conflict",
        message: expect.stringContaining(`the Job ${ids[2]} was enqueued later`),
      });
    });

    it.each([false, true])("takes a merged request's deadline; rescheduled: %s", async (moved) => {
      const { scheduler, runAt } = setUp();
      const job = { ...request(1), activeDeadlineSeconds: 30 };
      await scheduler.pauseWork("a");
      const { id } = await scheduler.enqueue(job);
      await runAt(100);
      await scheduler.retry(id);
      if (moved) await scheduler.reschedule(id, { delaySeconds: 20 });
      await runAt(110);
      expect(await scheduler.enqueue(job)).toMatchObject({ id, isNew: false });
      await runAt(139);
      expect(await scheduler.job(id)).toMatchObject({ status: "pending" });
      await runAt(140);
      expect(await scheduler.job(id)).toMatchObject({ status: "failed" });
    });

    it("is allowed if the later one was cancelled before it started", async () => {
      const { scheduler, ids } = await afterOutage();
      await scheduler.cancel((await scheduler.enqueue(request(4))).id);
      expect(await scheduler.retry(ids[2])).toBe(true);
    });
  });

  describe(`${name}: linear work`, () => {
    it("a Job's history stays short through 130 attempts, and all of them are listed", async () => {
      const attempts: number[] = [];
      const lengths: number[] = [];
      async function a({ attempt, step }: JobContext) {
        await step("once", () => attempts.push(0));
        attempts.push(attempt);
        const [record] = await store.loadJobs([{ namespace: "default", id: "x" }]);
        lengths.push(JSON.parse(record?.history ?? "{}").tasks?.length ?? 1);
        throw new Error("not ready");
      }
      const { scheduler, store, runAt } = setUp({ work: { a } });
      await scheduler.enqueue({ work: "a", id: "x", backoffLimit: 64 });
      await runAt(0);
      await scheduler.retry("x");
      await runAt(1);
      expect(attempts).toEqual(Array.from({ length: 131 }, (_, i) => i));
      expect(Math.max(...lengths)).toBe(50);
      expect(await scheduler.job("x")).toMatchObject({ status: "failed", attempts: 130 });
      const response = await scheduler.handler(new Request("http://localhost/api/jobs/x"));
      const page = (await response.json()) as { list: { id: string }[] };
      expect(page).toMatchObject({ attempts: 130, startedAt: new Date(START).toISOString() });
      expect(page.list.map(({ id }) => id)).toEqual(attempts.slice(1).map((n) => `x-${n}`));
      const database = databaseOf(store);
      if (database === undefined) return;
      const { exec, table } = database;
      const text = `select attempts from ${table("job_view")} where started_at < finished_at`;
      expect(await exec(text, [])).toEqual([{ attempts: 130 }]);
    });

    it("a fan-in reads each dependency at most once", async () => {
      const { scheduler, store, connect, setTime, statusOf } = setUp();
      const settle = vi.fn(store.wakes.settle);
      const worker = connect({
        store: intercept(store, { wakes: { settle } }),
        work: { a() {} },
      });
      const after = Array.from({ length: 12 }, (_, i) => `part-${i}`);
      const parts = after.map((id, i) => ({ work: "a", id, startAt: START + i * 1000 }));
      await scheduler.enqueueMany([...parts, { work: "a", id: "merge", after }]);
      for (const i of after.keys()) {
        expect(await statusOf("merge")).toBe("pending");
        setTime(i);
        await worker.runDue();
      }
      expect(await statusOf("merge")).toBe("succeeded");
      const read = settle.mock.settledResults
        .flatMap(({ value }): readonly Dependent[] => value.dependents)
        .flatMap(({ edges }) => edges);
      expect(read.length).toBeGreaterThan(0);
      expect(read.length).toBeLessThanOrEqual(after.length);
    });
  });
}
