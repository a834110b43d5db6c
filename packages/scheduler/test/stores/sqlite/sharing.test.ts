// To the store, another connection looks like another process. The system tests start real ones.

import { existsSync, statSync, utimesSync } from "node:fs";
import { performance } from "node:perf_hooks";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { realTimers } from "../../../src/model/real-timers.ts";
import { migrationSql } from "../../../src/sqlite.ts";
import { HAS_NOTICES } from "../../../src/stores/notifications.ts";
import { quietPeriods } from "../../../src/stores/sqlite/quiet-periods.ts";
import { claimJobs } from "../../support/claims.ts";
import { serviceOn } from "../../support/dashboard.ts";
import { sqliteStore } from "../../support/internal-stores.ts";
import { connectionTo, newFile, onLockWait, schedulerOn } from "../../support/sqlite.ts";
import { waitUntil } from "../../support/time.ts";

vi.setConfig({ testTimeout: 30_000 });

async function withOneJob() {
  const file = newFile();
  const store = sqliteStore(file);
  const made = schedulerOn(store);
  await made.enqueue("first");
  return { file, store, other: connectionTo(file), ...made };
}

function mock<T extends { mockRestore(): void }>(spy: T): T {
  onTestFinished(() => spy.mockRestore());
  return spy;
}

/** Each reading of the monotonic clock is this much later. */
function hurry(stepMs: number): () => number {
  const began = performance.now();
  let elapsedMs = 0;
  mock(vi.spyOn(performance, "now")).mockImplementation(() => {
    elapsedMs += stepMs;
    return began + elapsedMs;
  });
  return () => elapsedMs;
}

describe("while another connection writes", () => {
  it("the overview returns, also with an ordered group that is stalled", async () => {
    const file = newFile();
    const work = { mail: { ordered: true, handler() {} } };
    const { scheduler, enqueue, get } = await serviceOn((now) => sqliteStore(file, { now }), {
      work,
    });
    await enqueue(3, (i) => ({ work: "mail", group: "acme", delaySeconds: i === 0 ? 60 : 0 }));
    await scheduler.runDue();
    const other = connectionTo(file);
    other.exec("begin immediate");
    const { backlog } = await get("queue/overview", {}, scheduler);
    other.exec("rollback");
    expect(backlog.summary).toBe("3 queued: 2 behind earlier Jobs of group acme, 1 delayed");
  });

  it("reads return, and writes wait for its commit", async () => {
    const { other, scheduler, enqueue } = await withOneJob();
    other.exec("begin immediate; delete from mesh_jobs");
    const waiting = enqueue("second");
    expect((await scheduler.jobs()).items).toMatchObject([{ id: "first" }]);
    expect((await scheduler.jobs({ unique: "key" })).items).toEqual([]);
    other.exec("commit");
    await waiting;
    expect((await scheduler.jobs()).items).toMatchObject([{ id: "second" }]);
  });

  it("a write fails in the end, and the next one works", async () => {
    const { other, enqueue } = await withOneJob();
    other.exec("begin immediate");
    hurry(1_000);
    await expect(enqueue("second")).rejects.toMatchObject({ code: "inUse" });
    other.exec("commit");
    expect(await enqueue("second")).toMatchObject({ isNew: true });
  });

  it("a waiting write announces itself", async () => {
    const { file, other, enqueue } = await withOneJob();
    utimesSync(`${file}-lock`, 1, 1);
    other.exec("begin immediate");
    onLockWait(() => other.exec("commit"));
    await enqueue("second");
    expect(statSync(`${file}-lock`).mtimeMs).toBeGreaterThan(1_000);
  });

  it("a caller's deferred transaction is told to wait", async () => {
    const { file, other, enqueue } = await withOneJob();
    other.exec("begin immediate");
    const own = connectionTo(file);
    own.exec("begin");
    const error = { code: "inUse", message: expect.stringMatching(/help: .*busy_timeout/) };
    await expect(enqueue("second", own)).rejects.toMatchObject(error);
    expect(own.prepare("pragma busy_timeout").all()).toEqual([{ timeout: 0 }]);
  });
});

it("a store pauses between transactions only while another process waits", async () => {
  const { file, store } = await withOneJob();
  hurry(10);
  mock(vi.spyOn(Date, "now")).mockReturnValue(5_000);
  const pauses = mock(vi.spyOn(realTimers, "setTimeout"));
  await store.setPause(undefined);
  expect(pauses).toHaveBeenCalledTimes(0);
  utimesSync(`${file}-lock`, 5, 5);
  await store.setPause(undefined);
  expect(pauses).toHaveBeenCalledTimes(1);
});

describe("quiet periods", () => {
  it.each([
    [99, 1_000, false],
    [100, 999, false],
    [100, 1_000, true],
    [100, 1_149, true],
    [100, 1_150, false],
    [100, 2_000, false],
  ])("after a wait of %i ms in the first second, %i ms is in one: %s", (waitMs, at, expected) => {
    for (const originMs of [0, 7_345]) {
      const quiet = quietPeriods(originMs);
      const local = (ms: number) => 60_000 + ms - originMs;
      quiet.recordWait(local(500), local(500 + waitMs));
      expect(quiet.includes(local(at))).toBe(expected);
    }
  });

  it("a store that keeps waiting stops trying for part of each second", async () => {
    const { file, other, scheduler, enqueue } = await withOneJob();
    const began = performance.now();
    let elapsedMs = 0;
    mock(vi.spyOn(performance, "now")).mockImplementation(() => began + elapsedMs);
    const steps: boolean[] = [];
    mock(vi.spyOn(realTimers, "setTimeout")).mockImplementation((resume) => {
      // Each try announces itself with a timestamp.
      steps.push(statSync(`${file}-lock`).mtimeMs > 1_000);
      utimesSync(`${file}-lock`, 1, 1);
      elapsedMs += 50;
      if (steps.length === 80) other.exec("commit");
      return realTimers.setImmediate(resume) as never;
    });
    other.exec("begin immediate");
    await enqueue("second");
    expect(steps.slice(40, 80).filter((hasTried) => !hasTried)).toHaveLength(6);
    expect((await scheduler.jobs()).items).toHaveLength(2);
  });
});

it("a call takes the write lock of a deferred transaction before it reads", async () => {
  const { file, other, scheduler } = await withOneJob();
  const own = connectionTo(file);
  own.exec("begin");
  const cancelled = scheduler.cancel("first", { transaction: own });
  expect(() => other.exec("update mesh_jobs set priority = 1")).toThrow(/locked/);
  expect(await cancelled).toBe(true);
});

it("a log that has grown large is emptied before the next write", async () => {
  const { file, other, enqueue } = await withOneJob();
  other.exec("pragma synchronous = off; create table large as select zeroblob(17000000)");
  await enqueue("second");
  expect(statSync(`${file}-wal`).size).toBeLessThan(1_000_000);
});

it("commits of others are announced, and heartbeats do not ask for heartbeats", async () => {
  const { store, other } = await withOneJob();
  await claimJobs(store, { works: ["a"], worker: "w", limit: 1, leaseMs: 60_000 });
  const JOBS = `jobs,${HAS_NOTICES}`;
  const seen: string[] = [];
  onTestFinished(store.onNews((topic, works) => void seen.push([topic, works].join())));
  const topicsAfter = async (sql: string): Promise<string[]> => {
    other.exec(sql);
    await waitUntil(() => seen.includes("schedules,"));
    return seen.splice(0).filter((topic) => /^(jobs|changes)/.test(topic));
  };
  await topicsAfter("create table orders (id)");
  expect(await topicsAfter("update mesh_jobs set lease_expires_at = 9e12")).toEqual([JOBS]);
  for (const sql of [
    "update mesh_jobs set version = version + 1, history = '{}'",
    "insert into mesh_handlers (work) values ('b')",
    "update mesh_handlers set queue = 'media'",
    "update mesh_handlers set override = '{}'",
    "insert into mesh_workers values ('w', 'host', 1, '[]', 1, 1, 1, 2, null, null)",
  ]) {
    expect(await topicsAfter(sql)).toEqual([JOBS, "changes,"]);
  }
  const release = "update mesh_jobs set worker = null, lease_expires_at = null, due_at = 1";
  expect(await topicsAfter(release)).toContain(`jobs,a,${HAS_NOTICES}`);
});

describe("migrate: false", () => {
  it("refuses a missing file, and does not create it", async () => {
    const file = newFile();
    const opening = sqliteStore(file, { migrate: false }).open();
    await expect(opening).rejects.toMatchObject({ code: "missingTables" });
    expect([file, `${file}-lock`].filter(existsSync)).toEqual([]);
  });

  it.each([
    ["create table orders (id)", /has no Mesh tables/],
    [`${migrationSql()} delete from mesh_steps where step > 3`, /is from an older release/],
    [`${migrationSql()} insert into mesh_steps values (1000)`, /newer release/],
  ])("refuses other tables, also in a transaction (%#)", async (sql, message) => {
    const file = newFile();
    const own = connectionTo(file);
    own.exec(sql);
    const schema = () => own.prepare("select name from sqlite_master").all();
    const before = schema();
    const { enqueue } = schedulerOn(sqliteStore(file, { migrate: false }));
    await expect(enqueue("a")).rejects.toThrow(message);
    own.exec("begin");
    await expect(enqueue("a", own)).rejects.toThrow(message);
    expect(schema()).toEqual(before);
  });

  it("opens while another connection writes", async () => {
    const { file, other, scheduler } = await withOneJob();
    await scheduler.stop();
    other.exec("begin immediate");
    const reader = schedulerOn(sqliteStore(file, { migrate: false })).scheduler;
    expect(await reader.job("first")).toMatchObject({ status: "pending" });
  });
});

it("an exclusive store does not join a file that this process shares", async () => {
  const { file } = await withOneJob();
  const { enqueue } = schedulerOn(sqliteStore(file, { exclusive: true }));
  await expect(enqueue("second")).rejects.toThrow(/this process already uses/);
});
