import {
  copyFileSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { createClient, type MeshClient } from "@mesh/protocol";
import { describe, expect, it } from "vitest";
import { restoreState, type ServerConfig, startServer } from "../../src/index.ts";
import { withDatabase } from "../../src/upgrade/format1-file.ts";
import { upgradeDataFolder } from "../../src/upgrade/upgrade-folder.ts";
import { readAll } from "../fixtures/read.ts";
import { recordingOf, unpackServer } from "../fixtures/unpack.ts";
import { DAY, temporaryFolder } from "../support/harness.ts";

const { now, views } = recordingOf("938587e");
const oldFolder = () => unpackServer("938587e", temporaryFolder());
const edit = (dataDir: string, sql: string) =>
  withDatabase(`${dataDir}/server.db`, (database) => database.exec(sql));
const hasAllJobs = async (mesh: MeshClient) =>
  expect((await readAll(mesh)).jobs).toMatchObject(views.jobs);

/** Runs a server during `check`, and returns its upgrade messages. */
async function serve(config: ServerConfig, check = hasAllJobs) {
  const server = await startServer({
    dev: true,
    port: 0,
    log: "silent",
    now: () => now,
    ...config,
  });
  await check(createClient({ baseUrl: server.url, fetch })).finally(server.stop);
  return server.upgradeMessages?.join("\n") ?? "";
}

describe("the upgrade of a data folder of release 938587e", () => {
  it("happens once, and leaves a private backup that is complete by itself", async () => {
    const dataDir = oldFolder();
    const [, backup = ""] = /The backup is (.+)$/.exec(await serve({ dataDir })) ?? [];
    expect(await serve({ dataDir })).toBe("");
    expect(readdirSync(dataDir).join()).not.toContain("upgrade");
    for (const file of [backup, `${dataDir}/mesh.db`]) expect(statSync(file).mode & 0o77).toBe(0);
    const other = temporaryFolder();
    copyFileSync(backup, `${other}/server.db`);
    await serve({ dataDir: other });
  });

  it("starts over after a crash before its commit", async () => {
    const dataDir = oldFolder();
    for (const name of ["mesh.db-upgrade", "mesh.db-upgrade-journal", "server.db-upgrade"]) {
      writeFileSync(`${dataDir}/${name}`, "half written");
    }
    expect(await serve({ dataDir })).toMatch(/^Upgraded/);
  });

  it("finishes after a crash that followed its commit", async () => {
    const dataDir = oldFolder();
    await upgradeDataFolder(dataDir, now);
    renameSync(`${dataDir}/mesh.db`, `${dataDir}/mesh.db-upgrade`);
    expect(await serve({ dataDir })).toMatch(/^Finished/);
  });

  it("does not start empty when the upgraded database is lost", async () => {
    const dataDir = oldFolder();
    await upgradeDataFolder(dataDir, now);
    rmSync(`${dataDir}/mesh.db`);
    await expect(serve({ dataDir })).rejects.toMatchObject({ code: "data-dir.damaged" });
  });

  it("is refused, like a restore, while the old server holds its lock", async () => {
    const dataDir = oldFolder();
    const lock = new DatabaseSync(`${dataDir}/server.lock`);
    lock.exec("pragma locking_mode = exclusive; begin exclusive");
    const locked = { code: "data-dir.locked" };
    await expect(serve({ dataDir })).rejects.toMatchObject(locked);
    await expect(restoreState({ dataDir }, { backup: "any" })).rejects.toMatchObject(locked);
    lock.close();
    await serve({ dataDir });
  });

  it("leaves nothing behind when it fails halfway", async () => {
    const dataDir = oldFolder();
    edit(dataDir, "alter table decisions rename to hidden");
    await expect(serve({ dataDir })).rejects.toMatchObject({ code: "data-dir.damaged" });
    expect(readdirSync(dataDir)).toEqual(["server.db", "server.lock"]);
    edit(dataDir, "alter table hidden rename to decisions");
    await serve({ dataDir });
  });

  it("refuses a file that is not a database, and accepts an empty one", async () => {
    const dataDir = temporaryFolder();
    writeFileSync(`${dataDir}/server.db`, "text");
    await expect(serve({ dataDir })).rejects.toMatchObject({ code: "data-dir.damaged" });
    expect(readFileSync(`${dataDir}/server.db`, "utf8")).toBe("text");
    writeFileSync(`${dataDir}/server.db`, "");
    await serve({ dataDir }, async (mesh) => expect(await mesh.jobs("default")).toEqual([]));
  });

  it("never overwrites a current database", async () => {
    const dataDir = unpackServer("e67ec33", oldFolder());
    const messages = await serve({ dataDir }, async (mesh) => {
      expect((await mesh.job("default", "running")).state.job.id).toMatch(/^running\./);
    });
    expect(messages).toContain("is not used");
  });

  it("reports unreadable rows, and carries over unusual text", async () => {
    const dataDir = oldFolder();
    edit(
      dataDir,
      `update jobs set job_json = '{' where name = 'claiming';
      update schedules set schedule_json = '{' where name = 'skip';
      update tasks set output = 'a' || char(0) || 'b', message = '${"é".repeat(4096)}'
        where job_name = 'delayed' and attempt = 1`,
    );
    const messages = await serve({ dataDir }, async (mesh) => {
      expect((await mesh.jobs("default")).filter(({ problem }) => problem)).toHaveLength(1);
      expect((await mesh.cronJobs("default")).filter(({ problem }) => problem)).toHaveLength(1);
      const [, first] = await mesh.tasks("default", { job: "delayed" });
      expect(first).toMatchObject({ output: "a\ufffdb", message: "é".repeat(2048) });
      await mesh.deleteJob("default", "claiming");
    });
    expect(messages).toMatch(/claiming is unreadable.*skip is unreadable/s);
  });

  it("keeps old history until the operator sets a retention", async () => {
    const config = { dataDir: oldFolder(), now: () => now + 400 * DAY };
    edit(config.dataDir, "delete from schedules");
    const history = async (mesh: MeshClient) => [
      (await mesh.tasks("default")).filter((task) => task.jobName === "reused" && task.output)
        .length,
      (await mesh.runs({ namespace: "default" })).filter(
        (run) => run.kind === "cronjob" && run.schedule === "deleted",
      ).length,
    ];
    // Stopping waits for the first pass of every controller.
    await serve(config, async () => undefined);
    await serve(config, async (mesh) => {
      expect(await history(mesh)).toEqual([3, 1]);
      expect(await mesh.decisions("default", "deleted")).toHaveLength(1);
    });
    await serve({ ...config, keepDays: { jobs: 7, ledger: 90 } }, async (mesh) => {
      await expect.poll(() => history(mesh), { timeout: 10_000 }).toEqual([0, 0]);
    });
  });
});
