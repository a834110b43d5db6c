import type pg from "pg";
import { describe, expect, it, onTestFinished } from "vitest";
import { migrate } from "../src/postgres.ts";
import { startHostedProxy } from "./hosted-proxy.ts";
import { postgresFixture } from "./postgres-fixture.ts";

const OLD = "PostgreSQL 12.3 on x86_64-conda_cos6-linux-gnu, compiled by gcc, 64-bit";
const YUGABYTE = "PostgreSQL 11.2-YB-2.20.1.0-b0 on x86_64-pc-linux-gnu, compiled by clang, 64-bit";
const PGLITE = "PostgreSQL 19.0 (PGlite 0.6.3) on wasm32-unknown-emscripten, compiled by emcc";
const OLDER_PGLITE = "PostgreSQL 17.5 on aarch64-unknown-linux-gnu, compiled by emcc (Emscripten";

/** Pools on which `version()` returns this string, and requests that match `refused` fail. */
async function serverWith(version: string, refused?: RegExp) {
  const proxy = await startHostedProxy();
  const fixture = postgresFixture();
  const { schema, admin } = fixture;
  await admin.query(`create schema ${schema};
    create function ${schema}.version() returns text language sql as $$ select '${version}' $$`);
  const fault = { error: ["ERROR", "0A000", "no such feature"], staysOpen: true } as const;
  proxy.intercept((text) => (refused?.test(text) ? fault : undefined));
  const options = `-c search_path=${schema},pg_catalog`;
  const newPool = (config?: pg.PoolConfig) =>
    fixture.newPool({ ...proxy.config, options, ...config });
  return { ...fixture, newPool };
}

describe("a migration that fails", () => {
  it.each([
    ["PostgreSQL 12.3", OLD, /^do /],
    ["PostgreSQL 9.6.24", "PostgreSQL 9.6.24 on x86_64-pc-linux-gnu", /^do /],
    ["CockroachDB", "CockroachDB CCL v23.1.11 (x86_64-pc-linux-gnu, go1.19.10)", /^do /],
    ["YugabyteDB", YUGABYTE, /^do /],
    ["Aurora DSQL", "PostgreSQL 16", /to_regclass/],
  ])("names %s", async (name, version, refused) => {
    const { schema, newPool, newScheduler } = await serverWith(version, refused);
    const error = {
      code: "failed",
      reason: expect.stringMatching(`${name}.*no such feature`),
      help: expect.stringContaining("PostgreSQL 13 or later"),
      cause: { code: "0A000" },
    };
    await expect(migrate(newPool(), { schema })).rejects.toMatchObject(error);
    await expect(newScheduler(newPool()).scheduler.start()).rejects.toMatchObject(error);
  });

  it.each([
    [3, /PostgreSQL 12\.3.*no such feature/],
    [1, /^the schema .* no such feature/],
  ])("in the caller's transaction ends with a pool of %i", async (max, message) => {
    const { newPool, newScheduler } = await serverWith(OLD, /^do /);
    const pool = newPool({ max });
    const transaction = await pool.connect();
    onTestFinished(() => transaction.release(true));
    await transaction.query("begin");
    await expect(newScheduler(pool).store.openWithin(transaction)).rejects.toThrow(message);
  });

  it.each([
    ["is supported", "PostgreSQL 13.0 on x86_64-pc-linux-gnu", /^do /],
    ["cannot be read", OLD, /^do |version\(\)/],
  ])("keeps its error if the version %s", async (_, version, refused) => {
    const { schema, newPool } = await serverWith(version, refused);
    await expect(migrate(newPool(), { schema })).rejects.toMatchObject({
      reason: `the schema ${schema} cannot be created or migrated: no such feature`,
    });
  });
});

it.each([
  [YUGABYTE, 10],
  [OLD, 10],
  [PGLITE, 1],
])("%s works with a pool of %i", async (version, max) => {
  const { newPool, newScheduler, codes } = await serverWith(version);
  const { scheduler } = newScheduler(newPool({ max }));
  await scheduler.enqueue({ work: "mail" });
  await scheduler.runDue();
  expect([codes("job.succeeded").length, codes("store.warning")]).toEqual([1, []]);
});

it.each([PGLITE, OLDER_PGLITE])("%s is refused with several connections", async (version) => {
  const { newPool, newScheduler } = await serverWith(version);
  const refusal = { code: "failed", message: expect.stringMatching(/PGlite.*\nhelp: .*max: 1/) };
  const single = newScheduler(newPool({ max: 1 })).scheduler;
  await single.enqueue({ work: "mail" });
  const pool = newPool({ max: 2 });
  const { scheduler } = newScheduler(pool);
  await expect(scheduler.enqueue({ work: "mail" })).rejects.toMatchObject(refusal);
  const transaction = await pool.connect();
  onTestFinished(() => transaction.release(true));
  await transaction.query("begin");
  await expect(scheduler.enqueue({ work: "mail" }, { transaction })).rejects.toMatchObject(refusal);
  const listening = newScheduler(newPool({ max: 1 }), newPool({ max: 1 })).scheduler;
  await expect(listening.schedules()).rejects.toMatchObject(refusal);
  expect((await single.jobs()).items).toHaveLength(1);
});
