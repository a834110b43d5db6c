import { once } from "node:events";
import { copyFileSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { dirname, join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { describe, expect, it, onTestFinished } from "vitest";
import { backUp } from "../../src/db/backup.ts";
import type { Database } from "../../src/db/tables.ts";
import { isStartError, restoreState, startServer } from "../../src/index.ts";
import {
  type Bench,
  HOUR,
  IMAGE,
  MINUTE,
  NOON,
  startBench,
  temporaryFolder,
} from "../support/harness.ts";
import { created, minutely } from "../support/schedules.ts";

const SQLITE = "application/vnd.sqlite3";

async function download({ app }: Bench, file: string): Promise<void> {
  const response = await app.inject({ url: "/v1/backup", headers: { host: "127.0.0.1" } });
  expect([response.statusCode, response.headers["content-type"]]).toEqual([200, SQLITE]);
  expect(response.rawPayload).toHaveLength(Number(response.headers["content-length"]));
  writeFileSync(file, response.rawPayload);
}

/** A server with a minutely schedule that ran once before its backup, and twice after it. */
async function backedUp(): Promise<{ readonly dataDir: string; readonly backup: string }> {
  const dataDir = temporaryFolder();
  const backup = join(temporaryFolder(), "backup.db");
  const bench = await startBench({ file: join(dataDir, "mesh.db") });
  await bench.mesh.createCronJob("default", minutely);
  await bench.advance(MINUTE);
  await download(bench, backup);
  await bench.advance(2 * MINUTE);
  expect(await created(bench)).toEqual([1, 2, 3].map((minute) => NOON + minute * MINUTE));
  await bench.stop();
  return { dataDir, backup };
}

async function restoreFails(...args: Parameters<typeof restoreState>): Promise<[string, string]> {
  const error = await restoreState(...args).catch((caught: unknown) => caught);
  if (!isStartError(error)) throw new Error(`expected a StartError, got ${String(error)}`);
  return [error.code, error.message];
}

describe("backup and restore (S2)", () => {
  it("after a restore nothing is started that came due since the backup", async () => {
    const { dataDir, backup } = await backedUp();
    const now = NOON + HOUR;
    const restored = await restoreState({ dataDir, now: () => now }, { backup });
    expect(restored).toEqual({
      schedules: 1,
      before: join(dataDir, "mesh.db-before-20261013T130000Z"),
    });
    const bench = await startBench({ file: join(dataDir, "mesh.db"), now });
    expect(await created(bench)).toEqual([NOON + MINUTE]);
    const runs = await bench.mesh.runs({ schedule: "report" });
    expect(runs[0]).toMatchObject({ outcome: "expire", reason: "restored", count: 59 });
    await bench.advance(MINUTE);
    expect(await created(bench)).toEqual([NOON + MINUTE, now + MINUTE]);
  });

  it("what was there before is whole in its file, also after a server was killed", async () => {
    const file = join(temporaryFolder(), "mesh.db");
    const running = await startBench({ file });
    const backup = join(temporaryFolder(), "backup.db");
    await download(running, backup);
    await running.mesh.createJob("default", { kind: "Job", name: "last", image: IMAGE });
    const dataDir = temporaryFolder();
    for (const end of ["", "-wal"]) copyFileSync(file + end, join(dataDir, `mesh.db${end}`));
    const { before = "" } = await restoreState({ dataDir }, { backup });
    rmSync(`${before}-wal`, { force: true });
    const names = (await (await startBench({ file: before })).mesh.jobs("default")).map(
      ({ state }) => state.job.spec.name,
    );
    expect(names).toEqual(["last"]);
  });

  it("a copy that a killed server has left is removed by the next start", async () => {
    const dataDir = temporaryFolder();
    writeFileSync(join(dataDir, "mesh.db-copy"), "with secrets");
    const server = await startServer({ dataDir, dev: true, port: 0, log: "silent" });
    await server.stop();
    expect(readdirSync(dataDir)).not.toContain("mesh.db-copy");
  });

  it("with catchUp all of it is started", async () => {
    const { dataDir, backup } = await backedUp();
    const now = NOON + 5 * MINUTE;
    await restoreState({ dataDir, now: () => now }, { backup, catchUp: true });
    const bench = await startBench({ file: join(dataDir, "mesh.db"), now });
    expect(await created(bench)).toEqual([1, 2, 3, 4, 5].map((minute) => NOON + minute * MINUTE));
  });

  it("a copy that is made under load has every Job that was there, and harms no other", async () => {
    const dataDir = temporaryFolder();
    const backup = join(temporaryFolder(), "backup.db");
    const bench = await startBench({ file: join(dataDir, "mesh.db") });
    const create = (name: string) =>
      bench.mesh.createJob("default", { kind: "Job", name, image: IMAGE });
    for (let i = 0; i < 50; i += 1) await create(`before-${i}`);
    let isDone = false;
    const copying = Promise.all([download(bench, backup), download(bench, `${backup}-2`)]).finally(
      () => {
        isDone = true;
      },
    );
    let count = 0;
    while (!isDone) {
      await create(`during-${count}`);
      count += 1;
    }
    await copying;
    expect(count).toBeGreaterThan(10);
    const names = (file: string) => {
      const database = new DatabaseSync(file, { readOnly: true });
      const rows = database.prepare("select id from mesh_jobs order by created_at, id").all();
      database.close();
      return rows.map((row) => (row as { id: string }).id);
    };
    const during = names(backup).filter((name) => name.startsWith("during"));
    expect(names(backup).length - during.length).toBe(50);
    // One moment: no Job is missing before another that is there.
    expect(new Set(during)).toEqual(new Set(during.map((_, i) => `during-${i}`)));
    expect(readdirSync(dataDir).filter((name) => name.includes("copy"))).toEqual([]);
  });

  it("a server that runs keeps its state", async () => {
    const { dataDir, backup } = await backedUp();
    const server = await startServer({ dataDir, dev: true, port: 0, log: "silent" });
    try {
      expect((await restoreFails({ dataDir }, { backup }))[0]).toBe("data-dir.locked");
    } finally {
      await server.stop();
    }
  });

  it.each<[string, (file: string, backup: string) => void]>([
    ["text", (file) => writeFileSync(file, "no database at all, but text of some length")],
    ["an empty file", (file) => writeFileSync(file, "")],
    ["another program's database", (file) => new DatabaseSync(file).exec("create table t (x)")],
    [
      "half a backup",
      (file, backup) =>
        writeFileSync(file, readFileSync(backup).subarray(0, statSync(backup).size / 2)),
    ],
  ])("%s is refused, and the state stays as it was", async (_, write) => {
    const { dataDir, backup } = await backedUp();
    const bad = join(temporaryFolder(), "bad.db");
    write(bad, backup);
    const files = readdirSync(dataDir);
    const [code, message] = await restoreFails({ dataDir }, { backup: bad });
    expect([code, message]).toEqual([
      "restore.unusable",
      expect.stringContaining(`${bad} is not a valid server backup`),
    ]);
    expect(readdirSync(dataDir)).toEqual(files);
  });

  it("a folder that has lost its database gets the backup", async () => {
    const { backup } = await backedUp();
    const dataDir = join(temporaryFolder(), "new");
    expect(await restoreState({ dataDir }, { backup })).toEqual({ schedules: 1 });
    expect(statSync(join(dataDir, "mesh.db")).mode & 0o077).toBe(0);
    const [code] = await restoreFails({ dataDir }, { backup: "/nowhere" });
    expect(code).toBe("restore.unusable");
  });

  it("says what is missing", async () => {
    expect((await restoreFails({}, {}))[0]).toBe("config.invalid");
    expect((await restoreFails({ dataDir: "x" }, {}))[0]).toBe("config.invalid");
    const notPostgres = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
    onTestFinished(() => void notPostgres.close());
    await once(notPostgres, "listening");
    const { port } = notPostgres.address() as AddressInfo;
    const postgres = { databaseUrl: `postgres://127.0.0.1:${port}/x` };
    expect((await restoreFails(postgres, { backup: "x" }))[1]).toContain("PostgreSQL");
    expect((await restoreFails(postgres, {}))[0]).toBe("database.unusable");
  });
});

it("a server on PostgreSQL says that pg_dump makes its backups", async () => {
  const database = { isPostgres: true } as Database;
  await expect(backUp(database)).rejects.toMatchObject({ error: { code: "backup.postgres" } });
});

it("a copy that would fill the server's disk is not begun", async () => {
  const file = join(temporaryFolder(), "mesh.db");
  const exec = async () => [{ file, bytes: 2 ** 60 }];
  const database = { isPostgres: false, exec } as unknown as Database;
  await expect(backUp(database)).rejects.toThrow(
    /not enough disk space in the data folder\nhelp: free/,
  );
  expect(readdirSync(dirname(file))).toEqual([]);
});
