import { spawn } from "node:child_process";
import {
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import type { ContainerSpec, Engine } from "../../../src/engine/engine.ts";
import { createCgroup, removeCgroup } from "../../../src/engine/raw-exec/cgroup.ts";
import { rawExecEngine } from "../../../src/engine/raw-exec/engine.ts";
import { findProcess, processLine } from "../../../src/engine/raw-exec/processes.ts";
import { bootId, readProcess, readTree } from "../../../src/engine/raw-exec/state-files.ts";
import { systemClock } from "../../../src/runtime/clock.ts";
import { POLL } from "../../support/shell-programs.ts";

const isLinux = process.platform === "linux";
const probe = createCgroup();
if (probe !== undefined) removeCgroup(probe);
const hasCgroups = probe !== undefined;

const forever = new AbortController().signal;
let folder: string;
let engine: Engine;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "mesh-raw-"));
  engine = connect();
});

afterEach(async () => {
  for (const { id } of await engine.list({})) await engine.remove(id);
  rmSync(folder, { recursive: true, force: true });
});

const connect = (): Engine => rawExecEngine({ directory: folder, clock: systemClock() });
const fileOf = (...names: string[]): string => join(folder, "one", ...names);
const isAlive = (pid: number): boolean => findProcess({ pid, startTime: undefined }) !== undefined;
const go = (): void => writeFileSync(fileOf("work", "go"), "");

const UNTIL_GO = "until [ -e go ]; do sleep 0.05; done";
/** Prints its pid, and ignores SIGTERM. */
const STUBBORN = `sh -c 'trap "" TERM; echo $$; exec sleep 600'`;

function specOf(script: string): ContainerSpec {
  return {
    name: "one",
    labels: {},
    image: "unused",
    command: ["sh", "-c", script],
    environment: {},
    // A root agent runs the command as this user.
    uid: 100_000,
    gid: 100_000,
    mounts: [],
    memoryBytes: 1,
    cpuMillicores: 1,
    pids: 1,
  };
}

async function run(script: string, on = engine): Promise<string> {
  const id = await on.create(specOf(script));
  await on.start(id);
  return id;
}

function printedPid(id: string): Promise<number> {
  return vi.waitFor(async () => {
    const output = await engine.outputTail(id, 4096);
    expect(output).toMatch(/^\d+\n/);
    return Number.parseInt(output, 10);
  }, POLL);
}

/** Makes the run one of an agent that cannot create cgroups. */
function forgetCgroup(): void {
  const { cgroup, ...started } = JSON.parse(readFileSync(fileOf("started"), "utf8"));
  writeFileSync(fileOf("started"), JSON.stringify(started));
  if (cgroup !== undefined) onTestFinished(() => removeCgroup(cgroup));
}

describe.each([
  { what: "another process group", prefix: "timeout 600", cgroup: false, runs: isLinux },
  { what: "another session, given a cgroup", prefix: "setsid", cgroup: true, runs: hasCgroups },
])("a process in $what", ({ prefix, cgroup, runs }) => {
  const start = async (script: string): Promise<{ id: string; pid: number }> => {
    const id = await run(script);
    if (!cgroup) forgetCgroup();
    return { id, pid: await printedPid(id) };
  };

  it.runIf(runs)("gets SIGTERM and the grace period before the end is reported", async () => {
    const work = `trap "echo term; ${UNTIL_GO}; exit" TERM; echo $$; while :; do sleep 0.05; done`;
    const { id, pid } = await start(`${prefix} sh -c '${work}' & wait`);
    const stopped = engine.stop(id, 600);
    await expect.poll(() => engine.outputTail(id, 4096), POLL).toContain("term\n");
    expect(await connect().inspect(id)).toMatchObject({ phase: "running" });
    go();
    await stopped;
    expect(isAlive(pid)).toBe(false);
    expect(await engine.inspect(id)).toMatchObject({ exit: { exitCode: 143 } });
  });

  it.runIf(runs)("is killed after the grace period, also by a restarted agent", async () => {
    const { id, pid } = await start(`${prefix} ${STUBBORN} & wait`);
    const next = connect();
    await next.stop(id, 0);
    expect(isAlive(pid)).toBe(false);
    expect(await next.inspect(id)).toMatchObject({ exit: { exitCode: 137 } });
  });
});

describe.runIf(isLinux)("a command that ends by itself", () => {
  const start = async (script: string): Promise<{ id: string; pid: number }> => {
    const id = await run(script);
    return { id, pid: await printedPid(id) };
  };

  it("has other process groups killed before its failure is reported", async () => {
    const { id, pid } = await start(`timeout 600 ${STUBBORN} & ${UNTIL_GO}; exit 6`);
    go();
    expect(await connect().wait(id, forever)).toMatchObject({ exit: { exitCode: 6 } });
    expect(isAlive(pid)).toBe(false);
  });

  it("succeeds only when its other process groups have ended", async () => {
    const { id } = await start(`timeout 600 sh -c 'echo $$; ${UNTIL_GO}; echo finished' &`);
    const ended = engine.wait(id, forever);
    await expect.poll(() => engine.outputTail(id, 4096), POLL).toContain("waiting for");
    go();
    expect(await ended).toMatchObject({ exit: { exitCode: 0 } });
    expect(await engine.outputTail(id, 9)).toBe("finished\n");
  });

  it.each([0, 6])("with code %i leaves a daemon running, as cron does", async (exitCode) => {
    const { id, pid } = await start(`setsid ${STUBBORN} & ${UNTIL_GO}; exit ${exitCode}`);
    onTestFinished(() => void process.kill(pid, "SIGKILL"));
    const { cgroup = fileOf("absent") } = readTree({ folder: fileOf() }) ?? {};
    go();
    expect(await engine.wait(id, forever)).toMatchObject({ exit: { exitCode } });
    await engine.remove(id);
    expect([isAlive(pid), existsSync(cgroup)]).toEqual([true, false]);
  });
});

it.runIf(hasCgroups)("a cgroup is emptied and removed even if the supervisor dies", async () => {
  const id = await run(`setsid ${STUBBORN} & wait`);
  const pid = await printedPid(id);
  const tree = readTree({ folder: fileOf() });
  if (tree?.cgroup === undefined) throw new Error("expected a cgroup");
  process.kill(tree.leader.pid, "SIGKILL");
  expect(await connect().wait(id, forever)).toMatchObject({ exit: { kind: "unknown" } });
  expect([isAlive(pid), existsSync(tree.cgroup)]).toEqual([false, false]);
});

describe.runIf(isLinux)("a state folder without a cgroup or a copier, as of version 0.2.0", () => {
  async function adopt(script: string, lineOf = processLine) {
    const id = await engine.create(specOf(script));
    const output = openSync(fileOf("output"), "a");
    const leader = spawn("sh", ["-c", script], { detached: true, stdio: ["pipe", output, output] });
    closeSync(output);
    writeFileSync(fileOf("started"), JSON.stringify({ at: 1, boot: bootId() }));
    writeFileSync(fileOf("pid"), lineOf(leader.pid ?? 0));
    return { id, leader, pid: await printedPid(id) };
  }

  it("has its whole session stopped, even if the leader ends first", async () => {
    const { id, pid } = await adopt(`timeout 600 ${STUBBORN} & wait`);
    await engine.stop(id, 1);
    expect(isAlive(pid)).toBe(false);
  });

  it("does not claim a later session with the same id", async () => {
    const earlier = (pid: number): string => `${pid} ${pid} (sh) S${" 1".repeat(30)}\n`;
    const { id, leader, pid } = await adopt("echo $$; read line", earlier);
    await engine.stop(id, 0);
    await engine.remove(id);
    expect(isAlive(pid)).toBe(true);
    leader.stdin?.end();
  });
});

describe("an exit with code 0 after a signal", () => {
  it("is an interruption if the agent was down too, as in a shutdown", async () => {
    const id = await run("trap 'exit 0' TERM; echo $$; while :; do :; done");
    await printedPid(id);
    process.kill(-(readTree({ folder: fileOf() })?.leader.pid ?? Number.NaN), "SIGTERM");
    const next = connect();
    expect(await next.wait(id, forever)).toMatchObject({ exit: { exitCode: 0 } });
    expect(await next.wasInterrupted?.(id)).toBe(true);
  });

  it("is none for a script that stops its own helpers", async () => {
    const id = await run("trap '' TERM; kill 0");
    expect(await engine.wait(id, forever)).toMatchObject({ exit: { exitCode: 0 } });
    expect(await engine.wasInterrupted?.(id)).toBe(false);
  });
});

it("an exit without a signal is no interruption for the next agent", async () => {
  const id = await run("true");
  await engine.wait(id, forever);
  expect(await connect().wasInterrupted?.(id)).toBe(false);
});

it("a host without mkfifo is to blame for a failed start, and fails the probe", async () => {
  const id = await engine.create({ ...specOf(""), command: ["/bin/sh"] });
  await expect(engine.probeStart?.()).resolves.toBeUndefined();
  vi.stubEnv("PATH", folder);
  onTestFinished(() => void vi.unstubAllEnvs());
  await expect(engine.start(id)).rejects.toMatchObject({ code: "refused" });
  await expect(engine.probeStart?.()).rejects.toThrow("mkfifo");
});

it("a program whose lookup takes too long is not started", async () => {
  const clock = { ...systemClock(), after: (_: number, run: () => void) => instantly(run) };
  const impatient = rawExecEngine({ directory: folder, clock });
  await expect(run("true", impatient)).rejects.toThrow("sh cannot be looked up: no response");
  expect(await engine.inspect("one")).toEqual({ phase: "created" });
});

function instantly(run: () => void): () => void {
  queueMicrotask(run);
  return () => undefined;
}

describe("output", () => {
  it.each([
    ["echo b >/dev/stderr", "b\n"],
    ["echo b >>/dev/stderr", "b\n"],
    ["echo b >/dev/stdout", "b\n"],
    ["echo b | tee /dev/stdout", "b\nb\n"],
  ])("is complete and in order around `%s`", async (line, printed) => {
    const id = await run(`set -e; echo a; ${line}; echo c`);
    expect(await engine.wait(id, forever)).toMatchObject({ exit: { exitCode: 0 } });
    expect(await engine.outputTail(id, 4096)).toBe(`a\n${printed}c\n`);
  });

  it("includes what is printed in response to SIGTERM", async () => {
    const id = await run("trap 'seq 100000; exit 3' TERM; echo $$; while :; do sleep 0.05; done");
    await printedPid(id);
    await connect().stop(id, 600);
    expect(await engine.outputTail(id, 7)).toBe("100000\n");
  });

  it.runIf(isLinux)("that a daemon keeps open does not delay the end of a stop", async () => {
    const id = await run(`setsid ${STUBBORN} & wait`);
    forgetCgroup();
    const pid = await printedPid(id);
    const copier = readProcess({ folder: fileOf() }, "copier");
    await engine.stop(id, 0);
    expect(await engine.inspect(id)).toMatchObject({ phase: "exited" });
    process.kill(pid, "SIGKILL");
    await expect.poll(() => copier && isAlive(copier.pid), POLL).toBe(false);
  });
});
