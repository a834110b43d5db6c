import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import type { Scheduler } from "../src/index.ts";
import { recipesOf, typeErrors } from "../test/support/examples.ts";
import { freshDatabase } from "./fresh-database.ts";
import { installLibraries, type LibraryConsumer } from "./install-libraries.ts";
import { libraries } from "./stacks/libraries.ts";

const hasPostgres = process.env.MESH_TEST_POSTGRES_URL !== undefined;
const POLL = { timeout: 30_000 };
const nightly = { name: "nightly", schedule: "0 2 1 1 *", jobTemplate: { work: "mail" } };
const changed = { ...nightly, schedule: "0 3 1 1 *" };

let consumer: LibraryConsumer;
let load: NodeJS.Require;
const at = (file: string) => join(consumer.folder, file);

beforeAll(async () => {
  if (!hasPostgres) return;
  consumer = await installLibraries(["better-sqlite3", "jest"]);
  ({ load } = consumer);
  for (const file of ["fake-timers.ts", "better-sqlite3.ts"]) {
    cpSync(new URL(`stacks/${file}`, import.meta.url), at(file));
  }
}, 600_000);
afterAll(() => consumer?.remove());

function poolOn(connectionString: string): pg.Pool {
  const pool = new pg.Pool({ connectionString });
  onTestFinished(() => pool.end());
  return pool;
}

function schedulerOn(pool: pg.Pool): Scheduler {
  const store = load("@mesh/scheduler/postgres").postgresStore(pool);
  const scheduler = load("@mesh/scheduler").createScheduler({ store, work: { mail() {} } });
  onTestFinished(() => scheduler.stop());
  return scheduler;
}

async function countBlocked(pool: pg.Pool) {
  const { rowCount } = await pool.query(`select from pg_stat_activity
    where datname = current_database() and wait_event_type = 'Lock'`);
  return rowCount;
}

describe.runIf(hasPostgres).each(Object.entries(libraries))("a transaction of %s", (_, connect) => {
  async function setUp() {
    const url = await freshDatabase();
    const library = await connect(load, url);
    onTestFinished(library.close);
    const pool = poolOn(url);
    const rollBack = async (work: (transaction: unknown) => Promise<unknown>) => {
      const failed = library.transact((tx) => work(tx).then(() => Promise.reject(Error("undo"))));
      await expect(failed).rejects.toThrow(/^undo$/);
    };
    return { ...library, pool, rollBack, scheduler: schedulerOn(pool) };
  }

  it("commits and rolls back Jobs, from an empty database on", async () => {
    const { scheduler, transact, rollBack, roots, borrow, pool } = await setUp();
    const input = { snake_case: "'$1' ? \\ ж" };
    const enqueue = (id: string) => (transaction: unknown) =>
      scheduler.enqueue({ work: "mail", id, input }, { transaction });
    await rollBack(enqueue("first"));
    expect(await transact(enqueue("kept"))).toMatchObject({ id: "kept", isNew: true });
    await scheduler.start();
    await expect.poll(() => scheduler.job("kept"), POLL).toMatchObject({ status: "succeeded" });
    await transact(async (tx) => {
      expect(await enqueue("kept")(tx)).toMatchObject({ isNew: false, status: "succeeded" });
      await enqueue("later")(tx);
    });
    await rollBack(enqueue("undone"));
    await rollBack(async (transaction) => {
      const keyed = [{ unique: "k" }, { debounce: { key: "k", seconds: 5 } }, { after: ["kept"] }];
      const jobs = [...keyed, ...keyed].map((fields) => ({ work: "mail", input, ...fields }));
      const views = await scheduler.enqueueMany(jobs, { transaction });
      expect(views.filter(({ isNew }) => isNew)).toHaveLength(4);
    });
    for (const root of roots) {
      await expect(enqueue("root")(root)).rejects.toMatchObject({ code: "invalidTransaction" });
    }
    const stored = await pool.query("select id, spec from mesh.jobs order by id");
    const spec = expect.stringContaining(JSON.stringify(input));
    expect(stored.rows).toEqual(["kept", "later"].map((id) => ({ id, spec })));
    await borrow?.(async (connection) => {
      await expect(enqueue("outside")(connection)).rejects.toThrow(/begin one first/);
      expect(await scheduler.job("outside")).toBeUndefined();
    });
  });

  it("commits and rolls back schedules, from an empty database on", async () => {
    const { scheduler, transact, rollBack } = await setUp();
    const apply = (cronJob: typeof nightly) => async (transaction: unknown) =>
      (await scheduler.apply(cronJob, { transaction })).outcome;
    expect(await transact(apply(nightly))).toBe("created");
    await scheduler.trigger("nightly");
    await rollBack(apply({ ...nightly, name: "undone" }));
    await rollBack(apply(changed));
    expect(await transact(apply(nightly))).toBe("unchanged");
    expect(await transact(apply(changed))).toBe("updated");
    expect(await scheduler.schedules()).toMatchObject([{ spec: { schedule: changed.schedule } }]);
    const remove = (transaction: unknown) => scheduler.remove("nightly", { transaction });
    await rollBack(remove);
    await transact(remove);
    expect(await scheduler.schedules()).toEqual([]);
  });
});

it.runIf(hasPostgres).each(["Prisma 7", "postgres.js", "TypeORM", "Sequelize"])(
  "the recipe for %s compiles and runs",
  async (name) => {
    const recipes = recipesOf("docs/library/transaction-recipes.md");
    const orders = `await placeOrder("taken").catch(() => {}); await placeOrder("new"); process.exit();`;
    writeFileSync(at("scheduler.ts"), String(recipes["Transaction recipes"]));
    writeFileSync(at("recipe.ts"), `${recipes[name]}\n${orders}`);
    expect(typeErrors([at("recipe.ts")])).toEqual([]);
    await consumer.compile("recipe.ts", "recipe.js");
    const url = await freshDatabase();
    const pool = poolOn(url);
    await pool.query(
      "create table orders (id text primary key); insert into orders values ('taken')",
    );
    await consumer.node(["recipe.js"], { DATABASE_URL: url });
    expect((await pool.query("select id from mesh.jobs")).rows).toEqual([{ id: "order-new" }]);
  },
);

it.runIf(hasPostgres)("better-sqlite3 commits and rolls back Jobs", async () => {
  await consumer.compile("better-sqlite3.ts", "better-sqlite3.js");
  expect(JSON.parse(await consumer.node(["better-sqlite3.js"]))).toEqual({
    ids: ["better", "drizzle", "knex", "kysely"].flatMap((library) =>
      ["again", "kept", "kept-unique"].map((id) => `${library}-${id}`),
    ),
    refusals: [expect.stringMatching(/open Knex/), expect.stringMatching(/SqliteDialect/)],
  });
});

it.runIf(hasPostgres)("a Jest suite with fake timers passes on every store", async () => {
  await consumer.compile("fake-timers.ts", "fake-timers.test.cjs");
  const config = {
    transform: {},
    testTimeout: 20_000,
    cacheDirectory: at("cache"),
    watchman: false,
  };
  const args = ["node_modules/.bin/jest", "--json", "--config", JSON.stringify(config)];
  const report = await consumer.node(args, { DATABASE_URL: await freshDatabase() });
  expect(JSON.parse(report)).toMatchObject({ numPassedTests: 7, numFailedTests: 0 });
});

it.runIf(hasPostgres)(
  "pg 8.11 times out behind a lock, and leaves no backend waiting",
  async () => {
    const connectionString = await freshDatabase();
    // With a query_timeout of its own, the pool would hide that 8.11 ignores the per-query option.
    const old: pg.Pool = new (load("pg-8.11").Pool)({ connectionString });
    onTestFinished(() => old.end());
    const scheduler = schedulerOn(old);
    await scheduler.schedules();
    const pool = poolOn(connectionString);
    const locker = await pool.connect();
    onTestFinished(() => locker.release(true));
    await locker.query("begin; lock table mesh.jobs");
    const job = { work: "mail", id: "blocked" };
    await expect(scheduler.enqueue(job)).rejects.toMatchObject({ name: "StoreError" });
    await expect.poll(() => countBlocked(pool), POLL).toBe(0);
    await locker.query("rollback");
    expect(await scheduler.enqueue(job)).toMatchObject({ isNew: true });
  },
  60_000,
);
