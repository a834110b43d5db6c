import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type SchedulerEvent } from "../../src/index.ts";
import { passTime, unknownWork } from "../../src/jobs/maintenance.ts";
import { applySchedule, resumeAll, suspendAll } from "../../src/schedules/edit.ts";
import { decideDue, scheduleDecider } from "../../src/schedules/tick.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";
import { started } from "../support/started.ts";

async function timed(start: string) {
  const clock = { now: Date.parse(start) };
  const store = memoryStore(() => clock.now);
  await store.open();
  const events: SchedulerEvent[] = [];
  const runtime = runtimeOf({ store, onEvent: (event) => void events.push(event) });
  return { clock, store, events, runtime };
}

it("a Job without a handler in any process waits, and is reported once", async () => {
  const { clock, store, events, runtime } = await timed("2026-10-13T00:00Z");
  const web = createScheduler({ store, work: { report: () => undefined } });
  await web.enqueue({ work: "report", id: "a" });
  const check = unknownWork(runtime, new Map());
  await check();
  clock.now += 59_000;
  await check();
  expect(events).toEqual([]);
  for (let i = 0; i < 3; i += 1) {
    clock.now += 60_000;
    await check();
  }
  expect(events).toMatchObject([
    {
      type: "work.unknown",
      work: "report",
      message:
        "Jobs have been waiting for the work report since 2026-10-13T00:00:00.000Z: no worker claims them",
    },
  ]);
  // A process that has the handler reports nothing.
  await unknownWork(runtime, new Map([["report", () => undefined]]))();
  expect(events).toHaveLength(1);
  expect(await store.loadJobs([{ namespace: "default", id: "a" }])).toMatchObject([
    { status: "pending" },
  ]);
});

it("`why` names the handler that this process lacks", async () => {
  const test = createTestScheduler({ now: "2026-10-13T00:00Z", work: {} });
  const jobTemplate = { work: "report" };
  await test.apply({ name: "nightly", schedule: "0 2 * * *", jobTemplate });
  await test.runUntil("2026-10-13T03:00Z");
  expect(await test.why("nightly", { at: "2026-10-13T02:00Z" })).toMatch(
    /; it waits: this process has no handler for report$/,
  );
});

it("`why` in a script gives the reason of the worker that has the handler", async () => {
  const { clock, store } = await timed("2026-10-13T01:59:50Z");
  const script = createScheduler({ store });
  await script.apply({ name: "nightly", schedule: "0 2 * * *", jobTemplate: { work: "report" } });
  await script.pauseWork("report");
  clock.now += 10_000;
  await (await started({ report() {} }, { store })).eventOf("run.created");
  expect(await script.why("nightly", { at: "2026-10-13T02:00Z" })).toMatch(/; it waits .*paused/);
});

it.each([
  ["first attempt", false, /; it waits because report is paused$/],
  ["retry", true, /; it waits because report is paused, before attempt 2: .*down/],
])(
  "`why` names a pause before a %s in the process that has the handler",
  async (_, fails, text) => {
    const { clock, store } = await timed("2026-10-13T01:59:50Z");
    const report = () => Promise.reject(new Error("down"));
    const scheduler = createScheduler({ store, work: { report }, onEvent() {} });
    const backoff = { kind: "Constant", delaySeconds: 5 } as const;
    const jobTemplate = { work: "report", backoffLimit: 1, backoff } as const;
    await scheduler.apply({ name: "nightly", schedule: "0 2 * * *", jobTemplate });
    clock.now += 10_000;
    if (fails) await scheduler.runDue();
    await scheduler.pauseWork("report");
    clock.now += 10_000;
    await scheduler.runDue();
    expect(await scheduler.why("nightly", { at: "2026-10-13T02:00Z" })).toMatch(text);
  },
);

it("`why` does not blame the policy for a schedule that no process has evaluated", async () => {
  const { clock, store } = await timed("2026-10-13T00:00Z");
  const script = createScheduler({ store });
  const spec = { schedule: "0 2 * * *", jobTemplate: { work: "report" } };
  await script.apply({ ...spec, name: "nightly", concurrencyPolicy: "Queue" });
  clock.now = Date.parse("2026-10-16T00:00Z");
  expect(await script.why("nightly", { at: "2026-10-14T02:00Z" })).toBe(
    "2026-10-14T02:00Z: it is overdue, because no scheduler has evaluated it",
  );
});

it("an unreadable schedule blocks no other, is listed, and can be recreated", async () => {
  const { clock, store, events, runtime } = await timed("2026-10-13T00:00Z");
  const scheduler = createScheduler({ store, work: { report: () => undefined } });
  const spec = { schedule: "* * * * *", jobTemplate: { work: "report" } };
  for (const name of ["a", "bad", "c"]) await scheduler.apply({ ...spec, name });
  // As a newer release may write it.
  await store.editSchedule({ namespace: "default", name: "bad" }, (facts) => {
    if (facts === undefined) throw new Error("it is not there");
    const state = JSON.stringify({ ...JSON.parse(facts.record.state), v: 9 });
    return { answer: undefined, change: { record: { ...facts.record, state } } };
  });
  const ids = async () => (await store.listRuns({ limit: 10 })).map(({ row }) => row.jobId).sort();
  for (let i = 0; i < 2; i += 1) {
    clock.now += 60_000;
    await decideDue(runtime);
  }
  expect(await ids()).toEqual(
    ["a", "c"].flatMap((name) => [1, 2].map((m) => `${name}-20261013000${m}`)),
  );
  const problems = events.filter(({ type }) => type === "schedule.problem");
  expect(problems).toMatchObject([
    { schedule: "bad", message: expect.stringMatching(/version 1/) },
  ]);
  const listed = await scheduler.schedules();
  expect(listed.map(({ name, problem }) => [name, problem !== undefined])).toEqual([
    ["a", false],
    ["bad", true],
    ["c", false],
  ]);
  await scheduler.remove("bad");
  await scheduler.apply({ ...spec, name: "bad" });
  clock.now += 60_000;
  await decideDue(runtime);
  expect(await ids()).toContain("bad-202610130003");
});

it("an unreadable Job does not delay the deadlines of others", async () => {
  const { clock, store, events, runtime } = await timed("2026-10-13T00:00Z");
  const web = createScheduler({ store, work: { report: () => undefined } });
  const late = { work: "report", activeDeadlineSeconds: 10 } as const;
  for (const id of ["newer", "other"]) await web.enqueue({ ...late, id });
  for (const before of await store.loadJobs([{ namespace: "default", id: "newer" }])) {
    const next = { ...before, version: before.version + 1, history: "{}" };
    await store.saveJobs([{ before, next }]);
  }
  clock.now += 11_000;
  for (let i = 0; i < 3; i += 1) await passTime(runtime);
  expect(events.map(({ type, jobId }) => [type, jobId])).toEqual([
    ["job.problem", "newer"],
    ["job.failed", "other"],
  ]);
});

it("schedules that were resumed while the clock was ahead are not suspended again", async () => {
  let aheadMs = 365 * 86_400_000;
  const store = sqliteStore(":memory:", { now: () => Date.now() + aheadMs });
  await store.open();
  onTestFinished(() => store.close());
  const runtime = runtimeOf({ store, onEvent: () => undefined });
  await suspendAll(runtime, {});
  await resumeAll(runtime);
  aheadMs = 0;
  await decideDue(runtime);
  expect(await store.pause()).toBeUndefined();
  await suspendAll(runtime, {});
  aheadMs = -60_000;
  await decideDue(runtime);
  expect(await store.pause()).toBeDefined();
});

it("after a clock that was ahead, a schedule continues at once, and nothing runs twice", async () => {
  const { clock, events, runtime } = await timed("2026-10-13T12:00:30Z");
  const jobTemplate = { work: "report" };
  await applySchedule(runtime, { name: "tick", schedule: "* * * * *", jobTemplate }, "default");
  const pass = scheduleDecider(runtime);
  const at = async (time: string) => {
    clock.now = Date.parse(`2026-10-13T${time}Z`);
    for (let next = clock.now; next <= clock.now;) next = (await pass()) ?? Infinity;
  };
  for (const time of ["12:01:01", "12:02:01", "12:12:01", "12:13:01"]) await at(time);
  for (let minute = 3; minute < 20; minute += 1)
    await at(`12:${String(minute).padStart(2, "0")}:05`);
  const runs = events.flatMap(({ type, jobId }) => (type === "run.created" ? [jobId] : []));
  expect(new Set(runs).size).toBe(runs.length);
  expect(runs).toHaveLength(19);
  expect(runs.at(-1)).toBe("tick-202610131219");
});
