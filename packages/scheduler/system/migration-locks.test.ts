// A migration must get its locks from running processes, in whichever order those take theirs.

import { readFileSync } from "node:fs";
import pg from "pg";
import { describe, expect, it, onTestFinished } from "vitest";
import { connectionOf } from "../src/control-plane/connection.ts";
import { migrate, migrationSql } from "../src/postgres.ts";
import type { Database } from "../src/stores/database.ts";
import { schedulerMigrations } from "../src/stores/postgres/migrator/scheduler-migrations.ts";
import { tablesLockedBy } from "../src/stores/postgres/migrator/script.ts";
import { versioned } from "../src/stores/sql/postgres-dialect.ts";
import { fixture } from "../test/contracts/released-store.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { freshDatabase } from "./fresh-database.ts";

const ROUTINES_ONLY = "other routines";

/** The dump of a release, or the current tables. Neither has the routines of this release. */
async function outdatedStore(origin: string) {
  const pool = new pg.Pool({ connectionString: await freshDatabase(), max: 20 });
  onTestFinished(() => pool.end());
  if (origin === ROUTINES_ONLY) await migrate(pool);
  else await pool.query(`${readFileSync(fixture("postgres.sql", origin), "utf8")}; reset all`);
  await pool.query(`drop function if exists mesh.${versioned("exchange")}`);
  return pool;
}

const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "done",
    (error) => error.code,
  );

/** Begins a transaction that holds `first`, and reads `second` once a migration waits for that. */
async function startTransaction(pool: pg.Pool, first: string, second: string) {
  const client = await pool.connect();
  onTestFinished(() => client.release(true));
  await client.query(`begin; lock table mesh.${first} in row exclusive mode`);
  const rest = client.query(`do $$ begin
      for poll in 1..10000 loop
        exit when exists (select from pg_locks
          where relation = 'mesh.${first}'::regclass and not granted);
        perform pg_sleep(0.002);
      end loop;
    end $$;
    select from mesh.${second} limit 0; commit`);
  return { outcome: outcomeOf(rest) };
}

/** Each way to upgrade, which resolves to the number of its lock timeouts or warnings of them. */
const UPGRADES: Readonly<Record<string, (pool: pg.Pool) => Promise<number>>> = {
  async migrate(pool) {
    let warnings = 0;
    await migrate(pool, { onWarning: () => void warnings++ });
    return warnings;
  },
  async "a store's first use"(pool) {
    const codes: string[] = [];
    const store = postgresStore(pool);
    store.onWarning(({ code }) => void codes.push(code));
    await store.open().then(store.close);
    return codes.filter((code) => code === "migrationWaiting").length;
  },
  migrationSql: async (pool) => Number((await outcomeOf(pool.query(migrationSql()))) !== "done"),
};

describe.each(["c91b7496", "531be66c", "6ccc9d0e", ROUTINES_ONLY])(
  "an upgrade from %s",
  (origin) => {
    it.each([
      ["migrate", "a claim", "handlers", "jobs"],
      ["a store's first use", "a claim", "handlers", "jobs"],
      ["migrationSql", "a claim", "handlers", "jobs"],
      ["migrationSql", "a result with a claim", "jobs", "handlers"],
      ["migrationSql", "a count", "job_counts", "jobs"],
      ["migrationSql", "a pass over dependencies", "dependencies", "jobs"],
    ])("by %s lets %s finish, and needs one try", async (way, _, first, second) => {
      const pool = await outdatedStore(origin);
      const { outcome } = await startTransaction(pool, first, second);
      expect([await UPGRADES[way]?.(pool), await outcome]).toEqual([0, "done"]);
    });
  },
);

it.each([
  "e67ec33",
  "9348852",
  "2726143",
  "c91b7496",
  "531be66c",
  "6ccc9d0e",
  "5172e100",
  "0.6.0",
  ROUTINES_ONLY,
])("an upgrade from %s has locked every table that it alters beforehand", async (origin) => {
  const pool = await outdatedStore(origin);
  const { rows: tables } = await pool.query(`select oid from pg_class
      where relnamespace = 'mesh'::regnamespace and relkind in ('r', 'v')`);
  const client = await pool.connect();
  onTestFinished(() => client.release(true));
  await client.query(`begin; ${migrationSql()}`);
  // Only the locking before the first step also takes the lock that displaces autovacuum.
  // Only migrations write `steps`, so a lock on it is harmless unless it blocks its readers.
  const { rows } = await client.query(
    `select relname, bool_or(mode = 'ShareUpdateExclusiveLock') as is_early
        from pg_locks join pg_class on oid = relation
        where pid = pg_backend_pid() and relation = any($1)
          and (relname <> 'steps' or mode = 'AccessExclusiveLock')
        group by 1
        having bool_or(mode ~ '^(AccessExclusive|Exclusive|ShareRowExclusive|Share)Lock$')`,
    [tables.map(({ oid }) => oid)],
  );
  expect(rows).toContainEqual({ relname: "jobs", is_early: true });
  expect(rows.filter(({ is_early }) => !is_early)).toEqual([]);
});

it("every table has a place in the lock order", async () => {
  const pool = await outdatedStore(ROUTINES_ONLY);
  const { rows } = await pool.query(`select relname from pg_class
    where relnamespace = 'mesh'::regnamespace and relkind in ('r', 'v') and relname <> 'steps'`);
  const { lockOrder = [], migrations } = schedulerMigrations("mesh");
  const names = [...rows.map(({ relname }) => relname), ...migrations.flatMap(tablesLockedBy)];
  expect(names.filter((name) => !lockOrder.includes(name))).toEqual([]);
});

describe("when transactions overlap in both orders", () => {
  /** Tries the upgrade three times, and returns its outcomes and those of the transactions. */
  async function upgradeUnderLoad(prologue: string) {
    const pool = await outdatedStore(ROUTINES_ONLY);
    const outcomes = new Set<string>();
    let isRunning = true;
    let ended = 0;
    const loops = Array.from({ length: 12 }, async (_, i) => {
      const reads = (i % 2 === 0 ? ["handlers", "jobs"] : ["jobs", "handlers"]).map(
        (table) => `select from mesh.${table} limit 0; select pg_sleep(0.02)`,
      );
      for (; isRunning; ended += 1) {
        outcomes.add(await outcomeOf(pool.query([prologue, ...reads].join(";"))));
      }
    });
    const owner = await pool.connect();
    const tries: string[] = [];
    while (tries.length < 3) {
      ended = 0;
      await expect.poll(() => ended, { timeout: 30_000 }).toBeGreaterThan(2 * loops.length);
      tries.push(await outcomeOf(owner.query(`begin; ${migrationSql()}`)));
      await owner.query("rollback");
    }
    owner.release();
    isRunning = false;
    await Promise.all(loops);
    return { tries, outcomes };
  }

  it("an upgrade outwaits the calls of workers", async () => {
    const { tries } = await upgradeUnderLoad(
      `select from mesh.${versioned("begin_operation")}(1000, 14000, ${2 ** 47})`,
    );
    expect(tries).toContain("done");
  });

  it("an upgrade aborts no transaction of the application", async () => {
    const { outcomes } = await upgradeUnderLoad("");
    expect([...outcomes]).toEqual(["done"]);
  });
});

it.each([
  "alter table mesh.second add column more int",
  "create index second_id on mesh.second (id)",
  `create trigger skip before update of id
    on mesh.second for each row execute function suppress_redundant_updates_trigger()`,
])("a migration of a server's tables needs one try (%#)", async (statement) => {
  const pool = await outdatedStore(ROUTINES_ONLY);
  await pool.query(`create table mesh.first (id int); create table mesh.second (id int);
    create sequence mesh.tries`);
  const { outcome } = await startTransaction(pool, "second", "first");
  await connectionOf(postgresStore(pool).database as Database).migrate("server_steps", [
    () => ["perform nextval('mesh.tries')", "alter table mesh.first add column more int"],
    () => [statement],
  ]);
  const { rows } = await pool.query("select last_value::int as tries from mesh.tries");
  expect([rows, await outcome]).toEqual([[{ tries: 1 }], "done"]);
});
