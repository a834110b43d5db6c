import { expect, it } from "vitest";
import type { CronJob, SchedulerEvent } from "../../src/index.ts";
import { applySchedule } from "../../src/schedules/edit.ts";
import { decideDue } from "../../src/schedules/tick.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { claimJobs } from "../support/claims.ts";
import { memoryStore } from "../support/internal-stores.ts";

const work = { report: () => undefined };
const jobTemplate = { work: "report" };
const nightly: CronJob = { name: "nightly", schedule: "0 2 * * *", jobTemplate };
const at = (time: string) => ({ at: `2026-10-${time}Z` });

it("a run is explained after an edit, and after its evidence has expired", async () => {
  const test = createTestScheduler({ now: "2026-10-01T00:00Z", work });
  await test.apply(nightly);
  await test.runUntil("2026-10-05T12:00Z");
  await test.apply({ ...nightly, schedule: "0 3 * * *" });
  const sentence = "2026-10-03T02:00Z: created nightly-202610030200";
  expect(await test.why("nightly", at("03T02:00"))).toMatch(sentence);
  await test.runUntil("2026-11-20T12:00Z");
  expect(await test.why("nightly", at("03T02:00"))).toBe(`${sentence}; it succeeded`);
  await test.runUntil("2027-03-01T00:00Z");
  expect(await test.why("nightly", at("03T02:00"))).toBe(
    "2026-10-03T02:00Z: its outcome is no longer kept",
  );
});

it("occurrences skipped by a resume are explained, also for a minute between them", async () => {
  const test = createTestScheduler({ now: "2026-10-01T00:00Z", work });
  await test.apply(nightly);
  await test.suspend("nightly");
  await test.runUntil("2026-10-05T12:00Z");
  await test.resume("nightly");
  const why = "because it came due while the schedule was suspended";
  expect(await test.why("nightly", at("05T02:00"))).toBe(`2026-10-05T02:00Z: nothing, ${why}`);
  expect(await test.why("nightly", at("03T14:37"))).toBe(
    "2026-10-03T14:37Z: nothing; of the 5 from 2026-10-01T02:00Z to 2026-10-05T02:00Z " +
      `none ran, each ${why}`,
  );
});

it("a triggered run is explained for its minute", async () => {
  const test = createTestScheduler({ now: "2026-10-01T00:00:13.456Z", work });
  await test.apply(nightly);
  const id = await test.trigger("nightly");
  await test.runUntil("2026-10-01T00:05Z");
  expect(await test.why("nightly", at("01T00:00:13"))).toContain(`${id} was triggered: it succe`);
});

it("a run that suspendAll delayed is explained, also long after the resume", async () => {
  const test = createTestScheduler({ now: "2026-10-01T00:00Z", work });
  await test.apply(nightly);
  await test.runUntil("2026-10-01T01:59Z");
  await test.suspendAll({ until: "2026-10-01T09:00Z" });
  await test.runUntil("2026-10-01T02:30Z");
  await test.suspendAll({ because: "upgrade" });
  await test.runUntil("2026-10-01T03:30Z");
  expect(await test.why("nightly", at("01T02:00"))).toMatch(
    /it is due, and all schedules are suspended/,
  );
  await test.resumeAll();
  await test.runUntil("2026-10-02T12:00Z");
  expect(await test.why("nightly", at("01T02:00"))).toContain(
    "; due at 2026-10-01T02:00Z, created at 2026-10-01T03:30Z (1 h 30 min later, because " +
      "all schedules were paused until 2026-10-01T03:30Z), begun at 2026-10-01T03:30Z; it succe",
  );
  expect(await test.why("nightly", at("02T02:00"))).toMatch(/, on time; it succeeded after/);
});

it("a run for a skipped occurrence is explained as a backfill", async () => {
  const test = createTestScheduler({ now: "2026-10-01T00:00Z", work });
  await test.apply(nightly);
  await test.suspend("nightly");
  await test.runUntil("2026-10-01T12:00Z");
  await test.resume("nightly");
  const span = { from: "2026-10-01T00:00Z", to: "2026-10-01T12:00Z" };
  const [id] = await test.backfill("nightly", span);
  expect(await test.why("nightly", at("01T02:00"))).toContain(`${id} backfilled it: it `);
});

it("late runs are kept in the ledger for as long as others", async () => {
  const keepDays = { ledger: 1 };
  const test = createTestScheduler({ now: "2026-10-01T00:00Z", work, keepDays });
  await test.apply(nightly);
  await test.suspend("nightly");
  await test.runUntil("2026-10-05T12:00Z");
  await test.resume("nightly", { catchUp: true });
  await test.runUntil("2026-10-06T03:00Z");
  expect(await test.runs()).toHaveLength(6);
  await test.runUntil("2026-10-07T03:00Z");
  expect(await test.runs()).toHaveLength(2);
});

it("a suspended schedule that is triggered every day keeps no more than others", async () => {
  const keepDays = { ledger: 10 };
  const test = createTestScheduler({ now: "2026-10-01T00:00Z", work, keepDays });
  await test.apply({ ...nightly, suspended: true });
  for (let day = 0; day < 40; day += 1) {
    await test.trigger("nightly");
    await test.runUntil(test.now.getTime() + 86_400_000);
  }
  expect((await test.runs()).length).toBeLessThanOrEqual(11);
});

/** A schedule without workers, on a virtual clock. */
async function decided(spec: Partial<CronJob>) {
  const clock = { now: Date.parse("2026-10-01T00:00Z") };
  const store = memoryStore(() => clock.now);
  await store.open();
  const events: SchedulerEvent[] = [];
  const runtime = runtimeOf({ store, onEvent: (event) => void events.push(event) });
  const every: CronJob = { ...nightly, schedule: "* * * * *" };
  const apply = (more: Partial<CronJob>) =>
    applySchedule(runtime, { ...every, ...spec, ...more }, "default");
  await apply({});
  const pass = async (minutes: number) => {
    clock.now += minutes * 60_000;
    await decideDue(runtime);
  };
  return { store, events, apply, pass };
}

it("occurrences that are superseded while the schedule waits emit events", async () => {
  const { store, events, pass } = await decided({ concurrencyPolicy: "Supersede" });
  await pass(1);
  await claimJobs(store, { works: ["report"], worker: "one", limit: 1, leaseMs: 1e9 });
  for (let i = 0; i < 5; i += 1) await pass(1);
  const types = events.map(({ type }) => type);
  expect(types.filter((type) => type === "run.held")).toHaveLength(1);
  expect(types.filter((type) => type === "run.superseded").length).toBeGreaterThan(2);
});

it("a run that started under Allow is tracked by the next policy, behind any backlog", async () => {
  const { store, apply, pass } = await decided({});
  await pass(1);
  const request = { works: ["report"], worker: "one", leaseMs: 1e9 };
  const [long] = await claimJobs(store, { ...request, limit: 1 });
  await pass(150);
  await pass(0);
  await apply({ concurrencyPolicy: "Queue" });
  const [schedule] = await store.listSchedules({ limit: 1 });
  expect(JSON.parse(schedule?.runs ?? "")).toContain(long?.id);
});

it("an unreadable run counts as active", async () => {
  const { store, events, pass } = await decided({ concurrencyPolicy: "Skip" });
  await pass(1);
  const [before] = await claimJobs(store, {
    works: ["report"],
    worker: "one",
    limit: 1,
    leaseMs: 1e9,
  });
  if (before === undefined) throw new Error("nothing was created");
  const next = { ...before, version: before.version + 1, history: "{}" };
  await store.saveJobs([{ before, next }]);
  await pass(1);
  expect(events.map(({ type }) => type)).toEqual(["run.created", "run.skipped"]);
});
