import { performance } from "node:perf_hooks";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createScheduler, type JobContext, type JobHandlers } from "../src/index.ts";
import { claimJobs } from "../test/support/claims.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";

const HOUR_MS = 3_600_000;

/** The search path puts a function before the server's clock, so that a test can advance it. */
async function setUp(work: JobHandlers = {}) {
  const { admin, schema, newPool } = postgresFixture();
  await admin.query(`create schema ${schema};
    create table ${schema}.slept as select 0 as hours;
    create function ${schema}.clock_timestamp() returns timestamptz language sql as $$
      select pg_catalog.clock_timestamp() + hours * interval '1 h' from ${schema}.slept $$`);
  const pool = newPool({ options: `-c search_path=${schema},pg_catalog` });
  const store = postgresStore(pool, { schema });
  const scheduler = createScheduler({ store, work, leaseSeconds: 86_400, onEvent() {} });
  onTestFinished(() => scheduler.stop());
  await scheduler.counts();
  const startedAt = Date.now();
  const advanceWallClock = (hours: number) => {
    const lead = performance.timeOrigin + hours * HOUR_MS;
    const spy = vi
      .spyOn(Date, "now")
      .mockImplementation(() => Math.floor(lead + performance.now()));
    onTestFinished(() => spy.mockRestore());
  };
  return {
    scheduler,
    store,
    pool,
    advanceWallClock,
    /** Time passes for the database and the wall clock, but not for the monotonic clock. */
    async suspend(hours: number) {
      await admin.query(`update ${schema}.slept set hours = ${hours}`);
      advanceWallClock(hours);
    },
    /** When the only Job is due, in hours from the start. */
    async dueHour() {
      const { rows } = await admin.query(`select due_at from ${schema}.jobs`);
      return Math.round((rows[0].due_at - startedAt) / HOUR_MS);
    },
  };
}

describe.runIf(serverUrl)("after a suspension of five hours", () => {
  it.each([false, true])(
    "a delay counts from now (in a transaction: %s)",
    async (isInTransaction) => {
      const { scheduler, pool, suspend, dueHour } = await setUp({ mail() {} });
      const client = await pool.connect();
      onTestFinished(() => client.release());
      await client.query("begin");
      await suspend(5);
      const transaction = isInTransaction ? client : undefined;
      await scheduler.enqueue({ work: "mail", delaySeconds: 3_600 }, { transaction });
      await client.query("commit");
      expect(await dueHour()).toBe(6);
    },
  );

  it("a Job with a short deadline runs", async () => {
    const { scheduler, suspend } = await setUp({ mail() {} });
    await suspend(5);
    const { id } = await scheduler.enqueue({ work: "mail", activeDeadlineSeconds: 600 });
    await scheduler.runDue();
    expect(await scheduler.job(id)).toMatchObject({ status: "succeeded" });
  });

  it("runDue runs a schedule, a delayed Job and the Job of a dead worker", async () => {
    const { scheduler, store, suspend } = await setUp({ mail() {} });
    await scheduler.enqueue({ work: "mail" });
    await claimJobs(store, { worker: "dead", works: ["mail"], limit: 1, leaseMs: HOUR_MS });
    await scheduler.enqueue({ work: "mail", delaySeconds: 3_600 });
    const schedule = `0 ${(new Date().getUTCHours() + 3) % 24} * * *`;
    await scheduler.apply({ name: "daily", schedule, jobTemplate: { work: "mail" } });
    await suspend(5);
    expect(await scheduler.runDue()).toMatchObject({ count: 3 });
  });

  const WAITS: Record<string, (context: JobContext) => unknown> = {
    snooze: ({ snooze }) => snooze({ seconds: 3_600 }),
    "delayed step": ({ step }) => step("send", () => 1, { delaySeconds: 3_600 }),
    backoff: () => Promise.reject(new Error("down")),
  };
  it.each(Object.entries(WAITS))("a running handler's %s counts from now", async (_, wait) => {
    const mail = (context: JobContext): unknown => suspend(5).then(() => wait(context));
    const { scheduler, suspend, dueHour } = await setUp({ mail });
    const backoff = { kind: "Constant", delaySeconds: 3_600 } as const;
    await scheduler.enqueue({ work: "mail", backoffLimit: 1, backoff });
    expect(await scheduler.runDue({ concurrency: 1 })).toMatchObject({ count: 1 });
    expect(await dueHour()).toBe(6);
  });
});

it.runIf(serverUrl)("a wall clock that is set forward changes no delay", async () => {
  const { scheduler, store, advanceWallClock, dueHour } = await setUp();
  advanceWallClock(5);
  await scheduler.enqueue({ work: "mail", delaySeconds: 3_600 });
  expect([await dueHour(), store.clock.isStale()]).toEqual([1, false]);
});
