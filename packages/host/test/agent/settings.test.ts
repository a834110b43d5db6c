import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { settingsOf } from "../../src/agent/config.ts";
import { startAgent } from "../../src/agent/start-agent.ts";

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "mesh-settings-"));
});

afterEach(() => rmSync(folder, { recursive: true, force: true }));

const LEAST = { node: "n1", serverUrl: "http://127.0.0.1:7373" };
const RAW = { kind: "raw-exec" } as const;

describe("the settings of a host", () => {
  it("allow raw-exec only where it was chosen, also where no engine responds (R7)", async () => {
    const config = { ...LEAST, dataDir: join(folder, "data") };
    const docker = { kind: "docker", socketPath: "/e.sock" } as const;
    expect(settingsOf({ ...config, engine: docker }).bound.rawExec).toBe(false);
    expect(settingsOf({ ...config, engine: RAW }).bound.rawExec).toBe(true);
    const started = startAgent({ ...config, engine: docker, log: "silent" });
    await expect(started).rejects.toMatchObject({ code: "engine.unreachable" });
  });

  it.each([
    [undefined, 1024],
    [64, 64],
    [4096, 4096],
  ])("give containers the process limit of the policy: %s", (pids, expected) => {
    const config = { ...LEAST, engine: RAW, dataDir: folder, bound: { maximum: { pids } } };
    expect(settingsOf(config).defaults.pids).toBe(expected);
  });

  it.each([
    ["https://index.docker.io/v1/", "docker.io", true],
    ["ghcr.io/acme", "ghcr.io", false],
  ])("with the registry %s allow all of %s: %s", (written, registry, isAllowed) => {
    const config = { ...LEAST, engine: RAW, dataDir: folder, bound: { registries: [written] } };
    expect(settingsOf(config).bound.registries?.includes(registry)).toBe(isAllowed);
  });

  it("refuse a name that no node can have, and a data folder that cannot be made", () => {
    const config = { ...LEAST, engine: RAW, dataDir: folder };
    expect(() => settingsOf({ ...config, node: "No Node" })).toThrow(/is not a valid node name/);
    const file = join(folder, "file");
    writeFileSync(file, "");
    expect(() => settingsOf({ ...config, dataDir: join(file, "data") })).toThrow(
      /cannot be written/,
    );
  });

  it("make two hosts of two data folders on one engine, and always the same of one", () => {
    const host = (name: string) =>
      settingsOf({ ...LEAST, engine: RAW, dataDir: join(folder, name) }).host;
    expect(host("a")).toBe(host("a"));
    expect(host("a")).not.toBe(host("b"));
  });
});
