import pg from "pg";
import { afterAll, afterEach, expect, it } from "vitest";
import { isStoreError } from "../src/index.ts";
import { postgresStore } from "../test/support/internal-stores.ts";

const pool = new pg.Pool({ connectionString: process.env.MESH_TEST_POSTGRES_URL });
const schema = `migration_${process.pid}`;

afterEach(() => pool.query(`drop schema if exists ${schema} cascade`));
afterAll(() => pool.end());

const open = async (): Promise<void> => {
  const store = postgresStore(pool, { schema });
  await store.open();
  await store.close();
};

const failure = async (): Promise<string> => {
  const error = await open().catch((reason: unknown) => reason);
  expect(isStoreError(error)).toBe(true);
  return String(error);
};

const tables = async (): Promise<unknown[]> => {
  const text = "select tablename from pg_tables where schemaname = $1 order by tablename";
  return (await pool.query(text, [schema])).rows.map(({ tablename }) => tablename);
};

it("several processes that start at once create the tables once", async () => {
  await Promise.all(Array.from({ length: 5 }, open));
  expect(await tables()).toEqual(
    expect.arrayContaining(["jobs", "ledger", "schedules", "workers"]),
  );
});

it("a schema of a newer release is refused", async () => {
  await open();
  await pool.query(`insert into ${schema}.steps values (1000)`);
  expect(await failure()).toMatch(/written by a newer release .*\nhelp: install that release/);
});

it("a migration that fails halfway leaves nothing behind, and works once that is fixed", async () => {
  await pool.query(`create schema ${schema}`);
  await pool.query(`create table ${schema}.ledger (mine int)`);
  expect(await failure()).toMatch(/"ledger" already exists\nhelp: .* nothing was changed/);
  expect(await tables()).toEqual(["ledger"]);
  await pool.query(`drop table ${schema}.ledger`);
  await open();
  expect(await tables()).toContain("jobs");
});

it("every table has a primary key, by which a logical replica finds its rows", async () => {
  await open();
  const { rows } = await pool.query(`select relname from pg_class c
    where relnamespace = '${schema}'::regnamespace and relkind = 'r' and (relreplident <> 'd'
      or not exists (select from pg_index where indrelid = c.oid and indisprimary))`);
  expect(rows).toEqual([]);
});

it("the keys of counts and turns stay unique after their sequences have restarted", async () => {
  await open();
  for (const insert of ["job_counts values ('a', 'a', 'pending', 0)", "turns values ('a', 'a')"]) {
    const table = `${schema}.${insert.split(" ")[0]}`;
    const text = `alter table ${table} alter column seq restart; insert into ${schema}.${insert}`;
    await pool.query(text);
    await pool.query(text);
    expect((await pool.query(`select from ${table} where seq = 1`)).rowCount).toBe(2);
  }
});
