import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobContext, type JobDefaults } from "../../src/index.ts";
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
  onTestFinished(async () => void (await Promise.all([worker.stop(), web.stop()])));
  const pass = (seconds = 0) => {
    clock.now += seconds * 1000;
    return worker.runDue();
  };
  return { clock, store, worker, web, pass };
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

    it("gets the defaults for the fields that it omits or leaves undefined", async () => {
      const world = worldOf(storeAt, defaults);
      const id = (await create(world, { work: "a", input: "fail", priority: undefined })) as string;
      await world.pass();
      expect(await world.worker.job(id)).toMatchObject({ attempts: 3, priority: 5 });
      await world.pass(3600);
      expect(await world.worker.job(id)).toBeUndefined();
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
