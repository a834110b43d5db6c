import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import { jobCalls } from "../../src/api/jobs.ts";
import { scheduleCalls } from "../../src/api/schedules.ts";
import type { JobContext, SchedulerOptions } from "../../src/index.ts";
import { passTime } from "../../src/jobs/maintenance.ts";
import { endOf, sendEvents } from "../../src/jobs/transitions.ts";
import type { JobRecord } from "../../src/model/records.ts";
import { decideDue } from "../../src/schedules/tick.ts";
import { passOnce, virtualWorker } from "../../src/service/run-once.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { claimJobs } from "../support/claims.ts";

import { eventually } from "../support/time.ts";

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const START = Date.parse("2026-10-13T00:30Z");
const hourly = { name: "hourly", schedule: "0 * * * *", jobTemplate: { work: "w" } };

type MakeStore = (now: () => number) => InternalStore;

/** An empty store on a virtual clock; `deploy` returns a process with its own settings. */
async function worldOf(make: MakeStore) {
  const clock = { now: START };
  const store = make(() => clock.now);
  await store.open();
  onTestFinished(() => store.close());
  const keys: string[] = [];
  const w = ({ idempotencyKey, input }: JobContext) => {
    keys.push(idempotencyKey);
    if (input === "fail") throw new Error("no");
  };
  const deploy = (keepDays?: SchedulerOptions["keepDays"], work: object = { w }) => {
    const runtime = runtimeOf({ store, keepDays, work: work as never, onEvent() {} });
    const ready = async () => runtime;
    return {
      ...scheduleCalls(ready),
      ...jobCalls(ready, () => undefined),
      async runAt(day: number) {
        clock.now = START + day * DAY;
        await passTime(runtime);
        const worker = virtualWorker(runtime, new Map(Object.entries(work)));
        while (((await passOnce(runtime, worker)) ?? Infinity) <= clock.now);
      },
      async claim(works = ["w"]) {
        await decideDue(runtime);
        await passTime(runtime);
        return claimJobs(store, { works, worker: "test", limit: 500, leaseMs: DAY });
      },
      finish: (records: readonly JobRecord[]) =>
        sendEvents(
          runtime,
          records.map((record) => endOf({ record }, { status: "stopped", exitCode: 0 }, clock.now)),
        ),
    };
  };
  return { clock, store, keys, deploy };
}

/** Retention, reused ids and backfills on every store, on a virtual clock. */
export function virtualClockContract(name: string, make: MakeStore): void {
  describe(`${name}: retention`, () => {
    it.each([
      ["a TTL longer than keepDays", 30, 7, 7, 30],
      ["a TTL shorter than keepDays", 2, 7, 7, 2],
      ["a TTL after keepDays was lowered", 30, 60, 1, 30],
      ["keepDays that was raised", undefined, 7, 30, 30],
      ["keepDays that was lowered", undefined, 30, 2, 2],
      ["keepDays that was set to the default", undefined, 30, 7, 7],
      ["the earlier keepDays, if it is no longer set,", undefined, 30, undefined, 30],
    ])("%s decides when a Job is deleted", async (_, ttlDays, before, after, days) => {
      const { deploy } = await worldOf(make);
      const first = deploy({ jobs: before });
      const ttlSecondsAfterFinished = ttlDays && ttlDays * 86_400;
      const ids = ["succeed", "fail"];
      for (const id of ids)
        await first.enqueue({ work: "w", id, input: id, ttlSecondsAfterFinished });
      await first.runAt(0);
      const next = deploy({ jobs: after });
      const statuses = () => Promise.all(ids.map(async (id) => (await next.job(id))?.status));
      await next.runAt(days - 0.1);
      expect(await statuses()).toEqual(["succeeded", "failed"]);
      await next.runAt(days + 0.1);
      expect(await statuses()).toEqual([undefined, undefined]);
    });

    it("a run that times out with a TTL of 0 is recorded as failed", async () => {
      const service = (await worldOf(make)).deploy();
      const jobTemplate = { work: "other", activeDeadlineSeconds: 1, ttlSecondsAfterFinished: 0 };
      await service.apply({ ...hourly, jobTemplate });
      const id = await service.trigger("hourly");
      await service.runAt(1 / 64);
      expect(await service.job(id)).toBeUndefined();
      expect(await service.runs()).toMatchObject([{ status: "failed" }]);
    });

    it("a lower keepDays reaches every finished Job, and no waiting one", async () => {
      const { deploy, store } = await worldOf(make);
      const first = deploy({ jobs: 30 });
      await Promise.all(Array.from({ length: 600 }, () => first.enqueue({ work: "w" })));
      await first.enqueue({ work: "other", id: "waiting" });
      for (const _ of [1, 2]) await first.finish(await first.claim());
      await deploy({ jobs: 1 }).runAt(2);
      expect(await store.listJobs({ limit: 10 })).toMatchObject([{ id: "waiting" }]);
    });

    it("a process does not shorten what another handler's worker keeps", async () => {
      const { deploy } = await worldOf(make);
      const worker = deploy({ jobs: 30 });
      await worker.enqueue({ work: "w", id: "a" });
      await worker.runAt(0);
      await deploy(undefined, {}).runAt(10);
      await deploy({ jobs: 1 }, { other() {} }).runAt(10);
      expect(await worker.job("a")).toMatchObject({ status: "succeeded" });
    });

    it.each([
      ["suspend", 90, 5],
      ["remove", 90, 5],
      ["remove", 2, 5],
    ] as const)("after %s the ledger follows a change from %i to %i days", async (call, a, b) => {
      const { deploy, store } = await worldOf(make);
      const first = deploy({ ledger: a });
      await first.apply(hourly);
      await first.runAt(1 / 32);
      const [{ uid = "" } = {}] = await first.schedules();
      await first[call]("hourly");
      const next = deploy({ ledger: b, evidence: b });
      const counts = async () => [
        (await next.runs()).length,
        (await store.listEvidence(uid, { from: 0, through: START + DAY })).length,
        (await store.listSchedules({ isRemoved: true, limit: 1 })).length,
      ];
      await next.runAt(b - 1);
      expect(await counts()).toEqual([1, 1, call === "remove" ? 1 : 0]);
      await next.runAt(b + 1);
      expect(await counts()).toEqual([0, 0, 0]);
    });
  });

  describe(`${name}: a reused id`, () => {
    const job = { work: "w", id: "sync", ttlSecondsAfterFinished: 0 };

    it("gets a new idempotency key, even in the same millisecond, and a retry keeps it", async () => {
      const { deploy, keys } = await worldOf(make);
      const service = deploy();
      for (const _ of [1, 2]) {
        await service.enqueue({ ...job, input: "fail", backoffLimit: 1 });
        await service.runAt(0);
      }
      expect(keys.map((key) => keys.indexOf(key))).toEqual([0, 0, 2, 2]);
      expect(keys[0]).toMatch(/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/);
    });

    it("is neither renewed nor completed by an attempt of the earlier Job", async () => {
      const { deploy, store } = await worldOf(make);
      const service = deploy();
      await service.enqueue(job);
      const earlier = await service.claim();
      await service.finish(earlier);
      await service.runAt(1);
      await service.enqueue(job);
      await service.claim();
      expect(await store.keepJobs(earlier, 1_000)).toEqual([]);
      await service.finish(earlier);
      expect(await service.job("sync")).toMatchObject({ status: "running" });
    });
  });

  describe(`${name}: a backfill`, () => {
    async function backfilled(spec: object, hours = 3) {
      const world = await worldOf(make);
      const service = world.deploy();
      await service.apply({ ...hourly, concurrencyPolicy: "Queue", ...spec });
      const ids = await service.backfill("hourly", { from: START - hours * HOUR, to: START });
      expect(ids).toHaveLength(hours);
      /** Finishes everything, and returns which Jobs could run together. */
      const batches = async (stepMs = 1) => {
        const found: string[][] = [];
        for (
          let claimed = await service.claim();
          claimed.length > 0;
          claimed = await service.claim()
        ) {
          found.push([...claimed, ...(await service.claim())].map(({ id }) => id).sort());
          world.clock.now += stepMs;
          await service.finish(claimed);
        }
        return found;
      };
      return { ...world, service, ids, batches, oneByOne: ids.map((id) => [id]) };
    }

    it.each(["Queue", "Skip", "Supersede", "Forbid", "Replace"])(
      "under %s runs one by one",
      async (policy) => {
        const { batches, oneByOne } = await backfilled({ concurrencyPolicy: policy });
        expect(await batches()).toEqual(oneByOne);
      },
    );

    it("under Allow runs all at once", async () => {
      const { batches, ids } = await backfilled({ concurrencyPolicy: "Allow" });
      expect(await batches()).toEqual([ids]);
    });

    it("continues after suspend", async () => {
      const { service, batches, oneByOne } = await backfilled({});
      await service.suspend("hourly");
      expect(await batches()).toEqual(oneByOne);
    });

    it("continues while all schedules are suspended", async () => {
      const { service, batches, oneByOne } = await backfilled({});
      await service.suspendAll();
      expect(await batches()).toEqual(oneByOne);
    });

    it("ends with remove, also while all schedules are suspended", async () => {
      const { service, batches } = await backfilled({});
      await service.suspendAll();
      await service.remove("hourly");
      expect(await batches()).toEqual([]);
    });

    it.each(["Skip", "Supersede"])(
      "under %s neither loses nor costs a run",
      async (concurrencyPolicy) => {
        const { service, clock, batches, ids } = await backfilled({ concurrencyPolicy });
        const first = await service.claim();
        clock.now += HOUR;
        expect(await service.claim()).toEqual([]);
        await service.finish(first);
        expect(await batches()).toEqual([["hourly-202610130100"], [ids[1]], [ids[2]]]);
        expect((await service.runs()).map(({ status }) => status)).toEqual(
          Array(4).fill("succeeded"),
        );
        expect(await service.schedules()).toMatchObject([{ spec: { concurrencyPolicy } }]);
      },
    );

    it("is released whole, however long, when the policy becomes Allow", async () => {
      const { service, ids } = await backfilled({}, 150);
      await service.apply(hourly);
      // No run ends meanwhile, so none has waited for another.
      const claimed: string[] = [];
      for (let jobs = await service.claim(); jobs.length > 0; jobs = await service.claim()) {
        claimed.push(...jobs.map(({ id }) => id));
      }
      expect(claimed).toEqual(ids);
    });

    it("lets a due occurrence go first, and its wait counts towards no deadline", async () => {
      const jobTemplate = { work: "w", activeDeadlineSeconds: 1_500 };
      const { batches, ids } = await backfilled({ jobTemplate });
      const order = [ids[0], ids[1], "hourly-202610130100", ids[2]];
      expect(await batches(HOUR / 3)).toEqual(order.map((id) => [id]));
    });

    it("explains why a run waits, skips a cancelled one, and lets a rerun go first", async () => {
      const { service, batches, ids } = await backfilled({});
      const why = await service.why("hourly", { at: "2026-10-13T00:00Z" });
      expect(why).toContain(`it waits for its turn after ${ids[0]}`);
      await service.cancel(ids[1] as string);
      const again = await service.rerun(ids[0] as string);
      expect(await batches()).toEqual([[ids[0]], [again], [ids[2]]]);
    });

    it("wakes the workers for each run that it releases", async () => {
      const { service, store } = await backfilled({});
      const received: string[] = [];
      onTestFinished(store.onNews((topic) => received.push(topic)));
      await service.finish(await service.claim());
      // Lets the notifications of the calls so far arrive.
      await sleep(200);
      received.length = 0;
      await service.claim();
      await eventually(() => received).toContain("jobs");
    });
  });
}

/** Claims and lease queries for a long list of handlers. */
export function manyHandlersContract(name: string, make: MakeStore): void {
  it(`${name}: 1000 handlers all get their Jobs`, async () => {
    const { deploy, store, clock } = await worldOf(make);
    const service = deploy();
    const works = Array.from({ length: 1000 }, (_, i) => `w${i}`);
    await Promise.all([...works, "foreign"].map((work) => service.enqueue({ work })));
    expect(await store.queuedWorks()).toHaveLength(1001);
    const claimed: JobRecord[] = [];
    for (let i = 0; i < 20; i += 1) claimed.push(...(await service.claim(works)));
    expect(claimed.map(({ work }) => work).sort()).toEqual([...works].sort());
    expect(await store.nextLeaseEnd(works)).toBe(START + DAY);
    clock.now += DAY;
    expect(await store.lapsedJobs(works, 2000)).toHaveLength(1000);
  });
}
