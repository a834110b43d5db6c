import { readFileSync } from "node:fs";
import pg from "pg";
import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../../src/index.ts";
import { grantsSql, migrate, migrationSql } from "../../src/postgres.ts";
import { schedulerMigrations } from "../../src/stores/postgres/migrator/scheduler-migrations.ts";
import { migrationStatement, postgresTarget } from "../../src/stores/postgres/migrator/script.ts";
import type { PostgresPool } from "../../src/stores/postgres/pool.ts";
import { fixture } from "../../test/contracts/released-store.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { freshDatabase } from "../fresh-database.ts";
import { startPgBouncer } from "../pgbouncer.ts";

const WAIT = { timeout: 30_000, interval: 20 };
const COPIES = 12_000;
const QUIET = { onWarning: () => undefined };

const STATE = `select indexdef as fact from pg_indexes where schemaname = 'mesh'
  union all select concat_ws(' ', relname, relkind) from pg_class
    where relnamespace = 'mesh'::regnamespace
  union all select 'invalid ' || indexrelid::regclass from pg_index where not indisvalid
  union all select distinct concat_ws(' ', 'turn', work, group_key) from mesh.turns
  union all select concat_ws(' ', namespace, work, status, sum(count)) from mesh.job_counts
    group by namespace, work, status having sum(count) <> 0
  order by 1`;
const WRONG_COUNTS = `select work, status from (
    select work, status, count from mesh.job_counts
    union all select work, replace(status, 'running', 'pending'), -1 from mesh.jobs) counts
  group by 1, 2 having sum(count) <> 0`;
const WAITING_BUILDS = `select pid from pg_stat_progress_create_index
  where datname = current_database() and phase = 'waiting for old snapshots'`;

/** The dump of a release, with too many Jobs to index under a lock. */
async function largeStore(release: string) {
  const url = await freshDatabase();
  const newPool = (config: pg.PoolConfig = {}) => {
    const pool = new pg.Pool({ connectionString: url, ...config });
    onTestFinished(() => pool.end());
    return pool;
  };
  const admin = newPool();
  const rows = async (sql: string) => (await admin.query(sql)).rows;
  await rows(`${readFileSync(fixture("postgres.sql", release), "utf8")}; reset all;
    insert into mesh.jobs (namespace, id, version, work, status, spec, created_at, due_at)
    select 'default', 'copy-' || n, 1, 'copied', 'pending', rpad(spec, 1500), created_at, due_at
    from generate_series(1, ${COPIES}) n,
      (select * from mesh.jobs where status = 'pending' and due_at is not null limit 1) original`);
  return {
    url,
    admin,
    newPool,
    rows,
    /** Keeps the first index build waiting, as a report would. It holds no lock on a table. */
    async holdSnapshot() {
      const client = await admin.connect();
      onTestFinished(() => client.release(true));
      await client.query("begin isolation level repeatable read; select");
      return () => client.query("rollback");
    },
    async waitForBuild(): Promise<number> {
      await expect.poll(() => rows(WAITING_BUILDS), WAIT).toHaveLength(1);
      return (await rows(WAITING_BUILDS))[0].pid;
    },
  };
}

async function stateAfterOneStatement(release: string) {
  const { rows } = await largeStore(release);
  await rows(migrationSql());
  expect(await rows(WRONG_COUNTS)).toEqual([]);
  return rows(STATE);
}

describe.each(["e67ec33", "9348852"])("a large store of %s", (release) => {
  it("accepts writes while its indexes are built, and counts them", async () => {
    const { newPool, rows, holdSnapshot, waitForBuild } = await largeStore(release);
    const endSnapshot = await holdSnapshot();
    const migrated = migrate(newPool(), QUIET);
    await waitForBuild();
    await rows(`begin; set local lock_timeout = 1;
      update mesh.jobs set status = 'cancelled', due_at = null where id like 'copy-1__';
      delete from mesh.jobs where id like 'copy-2__'; commit`);
    await endSnapshot();
    await migrated;
    expect(await rows(WRONG_COUNTS)).toEqual([]);
  });

  it("ends as after migrationSql when four replicas start, and builds each index once", async () => {
    const { newPool, rows } = await largeStore(release);
    await rows(`create table public.builds (name text);
      create function public.note_build() returns event_trigger language plpgsql as $$ begin
        insert into public.builds select substring(current_query() from 'concurrently.*? on ');
      end $$;
      create event trigger note_build on ddl_command_end when tag in ('CREATE INDEX')
        execute function public.note_build()`);
    await Promise.all([1, 2, 3, 4].map(() => migrate(newPool({ max: 1 }), QUIET)));
    expect(await rows(STATE)).toEqual(await stateAfterOneStatement(release));
    const builds =
      "select distinct count(*)::int from public.builds where name is not null group by name";
    expect(await rows(builds)).toEqual([{ count: 1 }]);
  });
});

it("a store with few Jobs and many steps accepts steps while they are indexed", async () => {
  const { newPool, rows, holdSnapshot, waitForBuild } = await largeStore("0.6.0");
  const addSteps = (first: number, last: number): string => `insert into mesh.job_data
    select 'default', 'long', 0, 'step', n, rpad('', 1500), 0
    from generate_series(${first}, ${last}) n`;
  await rows(`delete from mesh.jobs; ${addSteps(1, COPIES)}`);
  await rows("vacuum full mesh.jobs");
  const endSnapshot = await holdSnapshot();
  const migrated = migrate(newPool(), QUIET);
  await waitForBuild();
  await rows(`begin; set local lock_timeout = 1; ${addSteps(0, 0)}; commit`);
  await endSnapshot();
  await migrated;
  const built = `select from pg_index
    where indrelid = 'mesh.job_data'::regclass and indisvalid and not indisprimary`;
  expect(await rows(built)).toHaveLength(2);
});

it.each([
  ["migrate", "pg_cancel_backend", (pool: pg.Pool) => migrate(pool, QUIET)],
  ["migrationSql", "pg_terminate_backend", (pool: pg.Pool) => pool.query(migrationSql())],
])("%s finishes an upgrade whose index build was ended by %s", async (_, end, finish) => {
  const { admin, newPool, rows, holdSnapshot, waitForBuild } = await largeStore("9348852");
  const endSnapshot = await holdSnapshot();
  const failure = migrate(newPool(), QUIET).catch((error: unknown) => error);
  await rows(`select ${end}(${await waitForBuild()})`);
  expect(await failure).toMatchObject({
    code: "unreachable",
    reason: expect.stringMatching(/^PostgreSQL interrupted the migration: .* due to /),
    help: expect.stringMatching(/^run it again/),
  });
  await endSnapshot();
  await expect(postgresStore(admin, { migrate: false }).open()).rejects.toMatchObject({
    code: "missingTables",
  });
  await finish(admin);
  expect(await rows(STATE)).toEqual(await stateAfterOneStatement("9348852"));
});

it("an enqueue in a transaction does not wait for the indexes, and stop() ends the builds", async () => {
  const { admin, newPool, rows, holdSnapshot, waitForBuild } = await largeStore("e67ec33");
  const endSnapshot = await holdSnapshot();
  const pool = newPool();
  const scheduler = createScheduler({ store: postgresStore(pool) });
  for (const id of ["first", "during-build"]) {
    const tx = await admin.connect();
    await tx.query("begin");
    await scheduler.enqueue({ id, work: "mail", unique: id }, { transaction: tx });
    await tx.query("commit").finally(() => tx.release());
    await waitForBuild();
  }
  await scheduler.stop();
  await expect.poll(() => pool.totalCount - pool.idleCount, WAIT).toBe(0);
  await endSnapshot();
  expect(await rows("select to_regclass('mesh.jobs_requeued') as last")).toEqual([{ last: null }]);

  await migrate(admin, QUIET);
  expect(await rows("select id from mesh.jobs where work = 'mail'")).toHaveLength(2);
  expect(await rows(WRONG_COUNTS)).toEqual([]);
});

it("start() names the transaction that delays a build, and stop() ends that start", async () => {
  const { newPool, rows, holdSnapshot, waitForBuild } = await largeStore("9348852");
  await holdSnapshot();
  const listOld = `select pid from pg_stat_activity
    where datname = current_database() and now() - xact_start > '2 s'`;
  await expect.poll(() => rows(listOld), WAIT).toHaveLength(1);
  const [{ pid }] = await rows(listOld);
  const messages: string[] = [];
  const scheduler = createScheduler({
    store: postgresStore(newPool()),
    // Longer than this test may take.
    graceSeconds: 3_600,
    onEvent: ({ message }) => void messages.push(message),
  });
  const started = scheduler.start().catch((error: Error) => error.message);
  await waitForBuild();
  await scheduler.stop();
  expect(await started).toMatch(/was stopped before its last index/);
  expect(messages).toEqual([expect.stringContaining(`transaction of process ${pid}`)]);
});

it("a restricted role is refused during the builds, and claims none", async () => {
  const { url, admin, newPool, rows, holdSnapshot, waitForBuild } = await largeStore("9348852");
  const restricted = new URL(url);
  restricted.username = `app_${restricted.pathname.slice(1)}`;
  const role = restricted.username;
  await rows(`create role ${role} login; ${grantsSql({ role })}
    alter default privileges grant all on tables to ${role}`);
  onTestFinished(async () => void (await rows(`drop owned by ${role}; drop role ${role}`)));
  const store = postgresStore(newPool({ connectionString: restricted.href }));
  const endSnapshot = await holdSnapshot();
  const migrated = migrate(admin, QUIET);
  await waitForBuild();
  await expect(store.open()).rejects.toThrow(/needs a migration that this role may not run/);
  await endSnapshot();
  await migrated;
  await store.open();
  await store.close();
});

it("the deferred work of a later release is left to that release", async () => {
  const { admin, rows } = await largeStore("9348852");
  await rows(migrationSql());
  const current = schedulerMigrations("mesh");
  const statements = ['create index jobs_later on "mesh".jobs (ended_at)'];
  const next = { isCompatible: true, marker: "jobs_later", statements } as const;
  const later = { ...current, migrations: [...current.migrations, next] };
  await rows(postgresTarget(later).upgradeFrom(current.migrations.length).join(";"));

  await migrate(admin, QUIET);
  await rows(migrationSql());
  const store = postgresStore(admin, { migrate: false });
  await store.open();
  await store.close();
  const listLeft = `select relname from pg_class
    where relname in ('jobs_later', 'unfinished_migration')`;
  expect(await rows(listLeft)).toEqual([{ relname: "unfinished_migration" }]);
  await rows(migrationStatement(later));
  expect(await rows(listLeft)).toEqual([{ relname: "jobs_later" }]);
});

describe.each([false, true])("the timeouts of a connection (pipeline: %s)", (pipeline) => {
  const SETTINGS = `select current_setting('statement_timeout') as statement,
    current_setting('lock_timeout') as lock`;
  const CONFIGURED = [{ statement: "1s", lock: "900ms" }];

  async function storeWithTimeouts(route: "directly" | "through PgBouncer", max: number) {
    const store = await largeStore("9348852");
    const endSnapshot = await store.holdSnapshot();
    const database = new URL(store.url).pathname.slice(1);
    await store.rows(`alter database ${database} set statement_timeout = 1000;
      alter database ${database} set lock_timeout = 900`);
    // With one server connection, a waiting client gets it as soon as the build lets go of it.
    const bouncer = route === "directly" ? undefined : await startPgBouncer(store.url, 1);
    onTestFinished(() => bouncer?.stop());
    const connectionString = bouncer?.url ?? store.url;
    const config = { connectionString, query_timeout: 1_000, max, pipeline };
    return { ...store, endSnapshot, connectionString, pool: store.newPool(config) };
  }

  it.each(["directly", "through PgBouncer"] as const)(
    "do not end a build that runs %s, and are restored",
    async (route) => {
      const { pool, rows, endSnapshot, waitForBuild } = await storeWithTimeouts(route, 1);
      await pool.query("set lock_timeout = 500");
      const migrated = migrate(pool, QUIET);
      const lateBuild = `select from pg_stat_activity
        where pid = ${await waitForBuild()} and state = 'active' and now() - query_start > '2 s'`;
      await expect.poll(() => rows(lateBuild), WAIT).toHaveLength(1);
      await endSnapshot();
      await migrated;
      expect((await pool.query(SETTINGS)).rows).toEqual([{ statement: "1s", lock: "500ms" }]);
      const client = await pool.connect();
      client.release();
      expect(client).toHaveProperty("pipeline", pipeline);
    },
  );

  it.each(["succeeds", "is cancelled", "is abandoned"])(
    "hold for the next client of PgBouncer after a build that %s",
    async (outcome) => {
      const store = await storeWithTimeouts("through PgBouncer", 2);
      const service = await store.newPool({ connectionString: store.connectionString }).connect();
      onTestFinished(() => service.release());
      const scheduler = createScheduler({ store: postgresStore(store.pool), onEvent: () => {} });
      const started = scheduler.start().then(
        () => true,
        () => false,
      );
      const pid = await store.waitForBuild();
      const settings = service.query(SETTINGS);
      if (outcome === "is cancelled") await store.rows(`select pg_cancel_backend(${pid})`);
      else if (outcome === "is abandoned") await scheduler.stop();
      else await store.endSnapshot();
      expect((await settings).rows).toEqual(CONFIGURED);
      expect(await started).toBe(outcome === "succeeds");
      await scheduler.stop();
    },
  );
});

it("a build leaves a session without timeouts unchanged", async () => {
  const pool = (await largeStore("9348852")).newPool({ max: 1 });
  await migrate(pool, QUIET);
  const { rows } = await pool.query(
    "select current_setting('mesh.saved_lock_timeout', true) saved",
  );
  expect(rows).toEqual([{ saved: null }]);
});

it("a process that freezes during its build does not delay the builds of others", async () => {
  const { admin, newPool, holdSnapshot, waitForBuild } = await largeStore("9348852");
  const endSnapshot = await holdSnapshot();
  const pool = newPool({ max: 1, statement_timeout: 60_000 });
  const client = await pool.connect();
  client.release();
  const frozen = migrate(pool, QUIET);
  await waitForBuild();
  client.connection.stream.pause();
  await endSnapshot();
  await migrate(admin, QUIET);
  client.connection.stream.resume();
  await frozen;
  await expect(postgresStore(admin, { migrate: false }).open()).resolves.toBeUndefined();
});

it("a build rejects if a pooler drops its Flush messages", async () => {
  const { newPool, holdSnapshot } = await largeStore("9348852");
  await holdSnapshot();
  const pool = newPool({ statement_timeout: 60_000 });
  pool.on("connect", (client) => Object.assign(client.connection, { flush: () => undefined }));
  await expect(migrate(pool, QUIET)).rejects.toThrow(/no response.*direct connection/s);
});

it("a wrapper that hides the connection keeps its timeouts, and the error says so", async () => {
  const { newPool, rows, holdSnapshot } = await largeStore("9348852");
  const endSnapshot = await holdSnapshot();
  const pool = newPool({ statement_timeout: 1_000 });
  const wrapped: PostgresPool = {
    query: pool.query.bind(pool),
    on: pool.on.bind(pool),
    connect: (callback) =>
      pool.connect((error, client) => {
        const methods = ["query", "release", "on", "off"] as const;
        const bound = methods.map((name) => [name, client?.[name].bind(client)]);
        callback(error, client && Object.fromEntries(bound));
      }),
  };
  await expect(migrate(wrapped, QUIET)).rejects.toThrow(/statement timeout.*plain pg\.Pool/s);
  await endSnapshot();
  await migrate(pool, QUIET);
  expect(await rows(STATE)).toEqual(await stateAfterOneStatement("9348852"));
});
