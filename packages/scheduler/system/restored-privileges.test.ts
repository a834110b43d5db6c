// A restore without privileges lets every role execute the functions `enqueue` and `send`.

import { execFileSync } from "node:child_process";
import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { grantsSql, migrate, migrationSql } from "../src/postgres.ts";
import { PUBLIC_CALLS } from "../src/stores/postgres/routines/install.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { freshDatabase } from "./fresh-database.ts";

const CALLS = PUBLIC_CALLS.map((signature) => `mesh.${signature}`);

/** A current schema after `pg_restore --no-acl`, and a role without privileges. */
async function restored() {
  const url = new URL(await freshDatabase());
  const newPool = (config: pg.PoolConfig = {}) => {
    const pool = new pg.Pool({ connectionString: url.href, ...config });
    onTestFinished(() => pool.end());
    return pool;
  };
  const owner = newPool();
  await migrate(owner);
  const input = execFileSync("pg_dump", ["--format=custom", url.href]);
  await owner.query("drop schema mesh cascade");
  execFileSync("pg_restore", ["--no-acl", "--dbname", url.href], { input });
  const role = `app_${url.pathname.slice(1)}`;
  await owner.query(`create role ${role} login`);
  onTestFinished(async () => void (await owner.query(`drop owned by ${role}; drop role ${role}`)));
  const asRole = Object.assign(new URL(url), { username: role });
  /** How many of the two functions the role may execute. */
  const callsOf = async (name: string) => {
    const text =
      "select from unnest($2::text[]) call where has_function_privilege($1, call, 'execute')";
    return (await owner.query(text, [name, CALLS])).rowCount;
  };
  expect(await callsOf("public")).toBe(2);
  return { owner, role, newPool, roleUrl: asRole.href, callsOf };
}

async function openAndClose(pool: pg.Pool): Promise<void> {
  const store = postgresStore(pool);
  await store.open().then(store.close);
}

it.each([
  ["migrate", (pool: pg.Pool) => Promise.all([1, 2, 3].map(() => migrate(pool)))],
  ["migrationSql", (pool: pg.Pool) => pool.query(migrationSql())],
  ["a store's first use", openAndClose],
])("%s revokes them again without a table lock, and keeps a later grant", async (_, upgrade) => {
  const { owner, callsOf } = await restored();
  const reader = await owner.connect();
  onTestFinished(() => reader.release(true));
  await reader.query("begin; lock table mesh.jobs in access share mode");
  await upgrade(owner);
  expect(await callsOf("public")).toBe(0);
  await owner.query(`grant execute on function ${CALLS} to public`);
  await upgrade(owner);
  expect(await callsOf("public")).toBe(2);
});

it.each([
  ["grantsSql", (role: string) => grantsSql({ role })],
  ["enqueueOnly", (role: string) => grantsSql({ role, enqueueOnly: true })],
  ["a grant on the tables", (role: string) => `grant all on all tables in schema mesh to ${role}`],
])("a role that has got %s since the restore keeps both calls", async (_, grants) => {
  const { owner, role, callsOf } = await restored();
  await owner.query(grants(role));
  await migrate(owner);
  expect([await callsOf("public"), await callsOf(role)]).toEqual([0, 2]);
});

it("a session that may not revoke opens the store as it is", async () => {
  const { owner, role, roleUrl, newPool, callsOf } = await restored();
  await owner.query(grantsSql({ role }));
  await openAndClose(newPool({ connectionString: roleUrl }));
  await openAndClose(newPool({ options: "-c default_transaction_read_only=on" }));
  expect(await callsOf("public")).toBe(2);
});
