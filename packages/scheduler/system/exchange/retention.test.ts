import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { applyDeadlines, applyRetention, passTime } from "../../src/jobs/maintenance.ts";
import type { Runtime } from "../../src/runtime/context.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import {
  deleteExpiredContract,
  drain,
  retentionContract,
  retentionWorld,
} from "../../test/contracts/retention.ts";
import { WAIT } from "../../test/support/exchange.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { postgresFixture, serverUrl } from "../postgres-fixture.ts";

function newStore(now: () => number): InternalStore {
  const { newPool, schema } = postgresFixture();
  return postgresStore(newPool(), { schema, now });
}

retentionContract("PostgreSQL", newStore);
deleteExpiredContract("PostgreSQL", newStore);

/** Expired Jobs in tables whose statistics say that they are empty. */
async function backlog(count: number) {
  const { admin, newPool, schema } = postgresFixture();
  const world = await retentionWorld((now) => postgresStore(newPool(), { schema, now }));
  const { clock, store, succeeded } = world;
  await store.insertJobs([succeeded("job", 1, { ttlSecondsAfterFinished: 1 })]);
  for (const table of ["jobs", "job_data", "dependencies", "ledger"]) {
    await admin.query(`alter table ${schema}.${table} set (autovacuum_enabled = off)`);
    await admin.query(`vacuum analyze ${schema}.${table}`);
  }
  const columns =
    "namespace, version, work, status, spec, created_at, wake_at, claimed_at, ended_at";
  await admin.query(`insert into ${schema}.jobs (id, schedule_uid, run, ${columns})
    select 'job-' || n, 'schedule-' || n, '{"origin":"schedule","scheduledAt":${clock.now}}', ${columns}
    from ${schema}.jobs, generate_series(2, ${count}) n`);
  clock.now += 5_000;
  return {
    ...world,
    admin,
    schema,
    /** Gives each Job a step, a ledger row, a dependency and a dependant. */
    addRelatedRows: () =>
      admin.query(`
        insert into ${schema}.job_data select namespace, id, created_at, 'step', '', '1', 0
          from ${schema}.jobs;
        insert into ${schema}.dependencies
          select namespace, id, 'other-' || id, 'watched' from ${schema}.jobs
          union all select namespace, 'other-' || id, id, 'watched' from ${schema}.jobs;
        insert into ${schema}.ledger
          select schedule_uid, created_at, 'schedule', created_at, 1, true, 'create', 'due', created_at
          from ${schema}.jobs where schedule_uid is not null`),
    /** Runs `work` in each replica, and counts their round trips and the rows that they read. */
    async measure(replicas: number, work: (runtime: Runtime) => Promise<unknown>) {
      const name = `${schema}_replica`;
      const pool = () => new pg.Pool({ connectionString: serverUrl, application_name: name });
      const pools = Array.from({ length: replicas }, pool);
      const stores = pools.map((own) => postgresStore(own, { schema, now: store.now }));
      await Promise.all(stores.map((own) => own.open()));
      // The migration reads the table `steps`, and the server can report that late.
      const totals = async () => {
        const { rows } = await admin.query(`select
          sum(pg_stat_get_tuples_returned(oid))::int as read,
          sum(pg_stat_get_blocks_fetched(oid))::int as blocks
          from pg_class where relnamespace = '${schema}'::regnamespace and relname <> 'steps'`);
        return rows[0] as { read: number; blocks: number };
      };
      let statements = 0;
      for (const own of pools) own.on("acquire", () => void statements++);
      await Promise.all(stores.map((own) => work(runtimeOf({ store: own, onEvent() {} }))));
      const sent = statements;
      await Promise.all(stores.map((own) => own.close()));
      // The server counts what a connection did when that ends.
      await Promise.all(pools.map((own) => own.end()));
      const open = `select from pg_stat_activity where application_name = '${name}'`;
      await expect.poll(async () => (await admin.query(open)).rowCount, WAIT).toBe(0);
      return { statements: sent, ...(await totals()) };
    },
  };
}

const SIZES = [
  [3_000, 1],
  [30_000, 1],
  [3_000, 4],
  [30_000, 4],
];

it.each(SIZES)("%i expired Jobs cost %i replicas a statement a page", async (count, replicas) => {
  const { measure, ids } = await backlog(count);
  const { statements, read } = await measure(replicas, drain);
  expect(await ids()).toEqual([]);
  expect(statements).toBeLessThanOrEqual(3 * Math.ceil(count / 5_000) + 15 * replicas);
  // A row is read to lock it, to delete it, and once more as a dead index entry.
  expect(read / count).toBeLessThan(3.5);
});

it("under an old snapshot a page does not read the Jobs of earlier pages", async () => {
  const count = 3_000;
  const { measure, ids, admin, schema } = await backlog(count);
  await admin.query(`update ${schema}.jobs set wake_at = wake_at - seq`);
  const snapshot = await admin.connect();
  onTestFinished(() => snapshot.release(true));
  await snapshot.query("begin isolation level repeatable read; select from pg_class limit 1");
  const { read } = await measure(1, async ({ store }) => {
    while ((await store.deleteExpired({ keepMs: 0, limit: 100 }))?.hasMore);
  });
  expect(await ids()).toEqual([]);
  expect(read / count).toBeLessThan(8);
});

it.each([1_000, 10_000])("the related rows of %i Jobs are found by their keys", async (count) => {
  const { measure, addRelatedRows, admin, schema } = await backlog(count);
  await addRelatedRows();
  const { blocks } = await measure(1, drain);
  const { rows } = await admin.query(`select
    (select count(*)::int from ${schema}.job_data) as data,
    (select count(*)::int from ${schema}.dependencies where state <> 'succeeded') as edges,
    (select count(*)::int from ${schema}.ledger where final_status is null) as runs`);
  expect(rows).toEqual([{ data: 0, edges: 0, runs: 0 }]);
  expect(blocks / count).toBeLessThan(100);
});

it.each([3_000, 30_000])("a deadline is applied without reading %i expired Jobs", async (count) => {
  const { measure, store, waiting, clock } = await backlog(count);
  await store.insertJobs([waiting("late", { activeDeadlineSeconds: 1 })]);
  clock.now += 1_000;
  const { read } = await measure(1, applyDeadlines);
  expect(await store.listJobs({ only: "failed", limit: 2 })).toMatchObject([{ id: "late" }]);
  expect(read).toBeLessThan(200);
});

it("a replica backs off while another one deletes, and a locked Job is skipped", async () => {
  const { admin, schema, runtime, clock, ids } = await backlog(3);
  const other = await admin.connect();
  onTestFinished(() => other.release(true));
  await other.query(`begin; select from ${schema}.jobs where id = 'job' for update; savepoint s;
    select pg_advisory_xact_lock(hashtextextended('mesh-retention:${schema}.jobs', 0))`);
  expect(await applyRetention(runtime)).toBe(clock.now + 1_000);
  expect(await passTime(runtime)).toBe(clock.now + 1_000);
  expect(await ids()).toHaveLength(3);
  await other.query("rollback to s");
  expect(await passTime(runtime)).toBe(clock.now + 1_000);
  expect(await ids()).toEqual(["job"]);
});

it("a page of large Jobs is cut short", async () => {
  const { admin, schema, store } = await backlog(100);
  await admin.query(`update ${schema}.jobs set result = repeat('x', 1000000)`);
  expect(await store.deleteExpired({ keepMs: 0, limit: 1_000 })).toMatchObject({ hasMore: true });
  expect((await admin.query(`select from ${schema}.jobs`)).rowCount).toBeGreaterThan(50);
});
