import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import {
  createScheduler,
  type HandlerContext,
  type JobContext,
  type JobDefaults,
  type Scheduler,
} from "../../src/index.ts";
import type { WorkByName } from "../../src/model/handler-context.ts";
import { internalOf } from "../../src/stores/store.ts";
import { claimJobs } from "../support/claims.ts";
import type { StoreAt } from "./flow.ts";

const START = Date.UTC(2027, 2, 1);
const debounce = { key: "k", seconds: 0 };

/** A worker, and a process without the handler. The worker declares it at its first `pass`. */
function worldOf(storeAt: StoreAt, defaults: JobDefaults) {
  const clock = { now: START };
  const store = storeAt(() => clock.now);
  const handler = ({ input }: JobContext) => {
    if (input === "fail") throw new Error("failed");
  };
  const worker = createScheduler({ store, work: { a: { handler, defaults } }, onEvent() {} });
  const web = createScheduler({ store, onEvent() {} });
  const plain = createScheduler({ store, work: { a: handler }, onEvent() {} });
  onTestFinished(
    async () => void (await Promise.all([worker, web, plain].map((one) => one.stop()))),
  );
  const pass = (seconds = 0) => {
    clock.now += seconds * 1000;
    return worker.runDue();
  };
  return { clock, store, worker, web, plain, pass };
}

type World = ReturnType<typeof worldOf>;
type Job = JobDefaults & { readonly work: "a"; readonly input?: string };

const schedule = (jobTemplate: Job) => ({ name: "s", schedule: "1 0 1 * *", jobTemplate });

/** Each way to create a Job, which returns its id. */
const PATHS: Record<string, (world: World, job: Job) => Promise<string | undefined>> = {
  enqueue: async ({ worker }, job) => (await worker.enqueue(job)).id,
  enqueueMany: async ({ worker }, job) => (await worker.enqueueMany([job]))[0]?.id,
  async "a process without the handler"({ web, pass }, job) {
    await pass();
    return (await web.enqueue(job)).id;
  },
  "an enqueue before the first worker": async ({ web }, job) => (await web.enqueue(job)).id,
  async "a process with a plain function"({ plain, pass }, job) {
    await pass();
    return (await plain.enqueueMany([job]))[0]?.id;
  },
  "a plain function before the first worker": async ({ plain }, job) =>
    (await plain.enqueue(job)).id,
  async "a trigger beside a plain function"({ plain, pass }, job) {
    await pass();
    await plain.apply(schedule(job));
    return plain.trigger("s");
  },
  async "a debounce merge"({ worker }, job) {
    await worker.enqueue({ work: "a", debounce });
    return (await worker.enqueue({ ...job, debounce })).id;
  },
  async "a debounce merge before the first worker"({ web }, job) {
    const backoffLimit = job.backoffLimit === undefined ? 1 : undefined;
    await web.enqueue({ work: "a", debounce, backoffLimit });
    return (await web.enqueue({ ...job, debounce })).id;
  },
  async "a schedule"({ worker, clock }, job) {
    await worker.apply(schedule(job));
    clock.now += 60_000;
    return "s-202703010001";
  },
  async trigger({ worker }, job) {
    await worker.apply(schedule(job));
    return worker.trigger("s");
  },
  async backfill({ worker }, job) {
    await worker.apply(schedule(job));
    return (await worker.backfill("s", { from: "2027-02-01T00:00Z", to: START }))[0];
  },
  async rerun({ worker }, job) {
    return worker.rerun((await worker.enqueue(job)).id);
  },
  async "a rerun before the first worker"({ web, worker }, job) {
    return worker.rerun((await web.enqueue(job)).id);
  },
};

const onLost = (action: "Fail" | "Ignore" | "Count"): JobDefaults => ({
  failurePolicy: { rules: [{ action, onReasons: ["nodeLost"] }] },
});
const ignoring = (maxIgnored: number) => ({ failurePolicy: { rules: [], maxIgnored } });

/** What a Job sets wins over the defaults of its handler. */
export function defaultsContract(name: string, storeAt: StoreAt): void {
  describe.each(Object.entries(PATHS))(`a Job from %s, on ${name}`, (_, create) => {
    const defaults: JobDefaults = {
      backoffLimit: 2,
      priority: 5,
      ttlSecondsAfterFailed: 60,
      activeDeadlineSeconds: 10,
    };

    it("follows its own settings, also after a retry", async () => {
      const world = worldOf(storeAt, defaults);
      const id = (await create(world, {
        work: "a",
        input: "fail",
        backoffLimit: 0,
        priority: 0,
        ttlSecondsAfterFinished: 7200,
        attemptDeadlineSeconds: 600,
      })) as string;
      await world.pass(30);
      await world.pass(3600);
      expect(await world.worker.job(id)).toMatchObject({ attempts: 1, priority: 0 });
      await world.worker.retry(id);
      await world.pass(30);
      await world.pass(3600);
      expect(await world.worker.job(id)).toMatchObject({ attempts: 2 });
    });

    it("gets the defaults for the settings that are null", async () => {
      const world = worldOf(storeAt, defaults);
      const empty: object = { backoffLimit: null, backoff: null, ttlSecondsAfterFailed: null };
      const id = (await create(world, { work: "a", input: "fail", ...empty })) as string;
      await world.pass();
      expect(await world.worker.job(id)).toMatchObject({ attempts: 3 });
      await world.pass(3600);
      expect(await world.worker.job(id)).toBeUndefined();
    });

    it("gets the defaults for the fields that it omits or leaves undefined", async () => {
      const world = worldOf(storeAt, defaults);
      const id = (await create(world, { work: "a", input: "fail", priority: undefined })) as string;
      await world.pass();
      expect(await world.worker.job(id)).toMatchObject({ attempts: 3, priority: 5 });
      await world.pass(3600);
      expect(await world.worker.job(id)).toBeUndefined();
    });
  });

  describe(`a handler without defaults of its own, on ${name}`, () => {
    const fail = (): Promise<void> => Promise.reject(new Error("failed"));
    const retried = { a: { handler: fail, defaults: { backoffLimit: 2, priority: 5 } } };
    function setUp() {
      const clock = { now: START };
      const store = storeAt(() => clock.now);
      const open = (work: WorkByName): Scheduler => {
        const scheduler = createScheduler({ store, work, leaseSeconds: 300, onEvent() {} });
        onTestFinished(() => scheduler.stop());
        return scheduler;
      };
      return { clock, store, open };
    }
    const priorityOfNewJob = async (scheduler: Scheduler): Promise<number> => {
      const { id } = await scheduler.enqueue({ work: "a", delaySeconds: 600 });
      return (await scheduler.job(id))?.priority ?? 0;
    };

    it.each([
      ["a plain function", fail, 5],
      ["a definition", { handler: fail }, 5],
      ["a definition with empty defaults", { handler: fail, defaults: {} }, 0],
    ])("as %s gives a Job the expected priority", async (_, a, priority) => {
      const { open } = setUp();
      await open(retried).runDue();
      expect(await priorityOfNewJob(open({ a }))).toBe(priority);
    });

    it("gives the defaults of another worker to children and to runs", async () => {
      const { clock, open } = setUp();
      await open(retried).start();
      const parent = ({ children }: HandlerContext) => children("all", [{ work: "a" }]);
      const plain = open({ a: fail, parent });
      await plain.apply(schedule({ work: "a" }));
      await plain.enqueue({ work: "parent" });
      clock.now += 60_000;
      await plain.runDue();
      await vi.waitFor(async () => {
        const { items } = await plain.jobs({ work: "a", status: "failed" });
        expect(items).toMatchObject([{ attempts: 3 }, { attempts: 3 }]);
      }, 10_000);
    });

    it("follows a deploy that adds defaults, and one that removes them", async () => {
      const { open } = setUp();
      const [plain, other] = [open({ a: fail }), open(retried)];
      await plain.start();
      await other.start();
      await expect.poll(() => priorityOfNewJob(plain), { timeout: 10_000 }).toBe(5);
      await other.stop();
      await expect.poll(() => priorityOfNewJob(plain), { timeout: 10_000 }).toBe(0);
    });

    it("drops the defaults of a stopped worker as soon as it starts", async () => {
      const { open } = setUp();
      await open(retried).runDue();
      const plain = open({ a: fail });
      await priorityOfNewJob(plain);
      await plain.start();
      expect(await priorityOfNewJob(plain)).toBe(0);
    });

    it("keeps the order of concurrent calls, and stop waits for them", async () => {
      const { store, open } = setUp();
      const plain = open({ a: fail, b: retried.a });
      await plain.counts();
      const { flow } = internalOf(store);
      const { handlers } = flow;
      vi.spyOn(flow, "handlers").mockImplementationOnce(() => sleep(100).then(() => handlers()));
      const ids: string[] = [];
      for (const job of [
        { work: "a", id: "first" },
        { work: "b", id: "second", after: ["first"] },
      ]) {
        plain.enqueue(job).then(({ id }) => ids.push(id), String);
      }
      await plain.stop();
      expect(ids).toEqual(["first", "second"]);
    });

    it("reads no defaults for an enqueue while it is started, and again once stopped", async () => {
      const { store, open } = setUp();
      const plain = open({ a: fail });
      await plain.start();
      const time = vi.spyOn(performance, "now");
      onTestFinished(() => time.mockRestore());
      const reads = vi.spyOn(internalOf(store).flow, "handlers");
      /** The reads of an enqueue that finds the cache outdated. */
      const countReads = async (): Promise<number> => {
        time.mockReturnValue(Number.MAX_SAFE_INTEGER);
        reads.mockClear();
        const enqueued = plain.enqueue({ work: "a", delaySeconds: 600 });
        for (let turn = 0; turn < 50; turn += 1) await Promise.resolve();
        const count = reads.mock.calls.length;
        time.mockReset();
        return enqueued.then(() => count);
      };
      expect(await countReads()).toBe(0);
      await plain.stop();
      await plain.counts();
      expect(await countReads()).toBe(1);
    });
  });

  it.each<[JobDefaults, JobDefaults, string]>([
    [{}, {}, "succeeded"],
    [{}, { countsLost: true }, "failed"],
    [{ countsLost: false }, { countsLost: true }, "succeeded"],
    [{ countsLost: true }, onLost("Ignore"), "failed"],
    [{ countsLost: true, backoffLimit: 1 }, onLost("Fail"), "succeeded"],
    [{ countsLost: false }, onLost("Fail"), "succeeded"],
    [{ countsLost: false }, onLost("Count"), "succeeded"],
    [{ countsLost: false }, ignoring(0), "succeeded"],
    [onLost("Ignore"), { countsLost: true }, "succeeded"],
    [onLost("Count"), { countsLost: false }, "failed"],
    [ignoring(3), { countsLost: true }, "succeeded"],
    [ignoring(0), {}, "failed"],
  ])(`after a crash on ${name}, %j with the defaults %j has %s`, async (own, defaults, status) => {
    const { worker, store, pass } = worldOf(storeAt, defaults);
    const { id } = await worker.enqueue({ work: "a", ...own });
    await claimJobs(store, { works: ["a"], worker: "dead", limit: 1, leaseMs: 1_000 });
    await pass(120);
    expect((await worker.job(id))?.status).toBe(status);
  });
}
