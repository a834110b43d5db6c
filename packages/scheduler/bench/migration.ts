// Upgrades 1 000 000 Jobs of each preview on PostgreSQL, and prints how long writers had to wait.
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { migrate, migrationSql } from "@mesh/scheduler/postgres";
import pg from "pg";

type Upgrade = (pool: pg.Pool) => Promise<unknown>;

const FIXTURES = { "preview 3": "9348852", "preview 2": "e67ec33" };
const UPGRADES: Readonly<Record<string, Upgrade>> = {
  migrate: (pool) => migrate(pool),
  migrationSql: (pool) => pool.query(migrationSql()),
};
const COLUMNS = `id, version, work, status, spec, created_at, due_at, wake_at, worker, claimed_at,
  ended_at, history, schedule_uid, run`;

const serverUrl = process.env.MESH_TEST_POSTGRES_URL as string;
const server = new pg.Pool({ connectionString: serverUrl });
for (const [build, fixture] of Object.entries(FIXTURES)) {
  await server.query("create database upgrade_seed");
  await withPool("upgrade_seed", (pool) => seed(pool, fixture));
  for (const [name, upgrade] of Object.entries(UPGRADES)) {
    await server.query("create database upgrade_copy template upgrade_seed");
    const result = await withPool("upgrade_copy", (pool) => measure(pool, upgrade));
    console.log(`${name} from ${build}: ${result}`);
    await server.query("drop database upgrade_copy");
  }
  await server.query("drop database upgrade_seed");
}
await server.end();

function withPool<T>(database: string, use: (pool: pg.Pool) => Promise<T>): Promise<T> {
  const url = new URL(serverUrl);
  url.pathname = `/${database}`;
  const pool = new pg.Pool({ connectionString: url.href });
  return use(pool).finally(() => pool.end());
}

async function seed(pool: pg.Pool, fixture: string): Promise<void> {
  const dump = new URL(`../test/fixtures/${fixture}/postgres.sql`, import.meta.url);
  await pool.query(`${readFileSync(dump, "utf8")}; reset all`);
  for (const [condition, count] of [
    ["status = 'succeeded'", 700_000],
    ["status = 'pending' and due_at is not null", 300_000],
  ]) {
    await pool.query(`insert into mesh.jobs (namespace, ${COLUMNS})
      select status || n, ${COLUMNS}
      from (select * from mesh.jobs where ${condition} limit 1) original,
        generate_series(1, ${count}) n`);
  }
  await pool.query("vacuum analyze mesh.jobs");
}

async function measure(pool: pg.Pool, upgrade: Upgrade): Promise<string> {
  const startedAt = performance.now();
  let isOver = false;
  let longestMs = 0;
  const keepWriting = async (): Promise<void> => {
    while (!isOver) {
      const sentAt = performance.now();
      await pool.query("update mesh.jobs set version = version where namespace = 'pending1'");
      longestMs = Math.max(longestMs, performance.now() - sentAt);
      await sleep(20);
    }
  };
  const upgraded = upgrade(pool).finally(() => {
    isOver = true;
  });
  await Promise.all([upgraded, keepWriting()]);
  const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
  return `locked for ${seconds(longestMs)}, ${seconds(performance.now() - startedAt)} in all`;
}
