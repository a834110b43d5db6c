import { setTimeout as sleep } from "node:timers/promises";
import type { ActivitySeries, Overview } from "@mesh/views";
import { describe, expect, it } from "vitest";
import { defineWork } from "../../src/index.ts";
import { claimJobs } from "../support/claims.ts";
import { failWith, hang, type MakeStore, START, serviceOn } from "../support/dashboard.ts";
import { intercept } from "../support/intercept.ts";
import { waitUntil } from "../support/time.ts";

const HOUR = 3_600_000;
const BACKOFF = {
  backoffLimit: 1,
  backoff: { kind: "Constant" as const, delaySeconds: 300 },
  input: { error: "down" },
};
const acme = { namespace: "default", name: "acme" };

export function overviewContract(name: string, make: MakeStore): void {
  describe(`the overview on ${name}`, () => overview(make));
  describe(`the charts on ${name}`, () => charts(make));
}

function overview(make: MakeStore): void {
  it.each([{}, { group: "acme" }])(
    "counts Jobs as paused after pauseWork(%j), even without a worker, as the sample alert needs",
    async (scope) => {
      const { scheduler, enqueue, send } = await serviceOn(make, { work: { sync: hang } });
      await enqueue(2, () => ({ work: "sync", group: "acme" }));
      await scheduler.pauseWork("sync", scope);
      expect((await (await send("GET", "metrics")).text()).split("\n")).toContain(
        'mesh_queue_waiting{mesh_work="sync",mesh_reason="paused"} 2',
      );
    },
  );

  it("has true counts, limits, groups, and the backlog's causes in one line", async () => {
    const work = {
      mail: failWith,
      sync: { concurrency: { perGroup: 2, global: 9 }, handler: hang },
    };
    const { scheduler, enqueue, get, send, clock } = await serviceOn(make, { work });
    await enqueue(50, () => ({ work: "mail", ...BACKOFF }));
    await scheduler.runDue();
    await enqueue(1193, (i) => ({ work: "sync", group: i === 0 ? "small/one" : "acme" }));
    await scheduler.start();
    await waitUntil(async () => (await scheduler.counts()).sync?.running === 3);
    clock.now += 7_000;
    const { backlog, counts, handlers }: Overview = await get("queue/overview");
    expect(backlog.summary).toBe("1,240 queued: 1,190 at group acme's limit, 50 in backoff");
    expect(backlog).toMatchObject({
      isEstimate: false,
      causes: [{ work: "sync", group: acme }, { work: "mail" }],
    });
    expect(counts).toEqual({ pending: 1240, running: 3, succeeded: 0, failed: 0, cancelled: 0 });
    expect(handlers[0]).not.toHaveProperty("oldestDueAt");
    expect(handlers[1]).toMatchObject({
      oldestDueAt: new Date(START).toISOString(),
      workers: 1,
      limits: [
        { kind: "global", limit: 9, used: 3 },
        { kind: "perGroup", limit: 2, used: 2 },
      ],
      groups: [
        { group: acme, queued: 1190, running: 2 },
        { group: { name: "small/one" }, queued: 0 },
      ],
    });
    expect((await (await send("GET", "metrics")).text()).split("\n")).toEqual(
      expect.arrayContaining([
        'mesh_queue_jobs{mesh_work="sync",mesh_status="pending"} 1190',
        'mesh_queue_waiting{mesh_work="mail",mesh_reason="backoff"} 50',
        'mesh_queue_oldest_age_seconds{mesh_work="sync"} 7',
        'mesh_queue_limit_used{mesh_work="sync",mesh_kind="global"} 3',
        'mesh_queue_outcomes{mesh_work="mail",mesh_window="5m",mesh_outcome="retried"} 50',
      ]),
    );
  });

  it.each([
    [9, "18 queued: 18 at thumbnail's limit per process"],
    [2, "18 queued: 18 at thumbnail's limit per process"],
    [1, "19 queued: 19 with no free worker slot"],
  ])("with a perProcess of 2 and %i slots says %s", async (concurrency, summary) => {
    const work = { thumbnail: { concurrency: { perProcess: 2 }, handler: hang } };
    const { scheduler, enqueue, get } = await serviceOn(make, { work });
    await enqueue(20, () => ({ work: "thumbnail" }));
    await scheduler.start({ concurrency });
    const running = Math.min(2, concurrency);
    await waitUntil(async () => (await scheduler.counts()).thumbnail?.running === running);
    const { backlog }: Overview = await get("queue/overview");
    expect(backlog).toMatchObject({ summary, waiting: 0, causes: [{ reason: "workersBusy" }] });
  });

  it("counts every reason as whyJob gives it", async () => {
    const hasSnoozed = new Set<string>();
    const work = {
      flaky: defineWork({
        handler({ runId, snooze }) {
          if (hasSnoozed.has(runId)) throw new Error('not {"snoozedAt":1}');
          hasSnoozed.add(runId);
          return snooze({ seconds: runId === "long" ? 600 : 1 });
        },
      }),
      inOrder: { ordered: true, handler: failWith },
      single: { concurrency: { global: 1 }, handler: hang },
      local: { concurrency: { perProcess: 1 }, handler: hang },
      metered: { rateLimit: { starts: 2, perSeconds: 600, perGroup: true }, handler() {} },
      slow: hang,
    };
    const { scheduler, enqueue, get, clock } = await serviceOn(make, { work });
    await enqueue(2, (i) => ({ work: "flaky", id: i ? "long" : "short", ...BACKOFF }));
    await enqueue(4, () => ({ work: "inOrder", group: "a", ...BACKOFF }));
    await enqueue(7, () => ({ work: "metered", group: "a" }));
    const debounced = { work: "slow", debounce: { key: "k", seconds: 1 } };
    await scheduler.enqueue(debounced);
    await scheduler.runDue();
    clock.now += 2_000;
    await scheduler.pauseWork("slow", { group: "acme", reason: "unpaid" });
    await enqueue(6, () => ({ work: "slow", group: "acme" }));
    await enqueue(2, () => ({ work: "slow", startAt: START + HOUR }));
    await enqueue(3, () => ({ work: "slow", after: ["long"] }));
    for (const name of ["single", "local", "nobody"]) await enqueue(5, () => ({ work: name }));
    await scheduler.start();
    await waitUntil(async () => (await scheduler.whyJob("short"))?.reason === "backoff");
    await waitUntil(async () => (await scheduler.jobs({ status: "running" })).items.length === 3);
    await scheduler.enqueue(debounced);
    clock.now += 2_000;

    const expected: Record<string, number> = {};
    for (const { id } of (await scheduler.jobs({ status: "pending" })).items) {
      const reason = String((await scheduler.whyJob(id))?.reason);
      expected[reason] = (expected[reason] ?? 0) + 1;
    }
    const { backlog, handlers }: Overview = await get("queue/overview");
    expect(Object.keys(expected)).toHaveLength(11);
    expect(Object.fromEntries(backlog.causes.map(({ reason, count }) => [reason, count]))).toEqual(
      expected,
    );
    expect(backlog.summary).toMatch(
      /^35 queued: 6 paused in group acme, .* 15 for other reasons; 1 waiting$/,
    );
    expect(handlers.at(-1)?.pauses).toEqual([{ group: acme, reason: "unpaid" }]);
    expect(handlers.find(({ work }) => work === "metered")?.limits).toEqual([
      { kind: "ratePerGroup", limit: 2, used: 2, perSeconds: 600 },
    ]);
  });

  it("finds the stalled groups and used rates of many queues", async () => {
    const rateLimit = { starts: 1, perSeconds: 600 };
    const work = {
      a: { ordered: true, handler: failWith },
      b: { ordered: true, handler: failWith },
      c: { queue: "shared", handler: failWith },
      d: { queue: "shared", handler: failWith },
      e: { rateLimit, handler() {} },
      f: { rateLimit: { ...rateLimit, starts: 2 }, handler() {} },
    };
    const queues = { shared: { ordered: true } };
    const { scheduler, enqueue, get } = await serviceOn(make, { work, queues });
    for (const name of ["a", "c", "e", "f"]) {
      await enqueue(3, () => ({ work: name, group: "acme", ...BACKOFF }));
    }
    await scheduler.runDue();
    await enqueue(4, (i) => ({ work: i % 2 ? "b" : "d", group: "acme" }));
    const { handlers }: Overview = await get("queue/overview");
    const causes = handlers.map(({ backlog }) => backlog.causes.map(({ reason }) => reason));
    expect(causes).toEqual([
      ["ordered", "backoff"],
      ["noWorker"],
      ["ordered", "backoff"],
      ["ordered"],
      ["rateLimit"],
      ["rateLimit"],
    ]);
    expect(handlers.slice(4).map(({ limits }) => limits[0]?.used)).toEqual([1, 2]);
  });

  it("counts the running Jobs whose lease has expired as lost", async () => {
    const { store, enqueue, get, clock } = await serviceOn(make, { work: { sync: hang } });
    await enqueue(3, () => ({ work: "sync", group: "acme" }));
    await claimJobs(store, { works: ["sync"], worker: "dead", limit: 2, leaseMs: 1_000 });
    await claimJobs(store, { works: ["sync"], worker: "unlisted", limit: 1, leaseMs: HOUR });
    expect((await get("queue/overview")).handlers[0]).not.toHaveProperty("lost");
    clock.now += 1_000;
    expect((await get("queue/overview")).handlers).toMatchObject([
      { counts: { running: 3 }, lost: 2, groups: [{ group: acme, running: 1 }] },
    ]);
  });

  it("says that runs which take turns are behind a run of their schedule", async () => {
    const { scheduler, get, clock } = await serviceOn(make, { work: { sync: hang } });
    await scheduler.apply({
      name: "hourly",
      schedule: "0 * * * *",
      concurrencyPolicy: "Forbid",
      jobTemplate: { work: "sync" },
    });
    await scheduler.backfill("hourly", { from: clock.now - 3.5 * HOUR, to: clock.now - 1 });
    await scheduler.start();
    await waitUntil(async () => (await scheduler.counts()).sync?.running === 1);
    expect((await get("queue/overview")).backlog.summary).toBe(
      "2 queued: 2 behind an earlier run of their schedule",
    );
  });

  it("finds the group of a queue that a name most likely means", async () => {
    const work = { a: { queue: "shared", handler() {} }, b: { queue: "shared", handler() {} } };
    const options = { work: { ...work, other() {} }, queues: { shared: {} } };
    const { scheduler, enqueue, get } = await serviceOn(make, options);
    const long = "x".repeat(50);
    await scheduler.enqueue({ work: "a", group: "finished" });
    await scheduler.runDue();
    await enqueue(30, (i) => ({ work: "b", group: `tenant-${i}` }));
    await scheduler.enqueue({ work: "a", group: long });
    await scheduler.enqueue({ work: "a", group: "acme" }, { namespace: "shop" });
    await scheduler.enqueue({ work: "other", group: "elsewhere" });
    for (const [group, name, namespace = "default"] of [
      ["tenant-29", "tenant-29"],
      ["Tenant-2", "tenant-2"],
      ["tennant-17", "tenant-17"],
      ["finished", "finished"],
      ["Finished", "finished"],
      [long.toUpperCase(), long],
      ["acme", "acme", "shop"],
      ["elsewhere", undefined],
    ]) {
      const found = await get("queues/shared/nearest-group", { group });
      expect(found.group, group).toEqual(name && { namespace, name });
    }
  });

  it("links a waiting Job to what blocks it", async () => {
    const work = { single: { concurrency: { global: 1 }, handler: hang } };
    const { scheduler, get } = await serviceOn(make, { work });
    const other = { namespace: "shop" };
    await scheduler.enqueue({ work: "single", id: "a/1" }, other);
    await scheduler.start();
    await waitUntil(async () => (await scheduler.job("a/1", other))?.status === "running");
    await scheduler.enqueue({ work: "single", id: "b/2" });
    await scheduler.enqueue({ work: "single", id: "c", after: ["b/2"] });
    expect((await get("queue/jobs/b%2F2")).wait.blockedBy).toEqual([
      { ...other, id: "a/1", status: "running" },
    ]);
    expect((await get("queue/jobs/c")).after).toEqual([
      { namespace: "default", id: "b/2", status: "pending" },
    ]);
  });
}

function charts(make: MakeStore): void {
  const work = { ok() {}, bad: failWith };

  it("adds up the outcomes and waits of several processes, in every range", async () => {
    const { connect, enqueue, get, clock } = await serviceOn(make, { work });
    await enqueue(100, (i) => ({ work: "ok", startAt: START + i * 1000 }));
    await enqueue(3, () => ({ work: "bad", backoffLimit: 2, input: { error: "no" } }));
    clock.now += 100_000;
    await Promise.all([connect().runDue(), connect().runDue(), connect().runDue()]);
    for (const [range, length] of Object.entries({ hour: 60, day: 96, week: 168 })) {
      const { points }: ActivitySeries = await get("queue/activity", { range });
      expect(points).toHaveLength(length);
      expect(points.at(-1)).toMatchObject({ succeeded: 100, failed: 3, retried: 6 });
      expect(points.at(-2)).not.toHaveProperty("waitMs");
    }
    const { total } = await get("queue/activity", { work: "ok" });
    expect(total.failed).toBe(0);
    expect(total.waitMs.p50 / 50_000).toBeCloseTo(1, 1);
    expect(total.waitMs.p95 / 95_000).toBeCloseTo(1, 1);
  });

  it("counts each minute of the last hour once, at any minute", async () => {
    const { scheduler, get, clock } = await serviceOn(make, { work });
    for (let minute = 0; minute < 78; minute += 1) {
      clock.now = START + minute * 60_000;
      await scheduler.enqueue({ work: "ok" });
      await scheduler.runDue();
      if (minute < 58) continue;
      const { handlers }: Overview = await get("queue/overview");
      expect(handlers[0]?.lastHour.succeeded).toBe(Math.min(60, minute + 1));
    }
  });

  it("counts no backoff as waiting, and measures run time", async () => {
    const slow = () => sleep(60).then(() => Promise.reject(new Error("slow")));
    const { scheduler, get, clock } = await serviceOn(make, { work: { slow } });
    const { id } = await scheduler.enqueue({ work: "slow", ...BACKOFF });
    await scheduler.runDue();
    clock.now = Number((await scheduler.whyJob(id))?.until) + 2_000;
    await scheduler.runDue();
    const { total } = await get("queue/activity");
    expect(total.waitMs.p95 / 2_000).toBeCloseTo(1, 1);
    expect(total.runMs.p50).toBeGreaterThan(50);
  });

  it("keeps each resolution only for its range, and outlives the Jobs", async () => {
    const { scheduler, store, get, clock } = await serviceOn(make, { work, keepDays: { jobs: 0 } });
    for (const hours of [0, 100, 198, 200]) {
      clock.now = START + hours * HOUR;
      await scheduler.enqueue({ work: "ok" });
      await scheduler.runDue();
    }
    for (const [range, count] of Object.entries({ hour: 1, day: 2, week: 3 })) {
      const { stepMs: bucketMs, total } = await get("queue/activity", { range });
      expect(total.succeeded).toBe(count);
      expect(await store.monitor.rollups({ bucketMs, since: 0 }, "ok")).toHaveLength(count);
    }
  });

  it("warns if it cannot store its counts, and stores them later", async () => {
    const codes: unknown[] = [];
    let isDenied = true;
    const denying: typeof make = (now) => {
      const store = make(now);
      const addRollups: typeof store.monitor.addRollups = (...values) =>
        isDenied ? Promise.reject(new Error("denied")) : store.monitor.addRollups(...values);
      return intercept(store, { monitor: { addRollups } });
    };
    const { scheduler, get } = await serviceOn(denying, {
      work,
      onEvent: ({ code }) => codes.push(code),
    });
    await scheduler.enqueue({ work: "ok" });
    await scheduler.runDue();
    expect(codes).toContain("rollupsNotStored");
    isDenied = false;
    await scheduler.runDue();
    expect((await get("queue/activity")).total.succeeded).toBe(1);
  });
}

/** The overview of a backlog that is too large to read. */
export function overviewVolumeContract(name: string, make: MakeStore): void {
  describe(`the overview of many Jobs on ${name}`, () => {
    it("marks the causes of a large backlog as estimates, and keeps small handlers exact", async () => {
      const { scheduler, enqueue, get } = await serviceOn(make);
      await enqueue(30_000, (i) => ({
        work: "big",
        group: i >= 10_000 && i % 2 ? "acme" : `t${i}`,
      }));
      await enqueue(3, () => ({ work: "small", startAt: START + HOUR }));
      await scheduler.pauseWork("big", { group: "acme" });
      const { backlog, handlers }: Overview = await get("queue/overview");
      expect(backlog.summary).toMatch(
        /^30,003 queued: about [\d,]+ with no worker for big, about [\d,]+ paused in group acme, 3 delayed$/,
      );
      expect(Math.abs(Number(backlog.causes[1]?.count) - 10_000)).toBeLessThan(1_000);
      expect(handlers.map(({ backlog }) => backlog.isEstimate)).toEqual([true, false]);
      expect(handlers[0]?.groups[0]?.group).toEqual(acme);
    });

    // Reported in cases/faults/core/queues-counts-tomorrow-as-ready.mjs.
    it("counts no delayed Job as ready when many handlers share the bound", async () => {
      const { scheduler, enqueue, get, send } = await serviceOn(make);
      // Of each handler's 44 Jobs none is due, or the first three, or the last three.
      const DUE = [[], [], [0, 1, 2], [41, 42, 43]];
      const dueOf = (handler: number): readonly number[] => DUE[handler % DUE.length] ?? [];
      await enqueue(500 * 44, (i) => {
        const handler = Math.floor(i / 44);
        const delay = dueOf(handler).includes(i % 44) ? {} : { startAt: START + 24 * HOUR };
        return { work: `remind-${1000 + handler}`, priority: handler % 3, ...delay };
      });
      const queues = await scheduler.queues();
      expect(queues.map(({ counts }) => [counts.ready, counts.delayed])).toEqual(
        Array.from({ length: 500 }, (_, i) => [dueOf(i).length, 44 - dueOf(i).length]),
      );
      const { backlog }: Overview = await get("queue/overview");
      expect(backlog.causes).toMatchObject([
        { reason: "delayed", count: 21_250 },
        { reason: "noWorker", count: 750 },
      ]);
      expect((await (await send("GET", "metrics")).text()).split("\n")).toContain(
        'mesh_queue_waiting{mesh_work="remind-1000",mesh_reason="delayed"} 44',
      );
    });
  });
}
