import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { describe, expect, it, onTestFinished } from "vitest";
import { FROM_SOURCES } from "../../../../packages/config/sources.ts";
import { mesh, refusingFetch } from "../support/mesh.ts";

const SOURCE = new URL("../../src/runtime/process.ts", import.meta.url).href;
const LENGTH = 2_000_000;

/**
 * Starts a command that handles signals, prints more than a pipe holds, and returns `code`. Resolves
 * when the process has ended, or has outlived the timer that abandons its pending requests.
 */
async function startUnread(stream: "out" | "err", { awaitsSignal = false, code = 3 } = {}) {
  const program = `
    import { runInProcess } from ${JSON.stringify(SOURCE)};
    setInterval(() => process.send("alive"), 1000);
    runInProcess(async (_, s) => {
      const signal = s.stopAsked();
      s.terminal.${stream}("x".repeat(${LENGTH - 1}));
      if (${awaitsSignal}) await signal;
      return ${code};
    });`;
  const child = spawn(process.execPath, [...FROM_SOURCES, "--input-type=module", "-e", program], {
    stdio: ["ignore", "pipe", "pipe", "ipc"],
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  const exitCode = once(child, "exit").then(([code]) => code);
  await Promise.race([once(child, "message"), exitCode]);
  const pipe = child[`std${stream}`];
  if (pipe === null) throw new Error("expected a pipe");
  return { child, pipe, exitCode };
}

describe("a command whose reader is slow", { timeout: 60_000 }, () => {
  it.each(["out", "err"] as const)("delivers all of std%s", async (stream) => {
    const { pipe, exitCode } = await startUnread(stream);
    expect([(await text(pipe)).length, await exitCode]).toEqual([LENGTH, 3]);
  });

  it.each(["out", "err"] as const)("keeps its exit code if std%s is closed", async (stream) => {
    const { pipe, exitCode } = await startUnread(stream);
    pipe.destroy();
    expect(await exitCode).toBe(3);
  });

  it("stops waiting at the first signal", async () => {
    const { child, exitCode } = await startUnread("out");
    child.kill("SIGINT");
    expect(await exitCode).toBe(1);
  });

  it.each([3, 0])("does not begin to wait after SIGTERM, and fails (code %i)", async (code) => {
    const { child, exitCode } = await startUnread("out", { awaitsSignal: true, code });
    child.kill("SIGTERM");
    expect(await exitCode).toBe(code || 1);
  });
});

describe("a command whose reader has gone", { timeout: 60_000 }, () => {
  it.each([
    ["finishes its work, and exits with its own code", "", 3],
    ["is not interrupted while it awaits signals", "s.stopAsked().then(() => (code = 4))", 3],
    ["stops with 0 if it asks to", "s.stopWithReader()", 0],
    ["gets a signal if it asks to", "s.stopWithReader(); s.stopAsked().then(() => (code = 4))", 4],
  ])("%s", async (_, setup, expected) => {
    const program = `
      import { runInProcess } from ${JSON.stringify(SOURCE)};
      runInProcess(async (_, s) => {
        let code = 3;
        ${setup};
        await s.readStdin();
        for (let step = 0; step < 5; step++) {
          s.terminal.out("done");
          s.terminal.err("note");
          await new Promise(setImmediate);
        }
        return code;
      });`;
    const child = spawn(process.execPath, [...FROM_SOURCES, "--input-type=module", "-e", program]);
    child.stdout.destroy();
    child.stderr.destroy();
    child.stdin.end();
    expect((await once(child, "exit"))[0]).toBe(expected);
  });

  it.each([
    ["apply -f - --prune --owner git", 0],
    ["-n logs delete job a", 0],
    ["drain n1", 0],
    ["trigger nightly --wait", 0],
    ["import crontab -", 0],
    ["run busybox", 1],
    ["-n web logs -f a", 1],
    ["get jobs", 1],
  ])("mesh %s asks to stop %i times", async (line, expected) => {
    let calls = 0;
    await mesh(line.split(" "), { fetch: refusingFetch, stopWithReader: () => void calls++ });
    expect(calls).toBe(expected);
  });
});
