import { readFile, writeFile } from "node:fs/promises";
import { startServer } from "@mesh/fleet";
import { migrate } from "@mesh/scheduler/postgres";
import { describe, expect, it } from "vitest";
import { startLink } from "../../../../packages/scheduler/test/support/link.ts";
import { POLL, spawnDashboard, startCluster, startDashboard, urlWith } from "./harness.ts";

const RELEASED_SCHEMA = new URL(
  "../../../../packages/scheduler/test/fixtures/e67ec33/postgres.sql",
  import.meta.url,
);

/** The exit code, error code, message and help, in one line. */
async function refusal(url: string, flags: readonly string[] = [], password = "s3cret") {
  const all = ["-o", "json", "--database-url", urlWith(url, { password }), ...flags];
  const outcome = await spawnDashboard(all).outcome;
  if (typeof outcome === "string") return "it started";
  expect(outcome.stderr).not.toContain("s3cret");
  const { code, message, help } = JSON.parse(outcome.stderr).error;
  return `${outcome.exitCode} ${code}: ${message} | ${help}`;
}

describe.skipIf(!process.env.MESH_TEST_POSTGRES_URL)("mesh dashboard refuses", () => {
  const createDatabase = startCluster();

  it("a missing or fleet schema, and names the Mesh schemas that exist", async () => {
    const { url, pool, sql, contents } = await createDatabase();
    expect(await refusal(url)).toMatch(/^1 schema.missing: .* mesh, or in any other \| check/);
    expect(await contents()).toEqual([]);
    await migrate(pool, { schema: "shop" });
    await sql("create table public.jobs (); create table public.steps ()");
    await (await startServer({ databaseUrl: url, port: 0, dev: true, log: "silent" })).stop();
    expect(await refusal(url)).toMatch(/found mesh_server \(a fleet .*\), shop \| .*--schema shop/);
    expect(await refusal(url, ["--schema", "mesh_server"])).toMatch(/^1 schema.fleet: .*browser/);
    expect(await refusal(url, ["--schema", "My-Jobs"])).toMatch(/^2 usage.dashboard: --schema/);
  });

  it("a schema of e67ec33, unchanged, until it is migrated", async () => {
    const { url, pool, sql, contents } = await createDatabase();
    await sql(`${await readFile(RELEASED_SCHEMA, "utf8")}; reset all`);
    const before = await contents();
    expect(await refusal(url)).toMatch(/^1 schema.older: .* \| upgrade @mesh\/scheduler/);
    expect(await contents()).toEqual(before);
    await migrate(pool);
    expect(await refusal(url)).toBe("it started");
  });

  it("a newer schema", async () => {
    const { url, pool, sql } = await createDatabase();
    await migrate(pool);
    await sql("insert into mesh.steps values (1000)");
    expect(await refusal(url)).toMatch(/^1 schema.newer: .* \| upgrade @mesh\/cli/);
  });

  it("a wrong or missing password, and a role without grants", async () => {
    const { url, pool, sql } = await createDatabase();
    await migrate(pool);
    await sql("set password_encryption = 'scram-sha-256'; create role guest login password 'a/b%'");
    const [{ hba_file: file }] = await sql("show hba_file");
    await writeFile(file, `host all guest 127.0.0.1/32 scram-sha-256\n${await readFile(file)}`);
    await sql("select pg_reload_conf()");
    const guest = urlWith(url, { username: "guest" });
    await expect.poll(() => refusal(guest), POLL).toMatch(/^1 database.authentication: .*"guest"/);
    expect(await refusal(guest, [], "")).toMatch(/^1 database.authentication: .*requires a pass/);
    expect(await refusal(guest, [], "a/b%")).toMatch(/^1 schema.forbidden: .*grant select on/);
  });

  it("a missing database, an unreachable server and a port in use", async () => {
    const { url, pool } = await createDatabase();
    await migrate(pool);
    expect(await refusal(`${url}_typo`)).toMatch(/^1 database.missing: .*_typo/);
    const link = await startLink(Number(new URL(url).port));
    await link.cut();
    const unreachable = urlWith(url, { port: new URL(link.url).port });
    expect(await refusal(unreachable)).toMatch(/^1 database.unusable: .*ECONNREFUSED.*running/);
    const { port } = new URL((await startDashboard(url)).announced.url);
    expect(await refusal(url, ["--port", port])).toMatch(/^1 listen.in-use: .*--port 0/);
  });
});
