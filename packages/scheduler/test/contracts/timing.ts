import { setImmediate } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import {
  createScheduler,
  type HandlerContext,
  RetryAfterError,
  type SchedulerEvent,
} from "../../src/index.ts";
import { leasedUntil } from "../../src/model/phase.ts";
import { reserveJobs } from "../support/claims.ts";
import { START } from "../support/exchange.ts";
import type { StoreAt } from "./flow.ts";

type Handler = (context: HandlerContext) => unknown;

/** The calls and fields that change when a Job runs next. */
export function timingContract(name: string, storeAt: StoreAt): void {
  describe(`RetryAfterError on ${name}`, () => retryAfter(storeAt));
  describe(`reschedule of a new Job on ${name}`, () => newJobs(storeAt));
  describe(`reschedule of a Job that has run on ${name}`, () => startedJobs(storeAt));
  describe(`the deadline of a rescheduled Job on ${name}`, () => deadlines(storeAt));
  describe(`a schedule with everyWeeks on ${name}`, () => cycle(storeAt));
}

const JOB = { work: "w", id: "j" } as const;
const RETRIED = {
  ...JOB,
  backoffLimit: 1,
  backoff: { kind: "Constant", delaySeconds: 60 },
} as const;
const limited = (seconds: number) => Promise.reject(new RetryAfterError("429", { seconds }));

function worldOf(storeAt: StoreAt, act: Handler = () => setImmediate()) {
  let now = START;
  const [calls, events]: [string[], SchedulerEvent[]] = [[], []];
  const handler: Handler = (context) => {
    calls.push(context.runId);
    return act(context);
  };
  const store = storeAt(() => now);
  const scheduler = createScheduler({
    store,
    work: { w: { handler } },
    onEvent: (event) => void events.push(event),
  });
  onTestFinished(() => scheduler.stop());
  /** The ids of the Jobs that run so many seconds after the start. */
  const runAt = async (seconds: number) => {
    now = START + Math.round(seconds * 1000);
    await scheduler.runDue({ concurrency: 1 });
    return calls.splice(0);
  };
  const expectStart = async (seconds: number, id = "j") =>
    expect([await runAt(seconds - 0.001), await runAt(seconds)]).toEqual([[], [id]]);
  const deadline = async (id = "j") => {
    const [job] = await store.loadJobs([{ namespace: "default", id }]);
    return (Number(job?.deadlineAt) - START) / 1000;
  };
  return { scheduler, store, events, runAt, expectStart, deadline };
}

function retryAfter(storeAt: StoreAt): void {
  it.each([2.007, 7200])("uses a retry after %d s, also from a step", async (seconds) => {
    const { scheduler, runAt, expectStart } = worldOf(storeAt, ({ step }) =>
      step("call", () => limited(seconds)),
    );
    await scheduler.enqueue(RETRIED);
    await runAt(0);
    await expectStart(seconds);
    expect(await scheduler.job("j")).toMatchObject({ status: "failed", attempts: 2 });
  });

  it.each([
    [-5, true, 2],
    [29, true, 2],
    [30, false, 1],
  ])("with %d s and a deadline of 30 s has willRetry %s", async (seconds, willRetry, count) => {
    const { scheduler, runAt, events } = worldOf(storeAt, () => limited(seconds));
    await scheduler.enqueue({ ...RETRIED, activeDeadlineSeconds: 30 });
    expect([...(await runAt(0)), ...(await runAt(Math.max(0, seconds)))]).toHaveLength(count);
    expect(events.find(({ type }) => type === "job.retried")).toMatchObject({ willRetry });
  });
}

function newJobs(storeAt: StoreAt): void {
  const kinds = [
    {},
    { delaySeconds: 60 },
    { group: "g", delaySeconds: 60 },
    { priority: 2 },
    { debounce: { key: "k", seconds: 60 } },
  ];
  it.each(kinds)("moves %j and its deadline later and earlier", async (fields) => {
    const { scheduler, runAt, expectStart, deadline } = worldOf(storeAt);
    const { id } = await scheduler.enqueue({ work: "w", activeDeadlineSeconds: 5, ...fields });
    expect(await scheduler.reschedule(id, { delaySeconds: 600 })).toBe(true);
    expect([await runAt(10), await deadline(id)]).toEqual([[], 605]);
    await scheduler.reschedule(id, { startAt: new Date(START + 20_000) });
    expect(await deadline(id)).toBe(25);
    await expectStart(20, id);
    expect(await scheduler.reschedule(id, { delaySeconds: 1 })).toBe(false);
  });

  it.each([undefined, "g"])("reorders the group %s, and keeps keys", async (group) => {
    const { scheduler, runAt } = worldOf(storeAt);
    const jobs = [0, 9, 0, 0].map((priority) => ({ work: "w" as const, group, priority }));
    const ids = (
      await scheduler.enqueueMany(jobs.map((job, i) => ({ ...job, unique: `${i}` })))
    ).map(({ id }) => id);
    for (const [i, id] of ids.entries())
      await scheduler.reschedule(id, { priority: [-1, 0, 0, 1][i] });
    expect(await scheduler.enqueue({ work: "w", unique: "3" })).toMatchObject({ id: ids[3] });
    expect((await runAt(0)).map((id) => ids.indexOf(id))).toEqual([3, 1, 2, 0]);
  });

  it.for([true, false])("waits for a reservation, whose worker starts it: %s", async (starts) => {
    const { scheduler, store, expectStart } = worldOf(storeAt);
    await scheduler.enqueue(JOB);
    const request = { works: ["w"], worker: "other", limit: 1, leaseMs: 60_000 };
    const reserved = await reserveJobs(store, request);
    expect(reserved).toHaveLength(1);
    const moved = scheduler.reschedule("j", { delaySeconds: 10 });
    const claim = starts && {
      status: "running",
      worker: "other",
      claimedAt: START,
      ...leasedUntil(START + 60_000),
    };
    await store.saveJobs(
      reserved.map(({ record: before }) => ({
        before,
        next: { ...before, version: before.version + 1, ...claim },
      })),
    );
    expect(await moved).toBe(!starts);
    if (!starts) await expectStart(10);
  });

  it("refuses invalid options, and looks in the given namespace", async () => {
    const { scheduler } = worldOf(storeAt);
    await scheduler.enqueue(JOB, { namespace: "n" });
    const both = { startAt: new Date(START), delaySeconds: 1 };
    for (const options of [
      undefined,
      {},
      both,
      { priority: 0.5 },
      { delaySeconds: NaN },
      { startAt: "soon" },
      { group: "g" },
    ]) {
      await expect(scheduler.reschedule("j", options as never)).rejects.toThrow(
        /reschedule|startAt/,
      );
    }
    await expect(scheduler.reschedule("j", { priority: 1 })).rejects.toMatchObject({
      code: "notFound",
    });
    expect(await scheduler.reschedule("j", { priority: 1, namespace: "n" })).toBe(true);
  });
}

function startedJobs(storeAt: StoreAt): void {
  it.each([10, 100])("ends a snooze and a backoff after %i s", async (delaySeconds) => {
    const { scheduler, runAt, expectStart, deadline } = worldOf(storeAt, ({ snooze, snoozes }) =>
      snoozes === 0 ? snooze({ seconds: 60 }) : limited(60),
    );
    await scheduler.enqueue({ ...RETRIED, activeDeadlineSeconds: 500 });
    await runAt(0);
    for (const round of [1, 2]) {
      await scheduler.reschedule("j", { delaySeconds });
      expect(await deadline()).toBe(500);
      await expectStart(round * delaySeconds);
    }
  });

  it("returns false while it runs", async () => {
    const { scheduler, runAt } = worldOf(storeAt, (): unknown =>
      scheduler.reschedule("j", { priority: 1 }),
    );
    await scheduler.enqueue(JOB);
    await runAt(0);
    expect(await scheduler.job("j")).toMatchObject({ result: false });
  });

  it("changes only the priority while it waits for a message", async () => {
    const { scheduler, runAt } = worldOf(storeAt, ({ receive }) =>
      receive("ok", { timeoutSeconds: 60 }),
    );
    await scheduler.enqueue(JOB);
    await runAt(0);
    await expect(scheduler.reschedule("j", { delaySeconds: 1 })).rejects.toThrow(
      'waits for the message "ok"',
    );
    await scheduler.reschedule("j", { priority: -1 });
    expect(await runAt(1)).toEqual([]);
    await scheduler.enqueue({ work: "w", id: "k" });
    await scheduler.send("j", "ok", 1);
    expect(await runAt(2)).toEqual(["k", "j"]);
  });
}

function deadlines(storeAt: StoreAt): void {
  it("moves while it is blocked, and afterwards", async () => {
    const { scheduler, runAt, expectStart, deadline } = worldOf(storeAt);
    await scheduler.enqueue({ work: "w", id: "first", delaySeconds: 50 });
    await scheduler.enqueue({ ...JOB, after: ["first"], activeDeadlineSeconds: 5 });
    await scheduler.reschedule("j", { delaySeconds: -1, priority: 1 });
    expect(await runAt(10)).toEqual([]);
    await scheduler.reschedule("j", { delaySeconds: 90 });
    expect([await runAt(50), await deadline()]).toEqual([["first"], 105]);
    await scheduler.reschedule("j", { delaySeconds: 20 });
    expect(await deadline()).toBe(75);
    await expectStart(70);
  });

  it("cannot be passed by a Job that has run", async () => {
    const { scheduler, runAt, expectStart } = worldOf(storeAt, () => limited(60));
    await scheduler.enqueue({ ...RETRIED, activeDeadlineSeconds: 100 });
    await runAt(0);
    await expect(scheduler.reschedule("j", { delaySeconds: 100 })).rejects.toMatchObject({
      code: "conflict",
      message: expect.stringContaining("deadline"),
    });
    await scheduler.reschedule("j", { delaySeconds: 99 });
    await expectStart(99);
  });

  it("keeps its length over retries of the failed Job", async () => {
    const { scheduler, runAt, expectStart, deadline } = worldOf(storeAt, () => limited(1));
    await scheduler.enqueue({ ...JOB, activeDeadlineSeconds: 5 });
    await runAt(0);
    await scheduler.retry("j");
    await scheduler.reschedule("j", { delaySeconds: 100 });
    expect(await deadline()).toBe(105);
    await expectStart(100);
    await scheduler.retry("j");
    expect(await deadline()).toBe(105);
  });
}

function cycle(storeAt: StoreAt): void {
  it("runs every other Tuesday at its local time, also if a deploy moves its start", async () => {
    const { scheduler, runAt } = worldOf(storeAt);
    const payroll = {
      name: "payroll",
      schedule: "30 15 * * 2",
      timezone: "Europe/Berlin",
      everyWeeks: 2,
      startAt: new Date(START),
      jobTemplate: { work: "w" },
    };
    expect(await scheduler.apply(payroll)).toMatchObject({ warnings: [] });
    const runs: string[] = [];
    for (let day = 1; day <= 35; day++) runs.push(...(await runAt(day * 86_400)));
    expect(runs).toEqual(["10131330", "10271430", "11101430"].map((at) => `payroll-2026${at}`));

    const moved = await scheduler.apply({ ...payroll, startAt: new Date(START + 35 * 86_400_000) });
    expect(moved.warnings).toMatchObject([{ code: "timing.start-kept" }]);
    expect([await runAt(36 * 86_400), await runAt(43 * 86_400)]).toEqual([
      [],
      ["payroll-202611241430"],
    ]);
  });

  it("refuses a new cycle that starts at a midnight of another local date", async () => {
    const { scheduler } = worldOf(storeAt);
    const timing = { schedule: "0 9 * * *", everyDays: 14, timezone: "America/New_York" };
    const apply = (name: string, startAt: Date | string) =>
      scheduler.apply({ ...timing, name, startAt, jobTemplate: { work: "w" } });
    await expect(apply("a", new Date("2027-03-05"))).rejects.toThrow("2027-03-05T00:00-05:00");
    expect((await apply("a", "2027-03-04T19:00-05:00")).warnings).toEqual([]);
    expect(await apply("a", new Date("2027-03-05"))).toMatchObject({
      outcome: "unchanged",
      warnings: [{ code: "timing.cycle-start" }],
    });
    await expect(apply("b", "2027-03-05")).rejects.toThrow("2027-03-05T00:00-05:00");
  });
}
