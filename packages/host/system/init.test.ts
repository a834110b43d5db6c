import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import builds from "../src/engine/docker/init-builds.json" with { type: "json" };
import { initFor } from "../src/engine/docker/podman-init.ts";

// Runs the init of every architecture as process 1 of a PID namespace, the foreign ones in QEMU.

const QEMU_NAMES = { arm64: "aarch64", loong64: "loongarch64", ppc64: "ppc64le", x64: "x86_64" };
const WAIT = "echo ready; sleep 600 & wait";
const NOTICE = /^mesh-init: the container was stopped/;

describe.skipIf(!process.env.MESH_TEST_PODMAN).each(Object.keys(builds.programs))("%s", (arch) => {
  const isNative = arch === process.arch;
  let init: string[];
  beforeAll(() => {
    const folder = mkdtempSync(join(tmpdir(), "mesh-init-"));
    const path = join(folder, "init");
    writeFileSync(path, initFor(arch), { mode: 0o755 });
    const qemu = `qemu-${QEMU_NAMES[arch as keyof typeof QEMU_NAMES] ?? arch}`;
    init = isNative ? [path] : [qemu, path];
    return () => rmSync(folder, { recursive: true });
  });

  /** Sends `signal` from outside as soon as the program has printed. */
  async function run(command: string[], { signal = 0, mode = "standard" } = {}) {
    const child = spawn("unshare", ["--pid", "--kill-child", ...init, mode, ...command]);
    onTestFinished(() => void child.kill("SIGKILL"));
    const ending = Promise.all([once(child, "close"), text(child.stderr)]);
    if (signal !== 0) {
      await once(child.stdout, "data");
      const pid = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "utf8");
      process.kill(Number(pid), signal);
    }
    child.stdout.resume();
    const [[code], errors] = await ending;
    return { code, errors };
  }

  it.each([
    ["exits with 0", "true", 0],
    ["exits with 3", "exit 3", 3],
    ["is killed", "kill -KILL $$", 137],
    ["outlives an orphan", "(sh -c 'exit 5' &); sleep 0.1", 0],
    ["signals process 1", "trap 'exit 0' TERM; kill 1; sleep 600 & wait", 0],
    ["ignores its signal to its own group", `trap "trap '' TERM; kill 0" EXIT; sleep 600 &`, 0],
    ["signals its own group once", "trap 'n=$((n + 1))' TERM; kill 0; sleep 0.2; exit $n", 1],
  ])("reports a program that %s", async (_, script, code) => {
    expect(await run(["sh", "-c", script])).toEqual({ code, errors: "" });
  });

  it.each([
    ["trap 'kill 0' EXIT", 143],
    ["kill -INT $$", 130],
  ])("names the remedies for a program that ends itself with %s", async (script, code) => {
    const errors = expect.stringMatching(/^mesh-init: a signal ended .*imagesWithoutInit\n$/);
    expect(await run(["sh", "-c", script])).toEqual({ code, errors });
  });

  it.each([
    ["SIGTERM", 15, "standard", 143],
    ["SIGINT", 2, "standard", 130],
    ["SIGQUIT", 3, "standard", 131],
    ["SIGHUP", 1, "standard", 0],
    ["SIGWINCH", 28, "custom", 156],
  ])("after %s (%i) with a %s stop signal, reports exit code 0 as %i", async (...row) => {
    const [, signal, mode, code] = row;
    const end = await run(["sh", "-c", `trap 'exit 0' ${signal}; ${WAIT}`], { signal, mode });
    expect(end).toEqual({ code, errors: code === 0 ? "" : expect.stringMatching(NOTICE) });
  });

  it.each([
    ["its own exit code", "trap 'exit 7' TERM", 7],
    ["its death by the signal", "true", 143],
  ])("keeps a stopped program's failure: %s", async (_, trap, code) => {
    expect(await run(["sh", "-c", `${trap}; ${WAIT}`], { signal: 15 })).toEqual({
      code,
      errors: "",
    });
  });

  it.each([
    [["absent"], 127, 'cannot run "absent": No such file or directory'],
    [["/etc/passwd"], 126, 'cannot run "/etc/passwd": Permission denied'],
    [[], 127, "no command: give the Job one, or use an image that has one"],
  ])("says why it cannot run %j", async (command, code, message) => {
    expect(await run(command)).toEqual({ code, errors: `mesh-init: ${message}\n` });
  });

  // QEMU renumbers real-time signals, and does not emulate the adoption of orphans.
  it.runIf(isNative)("forwards the first real-time signal", async () => {
    const command = ["sh", "-c", `trap 'exit 0' 34; ${WAIT}`];
    expect(await run(command, { signal: 34, mode: "custom" })).toMatchObject({ code: 162 });
  });

  it.runIf(isNative)("lets tini run without its warning about process 1", async () => {
    expect(await run(["tini", "true"])).toEqual({ code: 0, errors: "" });
  });
});
