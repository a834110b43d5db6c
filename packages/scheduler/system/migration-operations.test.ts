import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../src/index.ts";
import { grantsSql, migrate, migrationSql } from "../src/postgres.ts";
import { schedulerMigrations } from "../src/stores/postgres/migrator/scheduler-migrations.ts";
import { migrationStatement } from "../src/stores/postgres/migrator/script.ts";
import { quoteIfReserved } from "../src/stores/postgres/names.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { waitUntil } from "../test/support/time.ts";
import { freshDatabase } from "./fresh-database.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";

type Fixture = ReturnType<typeof postgresFixture>;

async function atStepTwo() {
  const fixture = postgresFixture();
  const { admin, schema } = fixture;
  const all = schedulerMigrations(schema);
  const migrations = all.migrations.slice(0, 2);
  await admin.query(
    migrationStatement({ ...all, migrations, newTables: undefined, routines: undefined }),
  );
  return fixture;
}

async function expectMigrated({ admin, schema }: Fixture) {
  await admin.query(`select began_at, attempts from ${schema}.pauses, ${schema}.job_view`);
  const { rows } = await admin.query(`select step from ${schema}.steps order by step`);
  expect(rows.map(({ step }) => step)).toEqual(Array.from({ length: 28 }, (_, i) => i + 1));
}

it("replicas wait for pg_dump with a warning, and the tables stay usable", async () => {
  const fixture = await atStepTwo();
  const { admin, schema, newPool, newScheduler, codes } = fixture;
  // The dump keeps its locks until its output is read.
  await admin.query(`insert into ${schema}.decisions values ('a', 1, repeat('x', 4000000))`);
  const dump = spawn("pg_dump", ["--schema", schema, serverUrl]);
  onTestFinished(() => void dump.kill());
  await once(dump.stdout, "readable");
  const starts = [1, 2, 3].map(() => newScheduler(newPool()).scheduler.start());
  await waitUntil(() => codes("store.warning").length === 3);
  await admin.query(`delete from ${schema}.pauses; delete from ${schema}.ledger`);
  dump.stdout.resume();
  expect(await once(dump, "close")).toEqual([0, null]);
  await Promise.all(starts);
  expect(codes("store.warning")).toEqual(starts.map(() => "migrationWaiting"));
  await expectMigrated(fixture);
});

it("a migration waits long enough for autovacuum to yield, and blocks no Jobs meanwhile", async () => {
  const fixture = await atStepTwo();
  const { admin, schema, newPool, lock } = fixture;
  const endVacuum = await lock("jobs", "share update exclusive");
  const migrated = migrate(newPool(), { schema, onWarning: () => undefined });
  const longWaits = `select mode from pg_locks join pg_stat_activity using (pid)
    where relation = '${schema}.jobs'::regclass and not granted
      and now() - query_start > current_setting('deadlock_timeout')::interval`;
  await expect
    .poll(async () => (await admin.query(longWaits)).rows, { timeout: 30_000 })
    .toEqual([{ mode: "ShareUpdateExclusiveLock" }]);
  await endVacuum();
  await migrated;
  await expectMigrated(fixture);
});

it("stopping a scheduler ends the retries of its migration", async () => {
  const { newPool, newScheduler, lock, codes } = await atStepTwo();
  const { scheduler } = newScheduler(newPool());
  await lock("pauses", "access share");
  const listed = scheduler.schedules().catch((error: unknown) => error);
  await waitUntil(() => codes("store.warning").length > 0);
  await scheduler.stop();
  expect(await listed).toMatchObject({ code: "locked" });
});

it("a migration outlasts statement_timeout and query_timeout", async () => {
  const fixture = await atStepTwo();
  const { admin, schema, newPool } = fixture;
  await admin.query(`create function ${schema}.slow() returns trigger language plpgsql
      as 'begin perform pg_sleep(2); return null; end';
    create trigger slow before update on ${schema}.ledger execute function ${schema}.slow()`);
  await migrate(newPool({ query_timeout: 1_500, statement_timeout: 1_000 }), { schema });
  await expectMigrated(fixture);
});

it("tables with no recorded steps are upgraded, and open", async () => {
  const fixture = await atStepTwo();
  const { admin, schema, newScheduler } = fixture;
  await admin.query(`truncate ${schema}.steps`);
  await migrate(admin, { schema });
  await expectMigrated(fixture);
  await admin.query(`truncate ${schema}.steps`);
  expect(await newScheduler(admin).scheduler.schedules()).toEqual([]);
});

it.each([postgresFixture, atStepTwo])("psql runs the SQL, also twice (%#)", async (setUp) => {
  const fixture = await setUp();
  const input = migrationSql({ schema: fixture.schema }).repeat(2);
  execFileSync("psql", ["-X", "-v", "ON_ERROR_STOP=1", serverUrl], { input, stdio: "pipe" });
  await expectMigrated(fixture);
});

it("serializable transactions of callers migrate at once and keep their settings", async () => {
  const fixture = postgresFixture();
  const { admin, schema } = fixture;
  const clients = await Promise.all([1, 2, 3].map(() => admin.connect()));
  for (const client of clients) {
    onTestFinished(() => client.release(true));
    await client.query("begin isolation level serializable; set local lock_timeout = '9s'; select");
  }
  const opened = clients.map(async (client) => {
    await postgresStore(admin, { schema }).openWithin(client);
    expect((await client.query("show lock_timeout")).rows).toEqual([{ lock_timeout: "9s" }]);
    await client.query("commit");
  });
  await Promise.all(opened);
  await expectMigrated(fixture);
});

it("a restricted role gets errors for missing grants and due migrations, then works", async () => {
  const { admin, schema, newPool, newScheduler, codes } = await atStepTwo();
  const role = `App-${schema}`;
  await admin.query(`create role "${role}" login`);
  onTestFinished(
    async () => void (await admin.query(`drop owned by "${role}"; drop role "${role}"`)),
  );
  const url = new URL(serverUrl);
  url.username = role;
  const { scheduler } = newScheduler(newPool({ connectionString: url.href }));
  await expect(scheduler.start()).rejects.toThrow(/permission denied.*\nhelp: .*grantsSql/);
  await admin.query(grantsSql({ schema, role }));
  await expect(scheduler.start()).rejects.toThrow(/needs a migration.*\nhelp: run migrate/);
  await migrate(admin, { schema });
  await admin.query(grantsSql({ schema, role }));
  await scheduler.start();
  await scheduler.apply({ name: "tick", schedule: "0 0 1 1 *", jobTemplate: { work: "mail" } });
  await scheduler.trigger("tick");
  await waitUntil(() => codes("job.succeeded").length > 0);
  expect(codes("store.unreachable")).toEqual([]);
  await admin.query(grantsSql({ schema, role }));
  const viewed = await newPool({ connectionString: url.href }).query(
    `select schedule from ${schema}.job_view`,
  );
  expect(viewed.rows).toEqual([{ schedule: "tick" }]);
});

it("a schema may be named by any key word", async () => {
  const connectionString = await freshDatabase();
  const pool = postgresFixture().newPool({ connectionString });
  const { rows } = await pool.query(
    "select word from pg_get_keywords() where catcode in ('R', 'T')",
  );
  expect(rows.filter(({ word }) => quoteIfReserved(word) === word)).toEqual([]);
  const store = postgresStore(pool, { schema: "user" });
  const scheduler = createScheduler({ store, work: { mail: () => undefined } });
  onTestFinished(() => scheduler.stop());
  await scheduler.start();
  const { id } = await scheduler.enqueue({ work: "mail" });
  await waitUntil(async () => (await scheduler.job(id))?.status === "succeeded");
});

it("invalid names and options are refused", () => {
  expect(() => migrationSql({ schema: "My Jobs" })).toThrow(/schema must be/);
  expect(() => migrationSql({ shema: "a" } as never)).toThrow(/shema/);
  expect(() => grantsSql({} as never)).toThrow(/role must be/);
  expect(grantsSql({ role: 'a"b' })).toContain('to "a""b";');
});
