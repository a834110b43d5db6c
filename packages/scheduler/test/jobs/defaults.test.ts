import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobDefaults, type SchedulerOptions } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { defaultsContract } from "../contracts/defaults.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

// Rows of "Defaults and caps" in docs/reference/limits.md: the default, then explicit settings.

const now = Date.UTC(2027, 2, 1);
const DAY = 86_400;
const after = (seconds: number): number => now + seconds * 1000;
const fail = (): Promise<void> => Promise.reject(new Error("failed"));

defaultsContract("SQLite", (now) => sqliteStore(":memory:", { now }));

it("the test scheduler applies the defaults of a handler that is registered later", async () => {
  const test = createTestScheduler({ now });
  const { id } = await test.enqueue({ work: "a" });
  test.register({ a: { handler: fail, defaults: { backoffLimit: 2 } } });
  await test.runDue();
  expect((await test.job(id))?.attempts).toBe(3);
});

describe.each([
  ["succeeded", "ttlSecondsAfterSucceeded", (): void => undefined],
  ["failed", "ttlSecondsAfterFailed", fail],
] as const)("a Job that has %s", (status, narrow, handler) => {
  const wide = "ttlSecondsAfterFinished";
  it.each<[number, JobDefaults, JobDefaults, SchedulerOptions["keepDays"]]>([
    [7 * DAY, {}, {}, {}],
    [0, {}, {}, { jobs: 0 }],
    [400 * DAY, {}, {}, { jobs: 400 }],
    [0, {}, {}, { jobs: 9, [status]: 0 }],
    [9 * DAY, {}, { [wide]: 9 * DAY }, { [status]: 1 }],
    [60, {}, { [wide]: DAY, [narrow]: 60 }, {}],
    [3 * DAY, { [wide]: 3 * DAY }, { [narrow]: 60 }, { [status]: 0 }],
    [0, { [wide]: 0 }, { [narrow]: 60 }, {}],
    [0, { [narrow]: 0 }, { [wide]: 60 }, {}],
  ])("is kept %d s with %j, defaults %j, keepDays %j", async (kept, own, defaults, keepDays) => {
    const test = createTestScheduler({ now, keepDays, work: { a: { handler, defaults } } });
    const job = { work: "a", id: "order-1", ...own } as const;
    await test.enqueue(job);
    if (kept > 0) await test.runUntil(after(kept - 1));
    expect((await test.enqueue(job)).isNew).toBe(false);
    await test.runUntil(after(kept));
    expect((await test.enqueue(job)).isNew).toBe(true);
  });
});

const doubling = (delaySeconds: number, more?: object): JobDefaults => ({
  backoffLimit: 2,
  backoff: { kind: "Exponential", delaySeconds, ...more },
});
const rules = [{ action: "Ignore", onExitCodes: { in: [1] } }] as const;

it.each<[JobDefaults, JobDefaults, readonly number[]]>([
  [{}, {}, [0]],
  [{ backoffLimit: 60 }, {}, Array(61).fill(0)],
  [{}, doubling(400), [0, 400, 1000]],
  [doubling(400, { maxSeconds: 900 }), {}, [0, 400, 1200]],
  [doubling(400, { maxSeconds: 0 }), {}, [0, 0, 0]],
  [doubling(3600), {}, [0, 3600, 10_800]],
  [doubling(10, { factor: 1 }), {}, [0, 10, 20]],
  [doubling(10), doubling(1, { maxSeconds: 5, jitter: 1 }), [0, 10, 30]],
  [{ backoff: { kind: "None" } }, doubling(400), [0, 0, 0]],
  [{ failurePolicy: { rules } }, {}, Array(11).fill(0)],
  [{ failurePolicy: { rules }, backoffLimit: 20 }, {}, Array(31).fill(0)],
  [{ failurePolicy: { rules, maxIgnored: 15 } }, {}, Array(16).fill(0)],
  [{ failurePolicy: { rules: [] } }, { failurePolicy: { rules } }, [0]],
  [doubling(10), { activeDeadlineSeconds: 20 }, [0, 10]],
  [{ ...doubling(10), activeDeadlineSeconds: 40 }, { activeDeadlineSeconds: 20 }, [0, 10, 30]],
])("a failing Job with %j and the defaults %j is retried on time", async (own, defaults, times) => {
  const starts: number[] = [];
  const handler = (): Promise<void> => {
    starts.push(test.now.getTime());
    return fail();
  };
  const test = createTestScheduler({ now, work: { a: { handler, defaults } } });
  await test.enqueue({ work: "a", ...own });
  await test.runUntil(after(DAY));
  expect(starts).toEqual(times.map(after));
});

it.each([
  [undefined, 59 * DAY],
  [40 * DAY, 40 * DAY],
])("a debounce with maxSeconds %s ends after %d s", async (maxSeconds, seconds) => {
  const test = createTestScheduler({ now, work: { a() {} } });
  const job = { work: "a", debounce: { key: "k", seconds: 30 * DAY, maxSeconds } } as const;
  const { id } = await test.enqueue(job);
  await test.runUntil(after(29 * DAY));
  await test.enqueue(job);
  expect((await test.whyJob(id))?.until).toEqual(new Date(after(seconds)));
});

it.each([
  [undefined, 60],
  [9 * DAY, 9 * DAY],
])("waitFor with timeoutSeconds %s gives up after %d s", async (timeoutSeconds, seconds) => {
  const test = createTestScheduler({ now });
  const { id } = await test.enqueue({ work: "a" });
  await expect(test.waitFor(id, { timeoutSeconds })).rejects.toMatchObject({ code: "timeout" });
  expect(test.now).toEqual(new Date(after(seconds)));
});

it.each([
  [undefined, 100],
  [110, 110],
])("lists with the limit %s have %d rows", async (limit, rows) => {
  const test = createTestScheduler({ now });
  for (let i = 0; i < 120; i += 1) {
    await test.apply({ name: `s${i}`, schedule: "* * * * *", jobTemplate: { work: "a" } });
  }
  await test.runUntil(after(60));
  expect((await test.jobs({ limit })).items).toHaveLength(rows);
  expect(await test.runs({ limit })).toHaveLength(rows);
  expect(await test.schedules({ limit })).toHaveLength(rows);
  await expect(test.jobs({ limit: 1001 })).rejects.toThrow("1000");
});

it.each([
  [{}, {}, 120, 90],
  [{ successfulJobsHistoryLimit: 110 }, { ledger: 200 }, 110, 120],
  [{ successfulJobsHistoryLimit: 0 }, { ledger: 5 }, 0, 5],
])("%j and keepDays %j leave %d Jobs and %d outcomes", async (limits, keepDays, jobs, outcomes) => {
  const test = createTestScheduler({ now, keepDays, work: { a() {} } });
  const jobTemplate = { work: "a", ttlSecondsAfterFinished: 200 * DAY };
  await test.apply({ name: "s", schedule: "0 12 * * *", jobTemplate, ...limits });
  await test.runUntil(after(120 * DAY));
  await test.runDue();
  expect((await test.jobs({ limit: 200 })).items).toHaveLength(jobs);
  expect(await test.runs({ limit: 200 })).toHaveLength(outcomes);
});

it.each([
  [{}, 60, false],
  [{ evidence: 70 }, 60, true],
  [{ evidence: 200 }, 150, true],
  [{ evidence: 200, ledger: 90 }, 150, false],
])(
  "with keepDays %j, why still has its evidence after %d days: %s",
  async (keepDays, days, has) => {
    const test = createTestScheduler({ now, keepDays, work: { a() {} } });
    await test.apply({ name: "s", schedule: "0 12 1 * *", jobTemplate: { work: "a" } });
    const whyAfter = async (elapsedDays: number) => {
      await test.runUntil(after(elapsedDays * DAY));
      await test.runDue();
      return test.why("s", { at: after(DAY / 2) });
    };
    expect((await whyAfter(10)) === (await whyAfter(days))).toBe(has);
  },
);

it.each([
  [undefined, undefined, 10, 0],
  [undefined, 20, 10, 1],
  [30, 20, 30, 0],
])(
  "concurrency %s with perProcess %s gives %d slots and %d warnings",
  async (concurrency, perProcess, slots, warnings) => {
    const types: string[] = [];
    const scheduler = createScheduler({
      store: memoryStore(Date.now),
      work: { a: { handler() {}, concurrency: { global: 50, perProcess } } },
      onEvent: ({ type }) => types.push(type),
    });
    onTestFinished(() => scheduler.stop());
    await scheduler.start({ concurrency });
    await scheduler.start();
    expect(await scheduler.workers()).toMatchObject([{ concurrency: slots }]);
    expect(types.filter((type) => type === "worker.warning")).toHaveLength(warnings);
  },
);
