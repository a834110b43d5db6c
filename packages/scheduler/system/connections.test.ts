import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import type pg from "pg";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createScheduler } from "../src/index.ts";
import { migrate } from "../src/postgres.ts";
import type { Database } from "../src/stores/database.ts";
import { listenerOf } from "../src/stores/postgres/listener.ts";
import { connect, release } from "../src/stores/postgres/pool.ts";
import type { SqlStore } from "../src/stores/sql/store.ts";
import type { InternalStore } from "../src/stores/store.ts";
import { internalOf } from "../src/stores/store.ts";
import { jobsOf, recorded } from "../test/batches/batches.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { started } from "../test/support/started.ts";
import { waitUntil } from "../test/support/time.ts";
import { freshDatabase } from "./fresh-database.ts";
import { startPgBouncer } from "./pgbouncer.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";

const databaseOf = (pool: pg.Pool) => postgresStore(pool).database as Database;

async function poolerUrl() {
  const pooler = await startPgBouncer(serverUrl);
  onTestFinished(pooler.stop);
  return pooler.url;
}

/** Waits for a payload that polling cannot produce. */
async function expectDelivery(store: InternalStore, admin: pg.Pool, schema: string) {
  const received: string[] = [];
  onTestFinished(store.onNews((topic) => received.push(topic)));
  await waitUntil(async () => {
    await admin.query(`notify ${schema}_news, 'marker'`);
    return received.includes("marker");
  }, "a notification");
}

it.each(["directly", "through PgBouncer"])(
  "waits for a lock end on the server: %s",
  async (way) => {
    const connectionString = way === "directly" ? serverUrl : await poolerUrl();
    const { schema, newPool, newScheduler, lock, lockWaiters } = postgresFixture();
    const pool = newPool({ connectionString, max: 4, query_timeout: 2_000 });
    const { scheduler, store } = newScheduler(pool);
    await scheduler.schedules();
    onTestFinished(store.onNews(() => undefined));
    await waitUntil(() => listenerOf(pool).reservedFor(pool) !== undefined);
    const unlock = await lock("jobs");
    const calls = [
      store.keepJobs([], 1_000),
      store.database.transact((exec) => exec(`select from ${schema}.jobs`, [])),
      ...[1, 2, 3, 4].map(() => store.nextWakeAt()),
      ...[1, 2].map(() => scheduler.enqueue({ work: "mail" })),
    ];
    const reason = expect.stringMatching(/\(maintenance\) holds AccessExclusiveLock on jobs/);
    const errors = await Promise.all(calls.map((call) => call.catch((error) => error)));
    for (const error of errors) expect(error).toMatchObject({ code: "locked" });
    // The holder is looked up with a short timeout of its own.
    expect(errors.map((error) => error.reason)).toContainEqual(reason);
    expect(await lockWaiters()).toBe(0);
    expect(pool.totalCount).toBe(3);
    await unlock();
    expect(await store.nextWakeAt()).toBeUndefined();
  },
);

it("a call behind a lock lets others use the only client, and succeeds afterwards", async () => {
  const { newPool, newScheduler, lock, lockWaiters } = postgresFixture();
  const pool = newPool({ max: 1 });
  const { scheduler } = newScheduler(pool);
  await scheduler.schedules();
  const unlock = await lock("jobs");
  const enqueued = scheduler.enqueue({ work: "mail" });
  await waitUntil(async () => (await lockWaiters()) === 1);
  await pool.query("select 1");
  await unlock();
  expect(await enqueued).toMatchObject({ isNew: true });
});

it.each([false, true])("settings apply to our statements only (pipeline: %s)", async (pipeline) => {
  const options = "-c default_transaction_isolation=serializable -c lock_timeout=77";
  const config = { max: 1, query_timeout: 3_000, statement_timeout: 500, options, pipeline };
  const pool = postgresFixture().newPool(config);
  const { exec, transact } = databaseOf(pool);
  const settings = "select name, setting, pg_backend_pid() from pg_settings";
  const before = await pool.query(settings);
  const level = "select current_setting('transaction_isolation') as level";
  expect(await exec(level, [])).toEqual([{ level: "read committed" }]);
  expect(await transact((own) => own(level, []))).toEqual([{ level: "read committed" }]);
  await expect(exec("select pg_sleep(9)", [])).rejects.toThrow(/statement timeout/);
  expect((await pool.query(settings)).rows).toEqual(before.rows);
});

it("a slow statement is ended by the server before the client gives up", async () => {
  const { exec } = databaseOf(postgresFixture().newPool({ query_timeout: 3_000 }));
  await expect(exec("select pg_sleep(9)", [])).rejects.toMatchObject({ cause: { code: "57014" } });
});

it("a statement and its timeouts take one round trip", async () => {
  const pool = postgresFixture().newPool({ max: 1 });
  const client = await pool.connect();
  const query = vi.spyOn(client, "query");
  client.release();
  expect(await databaseOf(pool).exec("select $1::bigint as n", [7])).toEqual([{ n: 7 }]);
  expect(query).toHaveBeenCalledTimes(1);
  // With a timeout, pg would keep the rows until a full garbage collection.
  expect(query.mock.calls[0]?.[0]).not.toHaveProperty("query_timeout");
});

it("statements that are sent together commit together", async () => {
  const { newPool, admin, schema } = postgresFixture();
  const { execAll } = databaseOf(newPool({ max: 1 }));
  await admin.query(`create schema ${schema}; create table ${schema}.t (n int primary key)`);
  const insert = (n: number) => [`insert into ${schema}.t values ($1)`, [n]] as const;
  const read = [`select n from ${schema}.t`, []] as const;
  await expect(execAll([insert(1), ["select 1 / $1::int", [0]]])).rejects.toThrow(/zero/);
  expect(await execAll([read, insert(2), read])).toEqual([[], [], [{ n: 2 }]]);
});

it("copies of the module share the prepared statements of a client", async () => {
  const pool = postgresFixture().newPool({ max: 1 });
  vi.resetModules();
  const copy = await import("../src/postgres.ts");
  const text = "select $1::int as n";
  for (const { database } of [
    postgresStore(pool),
    copy.postgresStore(pool) as SqlStore,
    postgresStore(pool),
  ]) {
    expect(await database.exec(text, [7])).toEqual([{ n: 7 }]);
  }
  const prepared = await pool.query("select statement from pg_prepared_statements");
  expect(prepared.rows.filter(({ statement }) => statement === text)).toHaveLength(1);
});

it("an exhausted pool is named, and no request stays in its queue", async () => {
  const pool = postgresFixture().newPool({ max: 1, query_timeout: 200 });
  const client = await pool.connect();
  onTestFinished(() => client.release());
  await expect(postgresStore(pool).open()).rejects.toMatchObject({ code: "poolExhausted" });
  expect(pool.waitingCount).toBe(0);
  expect(pool.options.connectionTimeoutMillis).toBeUndefined();
});

it("a connection attempt without a response times out and frees its pool slot", async () => {
  const server = createServer((socket) => socket.resume()).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const connectionString = `postgres://mesh@127.0.0.1:${(server.address() as AddressInfo).port}/a`;
  const pool = postgresFixture().newPool({ connectionString, query_timeout: 200 });
  await expect(postgresStore(pool).open()).rejects.toMatchObject({ code: "unreachable" });
  await waitUntil(() => pool.totalCount === 0);
});

it.each([false, true])("a client without a response is closed (pipeline: %s)", async (pipeline) => {
  const config = { query_timeout: 500, pipeline };
  const pool = postgresFixture().newPool(config);
  const client = await pool.connect();
  const socket = client.connection.stream.pause();
  onTestFinished(() => void socket.destroy());
  client.release();
  await expect(databaseOf(pool).exec("select", [])).rejects.toThrow(/no response/);
  expect(socket.destroyed).toBe(true);
});

it("read-only connections are replaced, including the listen connection", async () => {
  const { schema, admin, newPool, newScheduler } = postgresFixture();
  const pool = newPool();
  const clients = new Set<pg.PoolClient>();
  pool.on("connect", (one) => clients.add(one)).on("remove", (one) => clients.delete(one));
  const { scheduler, store } = newScheduler(pool);
  await scheduler.schedules();
  await expectDelivery(store, admin, schema);
  await Promise.all(Array.from({ length: 9 }, () => pool.query("select 1")));
  const demoted = [...clients];
  for (const client of demoted) await client.query("set default_transaction_read_only = on");
  expect(await scheduler.enqueue({ work: "mail" })).toMatchObject({ isNew: true });
  await waitUntil(() => !demoted.some((client) => clients.has(client)));
  await expectDelivery(store, admin, schema);
});

it.each([
  ["read_only_sql_transaction", "notWritable"],
  ["disk_full", "full"],
  ["insufficient_privilege", "permissionDenied"],
  ["undefined_table", "missingTables"],
  ["data_corrupted", "damaged"],
  ["division_by_zero", "22012"],
])("the condition %s has the code %s", async (condition, code) => {
  const { exec } = databaseOf(postgresFixture().newPool({ max: 2 }));
  await expect(exec(`do $$ begin raise ${condition}; end $$`, [])).rejects.toMatchObject({ code });
});

it.each([
  ["57014", "query_timeout"],
  ["25P03", "idle_in_transaction_session_timeout"],
  ["25P04", "transaction_timeout"],
])("the help for the timeout %s names %s", async (sqlState, setting) => {
  const { exec } = databaseOf(postgresFixture().newPool());
  await expect(exec(`do $$ begin raise sqlstate '${sqlState}'; end $$`, [])).rejects.toMatchObject({
    code: "unreachable",
    help: expect.stringContaining(` ${setting}`),
  });
});

it("a wrapper whose connect() only returns a promise works, and gets its client back", async () => {
  const pool = postgresFixture().newPool({ query_timeout: 1_000 });
  const wrapper = Object.assign(Object.create(pool), { connect: () => pool.connect() });
  expect(await databaseOf(wrapper).exec("select 1 as n", [])).toEqual([{ n: 1 }]);
  expect(pool.idleCount).toBe(1);
});

it("a refused login is named", async () => {
  const url = new URL(serverUrl);
  url.username = "no_such_role";
  const { exec } = databaseOf(postgresFixture().newPool({ connectionString: url.href }));
  await expect(exec("select 1", [])).rejects.toMatchObject({ code: "authentication" });
});

it("copies of the module and different schemas share one listen connection", async () => {
  const { schema, admin, newPool, newScheduler, codes } = postgresFixture();
  const pool = newPool({ max: 3 });
  for (let i = 0; i < 5; i += 1) await newScheduler(pool).scheduler.start();
  vi.resetModules();
  const copy = await import("../src/postgres.ts");
  await expectDelivery(
    internalOf(copy.postgresStore(pool, { schema: `${schema}b` })),
    admin,
    `${schema}b`,
  );
  await waitUntil(() => pool.totalCount - pool.idleCount === 1);
  expect(codes("store.warning")).toEqual(["staleInstances"]);
});

it("behind PgBouncer a scheduler warns once, polls, and leaves no LISTEN", async () => {
  const connectionString = await poolerUrl();
  const { newPool, newScheduler, codes } = postgresFixture();
  const { scheduler, store } = newScheduler(newPool({ connectionString }));
  await scheduler.start();
  await waitUntil(() => codes("store.warning").length > 0);
  const received: string[] = [];
  onTestFinished(store.onNews((topic) => received.push(topic)));
  await waitUntil(() =>
    ["jobs", "changes", "schedules"].every((topic) => received.includes(topic)),
  );
  const pool = newPool({ connectionString });
  const web = newScheduler(pool).scheduler;
  for (let i = 0; i < 30; i += 1) await web.enqueue({ work: "mail" });
  await waitUntil(() => codes("job.succeeded").length === 30);
  const text = "select array(select pg_listening_channels()) as channels from pg_sleep(0.3)";
  const results = await Promise.all(Array.from({ length: 10 }, () => pool.query(text)));
  expect(results.flatMap(({ rows }) => rows[0].channels)).toEqual([]);
  expect(codes("store.warning")).toEqual(["noNotifications"]);
  expect(codes("store.unreachable")).toEqual([]);
});

it("behind PgBouncer a batch fills, and leaves out a Job that was cancelled", async () => {
  const connectionString = await poolerUrl();
  const { schema, newPool } = postgresFixture();
  const open = () => postgresStore(newPool({ connectionString }), { schema });
  const { a, calls } = recorded({
    size: 3,
    waitSeconds: 5,
    handler: (jobs) => jobs.map(({ id }) => id),
  });
  const { reaches } = await started({ a }, { store: open(), concurrency: 1 });
  const web = createScheduler({ store: open(), onEvent() {} });
  onTestFinished(() => web.stop());
  await web.enqueueMany(jobsOf(2));
  await reaches("j1", "running");
  await web.cancel("j0");
  await web.enqueueMany(jobsOf(3).slice(2));
  expect((await web.waitFor("j2")).result).toBe("j2");
  expect(calls).toEqual([[1, 2]]);
});

it("behind PgBouncer notifications arrive on a separate listen pool", async () => {
  const connectionString = await poolerUrl();
  const { schema, admin, newPool, newScheduler, codes } = postgresFixture();
  const { scheduler, store } = newScheduler(newPool({ connectionString }), newPool({ max: 1 }));
  await scheduler.start();
  await expectDelivery(store, admin, schema);
  expect(codes("store.warning")).toEqual([]);
});

it("a listen pool that leads to another database causes a warning", async () => {
  const connectionString = await freshDatabase();
  const { newPool, newScheduler, codes } = postgresFixture();
  await newScheduler(newPool(), newPool({ connectionString })).scheduler.start();
  await waitUntil(() => codes("store.warning").includes("noNotifications"));
});

it("fake timers neither block a call nor make it time out", async () => {
  const { exec } = databaseOf(postgresFixture().newPool({ max: 2 }));
  await exec("select 1", []);
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const text = "select 1 as n from pg_sleep(0.1)";
  const [first, second] = [exec(text, []), exec(text, [])];
  await vi.advanceTimersByTimeAsync(60_000);
  expect([await first, await second]).toEqual([[{ n: 1 }], [{ n: 1 }]]);
});

it.each(["before", "after"])(
  "a transaction that times out under a blocked event loop is repeated: %s a response",
  async (when) => {
    const { newPool, schema } = postgresFixture();
    const store = postgresStore(newPool(), { schema });
    await store.open();
    onTestFinished(() => store.close());
    let calls = 0;
    const rows = await store.database.transact(async (exec) => {
      if (++calls === 1) {
        const sent = exec("set local idle_in_transaction_session_timeout = 20", []);
        await (when === "after" ? sent : new Promise(setImmediate));
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000);
        await sent;
      }
      return exec("select 1 as one", []);
    });
    expect({ calls, rows }).toEqual({ calls: 2, rows: [{ one: 1 }] });
  },
);

it("an enqueue that is stored while the event loop is blocked resolves", async () => {
  const { newPool, newScheduler, admin, schema } = postgresFixture();
  const pool = newPool({ query_timeout: 2_000 });
  const { scheduler } = newScheduler(pool);
  await scheduler.enqueue({ work: "mail" });
  // With an idle client, a cancellation is sent before the response is read.
  const clients = await Promise.all([1, 2, 3].map(() => pool.connect()));
  let blocks = 0;
  for (const client of clients) {
    const query = client.query.bind(client) as unknown as (config: pg.QueryConfig) => never;
    vi.spyOn(client, "query").mockImplementation(((config: pg.QueryConfig) => {
      const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_800);
      if (config.text.includes(".enqueue_new") && ++blocks === 1) setImmediate(block);
      return query(config);
    }) as never);
    client.release();
  }
  expect(await scheduler.enqueue({ work: "mail" })).toMatchObject({ isNew: true });
  expect([blocks, (await admin.query(`select from ${schema}.jobs`)).rowCount]).toEqual([1, 2]);
});

it("a pool with binary results runs Jobs, and keeps them for the application", async () => {
  const { newPool, newScheduler, codes } = postgresFixture();
  const pool = newPool({ binary: true, max: 3 } as pg.PoolConfig);
  const { scheduler } = newScheduler(pool);
  await scheduler.start();
  const transaction = await pool.connect();
  await transaction.query("begin");
  await scheduler.enqueue({ work: "mail", id: "größe" }, { transaction });
  await transaction.query("commit").finally(() => transaction.release());
  const { id } = await scheduler.enqueue({ work: "mail", priority: 200 });
  for (const one of ["größe", id]) {
    expect(await scheduler.waitFor(one)).toMatchObject({ id: one, status: "succeeded" });
  }
  expect(codes("store.unreachable")).toEqual([]);
  expect((await pool.query("select $1::int", [1])).fields[0]?.format).toBe("binary");
});

describe("a role that may not read pg_stat_activity", () => {
  async function setUp(config: pg.PoolConfig = {}) {
    const { newPool } = postgresFixture();
    const url = new URL(await freshDatabase());
    const admin = newPool({ connectionString: url.href });
    const database = url.pathname.slice(1);
    const role = `blind_${database}`;
    await admin.query(`create role ${role} login; grant create on database ${database} to ${role};
      revoke select on pg_stat_activity from public`);
    onTestFinished(async () => {
      await admin.query(`drop owned by ${role} cascade; drop role ${role}`);
    });
    url.username = role;
    const pool = newPool({ connectionString: url.href, ...config });
    const scheduler = createScheduler({ store: postgresStore(pool) });
    onTestFinished(() => scheduler.stop());
    await scheduler.enqueue({ work: "mail" });
    return { admin, pool, scheduler };
  }

  it("recovers from a dropped connection", async () => {
    const { pool, scheduler } = await setUp();
    release(pool, await connect(pool), true);
    expect(await scheduler.enqueue({ work: "mail" })).toMatchObject({ isNew: true });
  });

  it("still cancels a slow call", async () => {
    const { admin, scheduler } = await setUp({ query_timeout: 5_000 });
    await admin.query(`create function mesh.slow() returns trigger language plpgsql
        as 'begin perform pg_sleep(8); return null; end';
      create trigger slow after insert on mesh.jobs execute function mesh.slow()`);
    const enqueued = scheduler.enqueue({ work: "mail" });
    await expect(enqueued).rejects.toMatchObject({ cause: { code: "57014" } });
  });

  it("builds the indexes of an upgrade", async () => {
    const { pool } = await setUp();
    await pool.query(`drop index mesh.jobs_failed_newest;
      create table mesh.unfinished_migration (
        index_name text, started_at timestamptz default now())`);
    await migrate(pool);
    const built = await pool.query("select from pg_indexes where indexname = 'jobs_failed_newest'");
    expect(built.rowCount).toBe(1);
  });
});
