import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  appendFileSync,
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import type { Engine, Labels, Printed } from "../../../src/engine/engine.ts";
import { COPY } from "../../../src/engine/raw-exec/copier.ts";
import { rawExecEngine } from "../../../src/engine/raw-exec/engine.ts";
import { lastOutput } from "../../../src/engine/raw-exec/output-files.ts";
import { systemClock } from "../../../src/runtime/clock.ts";
import { POLL } from "../../support/shell-programs.ts";

const MiB = 1024 * 1024;
const ID = "one";
const SERVICE = { "mesh.kind": "service" };
const UNTIL_GO = "until [ -e go ]; do sleep 0.05; done";
const isLinux = process.platform === "linux";
const forever = new AbortController().signal;
let folder: string;
let engine: Engine;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "mesh-raw-"));
  engine = rawExecEngine({ directory: folder, clock: systemClock() });
});

afterEach(async () => {
  vi.unstubAllEnvs();
  await engine.remove(ID);
  rmSync(folder, { recursive: true, force: true });
});

const fileOf = (...names: string[]) => join(folder, ID, ...names);
const go = () => writeFileSync(fileOf("work", "go"), "");
const burst = (bytes: number) => `head -c ${bytes} /dev/zero`;
const untilTail = (end: string) =>
  expect.poll(() => engine.outputTail(ID, end.length), POLL).toBe(end);
const outputFiles = () =>
  readdirSync(fileOf())
    .filter((name) => name.startsWith("output"))
    .map((name) => statSync(fileOf(name)));
const storedBytes = () => outputFiles().reduce((sum, { size }) => sum + size, 0);

async function run(script: string, labels: Labels = {}) {
  await engine.create({
    name: ID,
    labels,
    image: "unused",
    command: ["sh", "-c", script],
    environment: {},
    uid: process.getuid?.() ?? 0,
    gid: process.getgid?.() ?? 0,
    mounts: [],
    memoryBytes: 1,
    cpuMillicores: 1,
    pids: 1,
  });
  await engine.start(ID);
}

async function follow(from?: string) {
  const all: Printed[] = [];
  await engine.follow(ID, (printed) => all.push(printed), { from, signal: forever });
  return {
    bytes: Buffer.concat(all.map(({ bytes }) => bytes)),
    missed: all.reduce((sum, { missed = 0 }) => sum + missed, 0),
    next: all.at(-1)?.next,
  };
}

function replaceDd(script: string) {
  mkdirSync(join(folder, "bin"));
  writeFileSync(join(folder, "bin", "dd"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  vi.stubEnv("PATH", `${join(folder, "bin")}:${process.env.PATH}`);
}

/** Starts a daemon that outlives the command. Its script can use `$T`, the test's folder. */
async function runDaemon(script: string) {
  const daemon = `T='${folder}' setsid sh -c 'printf $$; touch go; ${script}'`;
  await run(`${daemon} & ${UNTIL_GO}`);
  await engine.wait(ID, forever);
  const pid = Number(await engine.outputTail(ID, 10));
  expect(pid).toBeGreaterThan(1);
  onTestFinished(() => void process.kill(pid, "SIGKILL"));
}

describe("the output of a raw-exec command", { timeout: 60_000 }, () => {
  it.each([
    { kind: "Job", labels: {}, limit: 140 * MiB },
    { kind: "service", labels: SERVICE, limit: 28 * MiB },
  ])("of a $kind takes at most $limit bytes without an agent", async ({ labels, limit }) => {
    await run(`${burst(200_000_000)}; printf end; ${UNTIL_GO}`, labels);
    await untilTail("end");
    expect(storedBytes()).toBeLessThanOrEqual(limit);
    expect(new Set(outputFiles().map(({ mode }) => mode & 0o777))).toEqual(new Set([0o600]));
  });

  it("keeps the start and end of a flood, and counts what is between", async () => {
    await run(`printf start; ${burst(200_000_000)}; printf end`);
    await engine.wait(ID, forever);
    const { bytes, missed } = await follow();
    expect(`${bytes.subarray(0, 5)} ${bytes.subarray(-3)}`).toBe("start end");
    expect(missed).toBeGreaterThan(0);
    expect(bytes.length + missed).toBe(200_000_008);
  });

  it("is whole if 100 MB are unread, and takes less space once it is read", async () => {
    await run(burst(100_000_000));
    await engine.wait(ID, forever);
    expect((await follow()).bytes.length).toBe(100_000_000);
    expect(storedBytes()).toBeLessThanOrEqual(42 * MiB);
  });

  it("is in order when it is read during rotations, and resumes at any position", async () => {
    const script = "seq -f %099g 300000";
    const expected = execFileSync("sh", ["-c", script], { maxBuffer: 40 * MiB });
    await run(script);
    expect((await follow()).bytes.equals(expected)).toBe(true);
    for (const position of [5, 15_000_000, expected.length]) {
      expect((await follow(String(position))).bytes.equals(expected.subarray(position))).toBe(true);
    }
  });

  it("is bounded across the restarts of a service", async () => {
    await run(burst(2 * MiB), SERVICE);
    for (let count = 0; count < 16; count += 1) {
      await engine.wait(ID, forever);
      await engine.start(ID);
    }
    await engine.wait(ID, forever);
    expect(storedBytes()).toBeLessThanOrEqual(28 * MiB);
    expect((await follow()).next).toBe(String(34 * MiB));
  });

  it("is stored while a line is unfinished", async () => {
    await run(`printf a; ${UNTIL_GO}; printf b; exec sleep 600`);
    await untilTail("a");
    go();
    await untilTail("ab");
  });

  it.runIf(isLinux)("survives a `dd` that truncates at its offset, as in uutils", async () => {
    replaceDd(`/bin/dd "$@"
      read -r _ offset </proc/$$/fdinfo/1
      case "$*" in *notrunc*) ;; *) truncate -s "$offset" output ;; esac`);
    await run("[ -e ../ran ] || printf first; touch ../ran", SERVICE);
    await engine.wait(ID, forever);
    await engine.start(ID);
    await engine.wait(ID, forever);
    expect(String((await follow()).bytes)).toBe("first");
  });

  it("has a tail that spans a rotation", async () => {
    await run("printf end");
    await engine.wait(ID, forever);
    writeFileSync(fileOf("output.100"), "at the ");
    expect(await engine.outputTail(ID, 7)).toBe("the end");
  });

  it("is trimmed if the command writes to the file itself, as in version 0.2.0", async () => {
    await run(UNTIL_GO);
    const ended = engine.wait(ID, forever);
    appendFileSync(fileOf("output"), "end".padStart(20 * MiB));
    await expect.poll(storedBytes, POLL).toBe(MiB);
    go();
    await ended;
    expect(await engine.outputTail(ID, 3)).toBe("end");
    expect((await follow()).missed).toBe(19 * MiB);
  });

  it("resumes at the start of a file that was truncated", async () => {
    await run("printf end");
    await engine.wait(ID, forever);
    expect(await follow("17000000")).toEqual({ bytes: Buffer.from("end"), missed: 0, next: "3" });
  });

  it("has one notice of a full disk, even if another agent resumes it", async () => {
    await run("echo a; touch ../dropped");
    const { bytes, next } = await follow();
    expect(String(bytes)).toContain("the node's disk was full");
    expect(String((await follow(next)).bytes)).toBe("");
  });

  it("is trimmed at a restart if an earlier version left a long file", async () => {
    await run("true", SERVICE);
    await engine.wait(ID, forever);
    appendFileSync(fileOf("output"), Buffer.alloc(20 * MiB));
    await engine.start(ID);
    expect(storedBytes()).toBe(MiB);
  });

  it("arrives if `dd` fails to start once", async () => {
    replaceDd('[ -e failed ] || [ ! -e output ] && exec /bin/dd "$@"; touch failed; exit 126');
    await run("printf end");
    expect(String((await follow()).bytes)).toBe("end");
  });

  it.runIf(isLinux).each([
    ["overwrites the file", "cat >/dev/stdout"],
    ["rejects its options", "exit 1"],
  ])("is not left to a `dd` that %s", async (_, script) => {
    replaceDd(`[ -e output ] && exec /bin/dd "$@"; ${script}`);
    const message = expect.stringContaining("dd cannot append to a file");
    await expect(run("true")).rejects.toMatchObject({ code: "refused", message });
  });

  it("needs its tools, and a node without one refuses the start", async () => {
    for (const tool of ["sh", "mkfifo"]) symlinkSync("/bin/sh", join(folder, tool));
    vi.stubEnv("PATH", folder);
    const message = expect.stringContaining("dd is not on the agent's PATH");
    await expect(run("true")).rejects.toMatchObject({ code: "refused", message });
  });

  it.runIf(isLinux)("is copied and rotated after the process limit was reached", async () => {
    // The limit does not apply to root.
    const user = process.getuid?.() === 0 ? { uid: 100_001, gid: 100_001 } : {};
    chmodSync(folder, 0o777);
    writeFileSync(join(folder, "spec.json"), "");
    const env = { PATH: process.env.PATH, SCRIPT: COPY, LIMIT: "9" };
    const command = ["--nproc=1:", "/bin/sh", "-c", COPY];
    const copier = spawn("prlimit", command, { ...user, cwd: folder, env });
    onTestFinished(() => void copier.kill("SIGKILL"));
    copier.stdin.end(Buffer.alloc(15 * MiB));
    expect(String(await once(copier.stderr, "data"))).toContain("fork");
    const limit = execFileSync("prlimit", ["--nproc", "--raw", "--noheadings", "--output=SOFT"]);
    execFileSync("prlimit", [`--pid=${copier.pid}`, `--nproc=${String(limit).trim()}:`], user);
    await once(copier, "exit");
    expect(lastOutput({ folder }, 16 * MiB).length).toBe(15 * MiB);
    expect(statSync(join(folder, "output")).size).toBeLessThanOrEqual(5 * MiB);
  });

  it.runIf(isLinux)("of a daemon does not prevent the removal, or end the daemon", async () => {
    const flood = `while [ ! -e stop ]; do ${burst(30 * MiB)} || exit; touch printed; done`;
    await runDaemon(`cd "$T"; ${UNTIL_GO}; ${flood}; touch survived; exec sleep 600`);
    writeFileSync(join(folder, "go"), "");
    await expect.poll(() => existsSync(join(folder, "printed")), POLL).toBe(true);
    await engine.remove(ID);
    writeFileSync(join(folder, "stop"), "");
    await expect.poll(() => existsSync(join(folder, "survived")), POLL).toBe(true);
    expect(existsSync(fileOf())).toBe(false);
  });
});
