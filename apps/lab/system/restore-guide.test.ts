import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { startServer } from "@mesh/fleet";
import { createClient, type MeshClient } from "@mesh/protocol";
import pg from "pg";
import { describe, expect, it, onTestFinished } from "vitest";
import { execute } from "../src/service-process.ts";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { readGuide } from "./installation.ts";
import { services } from "./scenario.ts";

// Follows the backup and the restore on PostgreSQL in docs/fleet/backups.md. Only the database's
// URL is replaced, and `sudo` keeps the user.

const serverUrl = services.MESH_TEST_POSTGRES_URL;
const serverMain = fileURLToPath(new URL("../../server/dist/main.js", import.meta.url));
const [BACKUP = "", RESTORE = ""] = readGuide()("PostgreSQL", "backups.md");

const jobTemplate = { image: "busybox:1" };

async function query(connectionString: string, text: string): Promise<readonly object[]> {
  const client = new pg.Client({ connectionString });
  await client.connect();
  const { rows } = await client.query(text).finally(() => client.end());
  return rows;
}

async function createDatabase(): Promise<string> {
  const name = `restore_guide_${process.pid}_${Date.now()}`;
  await query(serverUrl as string, `create database ${name}`);
  onTestFinished(async () => {
    await query(serverUrl as string, `drop database ${name} with (force)`);
  });
  return Object.assign(new URL(serverUrl as string), { pathname: name }).href;
}

/** Runs a server for as long as `use` takes. */
async function withServer(
  databaseUrl: string,
  use: (client: MeshClient) => Promise<void>,
): Promise<void> {
  const server = await startServer({ databaseUrl, dev: true, port: 0, log: "silent" });
  await use(createClient({ baseUrl: server.url, fetch })).finally(() => server.stop());
}

/** A database with the CronJob `kept` in its backup, and `later` in its place since. */
async function backUpAndChange() {
  const cwd = await temporaryFolder("restore");
  onTestFinished(() => removeFolder(cwd));
  const script = `exec "${process.execPath}" "${serverMain}" "$@"`;
  writeFileSync(join(cwd, "mesh-server"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const follow = (block: string, databaseUrl: string) => {
    const commands = block.replaceAll("postgres://…", `'${databaseUrl}'`);
    const env = { PATH: `${cwd}:${process.env.PATH}` };
    return execute("bash", ["-ec", `sudo() { shift 2; env "$@"; }\n${commands}`], { cwd, env });
  };
  const url = await createDatabase();
  await query(url, "create table orders as select 1 as id");
  await withServer(url, async (client) => {
    const cronJob = { kind: "CronJob", schedule: "0 3 1 1 *", jobTemplate } as const;
    await client.applyCronJob("default", { ...cronJob, name: "kept" }, { owner: "infra" });
    await client.triggerCronJob("default", "kept", { id: "before" });
    await client.setSecret("default", "token", { value: "of-gold" });
    await follow(BACKUP, url);
    await client.deleteCronJob("default", "kept");
    await client.deleteSecret("default", "token");
    await client.applyCronJob("default", { ...cronJob, name: "later" });
  });
  await query(url, "insert into orders values (2)");
  return { url, restoreInto: (databaseUrl: string) => follow(RESTORE, databaseUrl) };
}

async function expectRestored(client: MeshClient): Promise<void> {
  const kept = { owner: "infra", schedule: { spec: { name: "kept" } } };
  expect(await client.cronJobs("default")).toMatchObject([kept]);
  expect(await client.secrets("default")).toMatchObject([{ name: "token" }]);
  await client.triggerCronJob("default", "kept", { id: "after" });
  const runs = await client.runs({ schedule: "kept" });
  expect(runs.filter((run) => "origin" in run && run.origin !== "schedule")).toHaveLength(2);
  expect((await client.health()).status).toBe("ok");
}

describe.skipIf(serverUrl === undefined)("the guide's restore on PostgreSQL", () => {
  it("replaces the server's data, and leaves an application's tables alone", async () => {
    const { url, restoreInto } = await backUpAndChange();
    expect((await restoreInto(url)).stderr).not.toMatch(/error/i);
    await withServer(url, expectRestored);
    expect(await query(url, "select id from orders")).toHaveLength(2);
  });

  it("fills an empty database", async () => {
    const { restoreInto } = await backUpAndChange();
    const empty = await createDatabase();
    await restoreInto(empty);
    await withServer(empty, expectRestored);
  });

  it("changes nothing if an upgrade has added a table, until the schema is dropped", async () => {
    const { url, restoreInto } = await backUpAndChange();
    await query(url, "create table mesh_server.of_a_newer_release (id int)");
    await expect(restoreInto(url)).rejects.toThrow("cannot drop schema mesh_server");
    await withServer(url, async (client) => void (await client.cronJob("default", "later")));
    await query(url, "drop schema mesh_server cascade");
    await restoreInto(url);
    await withServer(url, expectRestored);
  });
});
