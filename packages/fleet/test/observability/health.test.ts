import { chmodSync, renameSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { createClient, type HealthView, type MeshClient } from "@mesh/protocol";
import { sqliteStore } from "@mesh/scheduler/sqlite";
import { afterEach, describe, expect, it, onTestFinished } from "vitest";
import { type RunningServer, startServer } from "../../src/index.ts";
import type { Fleet } from "../../src/model/fleet.ts";
import { openDisk } from "../../src/observability/health.ts";
import { openFleet } from "../../src/server/open-fleet.ts";
import {
  createVirtualClock,
  MINUTE,
  NOON,
  SECOND,
  startBench,
  temporaryFolder,
} from "../support/harness.ts";

const running: RunningServer[] = [];

afterEach(async () => {
  for (const server of running.splice(0)) await server.stop().catch(() => undefined);
});

async function startOnDisk(): Promise<{ mesh: MeshClient; url: string; file: string }> {
  const dataDir = temporaryFolder();
  const server = await startServer({ dataDir, dev: true, port: 0, log: "silent" });
  running.push(server);
  const mesh = createClient({ baseUrl: server.url, fetch });
  return { mesh, url: server.url, file: `${dataDir}/mesh.db` };
}

async function problemsOf({ mesh }: { readonly mesh: MeshClient }): Promise<readonly string[]> {
  const { status, problems } = await mesh.health();
  expect(status).toBe(problems.length === 0 ? "ok" : "failing");
  return problems;
}

describe("the health of a server (S9)", () => {
  it("names each controller, with when it has last finished a pass", async () => {
    const startedAt = Date.now();
    const { mesh } = await startOnDisk();
    const names = ["placing", "schedules", "leases", "deadlines", "waiting", "retention"];
    let health: HealthView;
    do health = await mesh.health();
    while (health.controllers.some(({ lastPassAt }) => lastPassAt === undefined));
    expect(health.controllers.map(({ name }) => name)).toEqual(names);
    expect(health).toMatchObject({ status: "ok", problems: [] });
    expect(health.freeBytes).toBeGreaterThan(0);
    for (const { lastPassAt = 0 } of health.controllers)
      expect(lastPassAt).toBeGreaterThanOrEqual(startedAt);
  });

  it("writes for it, but once a second at most, however often it is asked", async () => {
    const bench = await startBench();
    const writes = async () => {
      const probes = bench.fleet.database.table("probes");
      const [row] = await bench.fleet.database.exec(`select at from ${probes}`, []);
      return row?.at;
    };
    expect(await bench.mesh.health()).toMatchObject({ lastWriteAt: NOON });
    bench.clock.pass(SECOND - 1);
    await Promise.all([1, 2, 3].map(() => bench.mesh.health()));
    expect(await writes()).toBe(NOON);
    bench.clock.pass(1);
    expect(await bench.mesh.health()).toMatchObject({ lastWriteAt: NOON + SECOND });
    expect(await writes()).toBe(NOON + SECOND);
  });

  it("a controller that hangs is named after a minute, whatever the clock says", async () => {
    const bench = await startBench();
    void bench.fleet.health.watch("placing", () => new Promise(() => undefined))();
    bench.clock.step(-10 * MINUTE);
    bench.clock.pass(MINUTE);
    expect(await problemsOf(bench)).toEqual([]);
    bench.clock.pass(SECOND);
    expect(await problemsOf(bench)).toEqual([
      "the controller placing has finished no pass for 61 s; restart the server if this persists",
    ]);
  });

  it("a controller that only fails is named with what it fails with, until it succeeds", async () => {
    const bench = await startBench();
    let isBroken = true;
    const pass = bench.fleet.health.watch("leases", async () => {
      if (isBroken) throw new Error("no such table");
      return undefined;
    });
    await expect(pass()).rejects.toThrow("no such table");
    bench.clock.pass(61 * SECOND);
    expect(await problemsOf(bench)).toEqual([
      "the controller leases has finished no pass for 61 s; it fails with: no such table",
    ]);
    isBroken = false;
    await pass();
    expect(await problemsOf(bench)).toEqual([]);
  });
});

describe("a state that is not as it should be (S9)", () => {
  /** Lets the database have no more pages, and the probe need some. */
  async function fillDisk({ database }: Fleet): Promise<void> {
    const probes = database.table("probes");
    await database.exec("create table filler (bytes blob)", []);
    await database.exec(
      `create trigger grows before insert on ${probes}
       begin insert into filler values (randomblob(100000)); end`,
      [],
    );
    await database.exec("pragma max_page_count = 1", []);
  }

  it("a full disk is named, and is well again once there is room", async () => {
    const store = sqliteStore(`${temporaryFolder()}/mesh.db`);
    const { elapsed, pass } = createVirtualClock(NOON);
    const settings = { leaseSeconds: 30, ceilings: {} };
    const fleet = await openFleet({ store, settings, elapsed });
    onTestFinished(fleet.stop);
    await fillDisk(fleet);
    expect((await fleet.health.read()).problems).toEqual([
      "the database is not writable: SQLite: database or disk is full; free disk space: nothing was stored",
    ]);
    await fleet.database.exec("pragma max_page_count = 1000000", []);
    pass(SECOND);
    expect(await fleet.health.read()).toMatchObject({ status: "ok", problems: [] });
  });

  it("a disk with less room than the bound is named before it is full", async () => {
    const { file } = await startOnDisk();
    const disk = openDisk(file, Number.MAX_SAFE_INTEGER);
    const { problems, freeBytes } = disk.inspect();
    disk.close();
    const free = Math.floor(freeBytes / 1024 ** 2);
    expect(problems).toEqual([
      `the disk of mesh.db has ${free} MiB left, less than 8589934591 MiB; free space`,
    ]);
  });

  it.each<[string, (file: string) => void, string]>([
    ["deleted", (file) => rmSync(file), "mesh.db was deleted; stop the server and restore it"],
    ["replaced", replace, "mesh.db was replaced; stop the server and restore it"],
    [
      "bereft of its log",
      (file) => rmSync(`${file}-wal`),
      "mesh.db-wal was deleted; restart the server",
    ],
    ["overwritten", (file) => writeFileSync(file, "no database".repeat(1e4)), "was overwritten"],
    ["emptied", (file) => truncateSync(file), "was overwritten and is not a database; restore it"],
    ["made read-only", (file) => chmodSync(file, 0o444), "is read-only; let the server write to"],
  ])("a file that was %s under the running server is named", async (_, harm, text) => {
    const server = await startOnDisk();
    expect(await problemsOf(server)).toEqual([]);
    harm(server.file);
    expect((await problemsOf(server))[0]).toContain(text);
    expect((await fetch(`${server.url}/v1/health`)).status).toBe(503);
  });

  function replace(file: string): void {
    renameSync(file, `${file}.old`);
    writeFileSync(file, "SQLite format 3\0");
  }
});
