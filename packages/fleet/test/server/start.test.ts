import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { DatabaseSync } from "node:sqlite";
import { createClient } from "@mesh/protocol";
import { systemZones } from "@mesh/zones";
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import packageFile from "../../package.json" with { type: "json" };
import {
  isStartError,
  type RunningServer,
  type ServerConfig,
  startServer,
} from "../../src/index.ts";
import { IMAGE, MINUTE, NOON, SECOND, temporaryFolder } from "../support/harness.ts";

const running: RunningServer[] = [];

afterEach(async () => {
  for (const server of running.splice(0)) await server.stop();
});

async function start(config: Partial<ServerConfig> = {}): Promise<RunningServer> {
  const dataDir = temporaryFolder();
  const server = await startServer({ dataDir, dev: true, port: 0, log: "silent", ...config });
  running.push(server);
  return server;
}

async function startFails(config: Partial<ServerConfig>): Promise<[string, string, string]> {
  const error = await start(config).then(
    () => undefined,
    (caught: unknown) => caught,
  );
  if (!isStartError(error)) throw new Error(`expected a StartError, got ${String(error)}`);
  expect(error.message).not.toContain("\n");
  return [error.code, error.message, error.help];
}

describe("starting", () => {
  it("with nothing configured a schedule has a run within its minute (S8)", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "Date"], now: NOON + 30 * SECOND });
    try {
      const server = await start();
      const mesh = createClient({ baseUrl: server.url, fetch });
      await mesh.createCronJob("default", {
        kind: "CronJob",
        name: "report",
        schedule: "* * * * *",
        jobTemplate: { image: IMAGE },
      });
      let [job] = await mesh.jobs("default");
      while (job === undefined) {
        await vi.advanceTimersByTimeAsync(SECOND);
        [job] = await mesh.jobs("default");
      }
      expect(job.state.job.spec.name).toBe("report-202610131201");
      expect(job.origin?.occurrenceAt).toBe(NOON + MINUTE);
      expect(job.state.job.createdAt - NOON - MINUTE).toBeLessThan(MINUTE);
    } finally {
      vi.useRealTimers();
    }
  });

  it("responds at its URL, with the zone data's release", async () => {
    const server = await start();
    const health = await createClient({ baseUrl: server.url, fetch }).health();
    expect(health).toMatchObject({
      status: "ok",
      version: packageFile.version,
      zoneData: systemZones().version,
      devMode: true,
    });
    expect(server.zoneData).toBe(systemZones().version);
    expect(server.url).toBe(`http://127.0.0.1:${server.port}`);
  });

  it("a second server on one data folder is refused, and takes over once the first has stopped", async () => {
    const dataDir = temporaryFolder();
    const first = await start({ dataDir });
    const [code, message, help] = await startFails({ dataDir });
    expect([code, message]).toEqual([
      "data-dir.locked",
      `another server uses the data folder ${dataDir}`,
    ]);
    expect(help).toContain("stop that server");
    await first.stop();
    await start({ dataDir });
  });

  it("a port in use is reported as such, and the folder is free again", async () => {
    const taken = createServer().listen(0, "127.0.0.1");
    await new Promise((resolve) => taken.once("listening", resolve));
    const { port } = taken.address() as { port: number };
    const dataDir = temporaryFolder();
    const [code, message] = await startFails({ port, dataDir });
    taken.close();
    expect([code, message]).toEqual(["listen.in-use", `port ${port} of 127.0.0.1 is in use`]);
    await start({ dataDir });
  });

  it("a data folder that cannot be made is reported as such", async () => {
    const file = `${temporaryFolder()}/file`;
    writeFileSync(file, "");
    const [code, message] = await startFails({ dataDir: `${file}/data` });
    expect(code).toBe("data-dir.not-writable");
    expect(message).toContain(`${file}/data`);
  });

  it("a state file that is no database is reported as such, and left as it is", async () => {
    const dataDir = temporaryFolder();
    writeFileSync(`${dataDir}/mesh.db`, "no database at all, but text of some length");
    const [code, message] = await startFails({ dataDir });
    expect(code).toBe("data-dir.damaged");
    expect(message).toContain("not a database");
    expect(readFileSync(`${dataDir}/mesh.db`, "utf8")).toMatch(/^no database/);
  });

  it("a folder whose database is gone does not silently start empty", async () => {
    const dataDir = temporaryFolder();
    await (await start({ dataDir })).stop();
    rmSync(`${dataDir}/mesh.db`);
    const [code, message] = await startFails({ dataDir });
    expect([code, message]).toEqual([
      "data-dir.damaged",
      `${dataDir}/mesh.db is missing from a data folder that had one`,
    ]);
  });

  it("state of a newer version is reported as such, and left as it is", async () => {
    const dataDir = temporaryFolder();
    await (await start({ dataDir })).stop();
    const db = new DatabaseSync(`${dataDir}/mesh.db`);
    db.exec("insert into mesh_fleet_steps values (99)");
    db.close();
    expect((await startFails({ dataDir }))[0]).toBe("data-dir.newer");
  });

  it("others may not read the state, secrets are in it", async () => {
    const dataDir = `${temporaryFolder()}/data`;
    await start({ dataDir });
    expect(statSync(dataDir).mode & 0o777).toBe(0o700);
    for (const file of readdirSync(dataDir).filter((name) => name.startsWith("mesh.db"))) {
      expect(statSync(`${dataDir}/${file}`).mode & 0o077, file).toBe(0);
    }
  });

  it.each<[string, Partial<ServerConfig>, string]>([
    ["no operator's token outside dev mode", { dev: false }, "auth.missing"],
    ["dev mode beyond loopback", { host: "0.0.0.0" }, "auth.dev-not-loopback"],
    ["dev mode on a name", { host: "example.org" }, "auth.dev-not-loopback"],
    ["a token that is too short to be secret", { operatorToken: "short" }, "config.invalid"],
    ["a token with a space", { operatorToken: "0123456789 abcdefgh" }, "config.invalid"],
    [
      "one token for two",
      { operatorToken: "0123456789abcdef", nodeTokens: { a: "0123456789abcdef" } },
      "config.invalid",
    ],
    ["a port that is none", { port: 70_000 }, "config.invalid"],
    ["an empty data folder", { dataDir: "" }, "config.invalid"],
    ["a lease of no time", { leaseSeconds: 0 }, "config.invalid"],
    ["an unknown setting", { tlss: true } as object, "config.invalid"],
    ["a receiver without an address", { notify: [{ url: "hooks.example" }] }, "config.invalid"],
    [
      "a receiver of an unknown type",
      { notify: [{ url: "http://a", on: ["x" as never] }] },
      "config.invalid",
    ],
    ["two places for the state", { databaseUrl: "postgres://x" }, "config.invalid"],
  ])("%s is refused with help", async (_, config, code) => {
    const [found, message, help] = await startFails(config);
    expect(found).toBe(code);
    expect(message.length).toBeGreaterThan(10);
    expect(help.length).toBeGreaterThan(10);
  });

  it("stopping completes open requests, and stopping again does nothing", async () => {
    const server = await start();
    const mesh = createClient({ baseUrl: server.url, fetch });
    const pending = mesh.events({ after: 0, waitSeconds: 20 });
    await mesh.health();
    await server.stop();
    expect(await pending).toEqual([]);
    await server.stop();
  });

  it("a client that goes away leaves nothing waiting", async () => {
    const server = await start();
    const mesh = createClient({ baseUrl: server.url, fetch });
    const gone = new AbortController();
    const pending = mesh.events({ after: 0, waitSeconds: 20, signal: gone.signal });
    await mesh.health();
    gone.abort();
    await expect(pending).rejects.toThrow();
    // A stop that waited for the request would give up only after a time that now never passes.
    vi.useFakeTimers({ toFake: ["performance"] });
    onTestFinished(() => void vi.useRealTimers());
    await expect(server.stop()).resolves.toBeUndefined();
  });
});
