import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createJob, type JobSpec } from "@mesh/jobs";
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

  it("have the default limits that the manual lists", () => {
    const page = new URL("../../../../docs/reference/limits.md", import.meta.url);
    const rows = readFileSync(page, "utf8").split("\n");
    const cells = (limit: string) => rows.find((row) => row.startsWith(`| ${limit}`))?.split(" | ");
    const { defaults } = settingsOf({ ...LEAST, engine: RAW, dataDir: folder });
    const spec: JobSpec = { name: "j", image: "i" };
    const { state } = createJob(spec, { jobId: "j", namespace: "n", now: 0 });
    const { cpu, memory } = state.job.spec.resources ?? {};
    const starting = (value: string) => expect.stringMatching(`^\`${value}\``);
    expect(["cpu", "memory", "processes and"].map((limit) => cells(limit)?.slice(1, 3))).toEqual([
      [starting(`${cpu}`), starting(`${defaults.cpuMillicores / 1000}`)],
      [starting(`${memory}`), starting(`${defaults.memoryBytes / 2 ** 20}Mi`)],
      [`${defaults.pids}`, `${defaults.pids}`],
    ]);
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
