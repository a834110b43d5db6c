import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { dockerEngine } from "../../../src/engine/docker/engine.ts";
import type { Printed } from "../../../src/engine/engine.ts";
import { systemClock } from "../../../src/runtime/clock.ts";
import { POLL } from "../../support/shell-programs.ts";

/** A record is written as its second, a space and its text. */
function frameOf(record: string) {
  const line = Buffer.from(`2027-01-01T00:00:0${record.replace(" ", "Z ")}`);
  return Buffer.concat([Buffer.from([1, 0, 0, 0, 0, 0, 0, line.length]), line]);
}

/** Follows a running container on a Podman whose log is the next of `logs` at each whole read. */
async function follow(
  logs: string[][],
  { file = "", failedInspections = 0, Type = "", version = "4.10.0" } = {},
) {
  const folder = mkdtempSync(join(tmpdir(), "mesh-polled-"));
  const [socketPath, LogPath] = [join(folder, "socket"), join(folder, "log")];
  if (file !== "") writeFileSync(LogPath, file);
  const counts = { inspections: 0, tails: 0, reads: 0, follows: 0 };
  const server = createServer(({ url = "" }, response) => {
    if (url.includes("/wait")) return;
    if (!url.includes("/logs")) {
      if (url.includes("/json") && counts.inspections++ < failedInspections) {
        response.statusCode = 500;
      }
      const HostConfig = { LogConfig: { Type } };
      return response.end(JSON.stringify({ LogPath, HostConfig, State: { Running: true } }));
    }
    const log = logs[Math.min(counts.reads, logs.length - 1)] ?? [];
    const kind = url.includes("tail=1") ? "tails" : url.includes("follow=1") ? "follows" : "reads";
    counts[kind] += 1;
    return response.end(Buffer.concat(log.slice(kind === "tails" ? -1 : 0).map(frameOf)));
  });
  await new Promise<void>((resolve) => server.listen(socketPath, resolve));
  const real = systemClock();
  const pauses: number[] = [];
  const after = (ms: number, action: () => void) => {
    pauses.push(ms);
    return real.after(ms <= 2000 ? 1 : ms, action);
  };
  const clock = { ...real, after };
  const engine = dockerEngine({ kind: "podman", socketPath, version, clock });
  const [all, stop] = [[] as Printed[], new AbortController()];
  const reading = engine.follow("c", (one) => all.push(one), stop);
  onTestFinished(async () => {
    stop.abort();
    await expect(reading).rejects.toThrow("abort");
    server.close().closeAllConnections();
    rmSync(folder, { recursive: true });
  });
  const text = () => all.map(({ bytes, followsGap }) => (followsGap ? "|" : "") + bytes).join("");
  return { text, counts, pauses };
}

it.each([
  ["a half-written record", ["1 one\n", "1 tw\n"], ["1 one\n", "1 two\n"], "one\ntwo\n"],
  ["a record without its text", ["1 \n"], ["1 one\n", "1 \n"], "one\n\n"],
  ["a partial line", ["1 on"], ["1 on", "2 e"], "one"],
  ["a truncation", ["1 one\n"], ["3 three\n"], "one|three\n"],
  ["a truncation within a second", ["1 one\n", "2 two\n"], ["2 six\n"], "one\ntwo|six\n"],
])("Podman's log is read through the API after %s", async (_, first, second, expected) => {
  const { text, counts } = await follow([first, second]);
  await expect.poll(text, POLL).toBe(expected);
  expect(counts.follows).toBe(0);
});

it("a quiet log is not read again until its last line changes", async () => {
  const log = ["1 one\n"];
  const { text, counts } = await follow([log]);
  await expect.poll(() => counts.tails, POLL).toBeGreaterThan(10);
  expect(counts).toMatchObject({ reads: 2, inspections: 2 });
  log.push("2 one\n");
  await expect.poll(text, POLL).toBe("one\none\n");
});

it("the file is read although the first inspections fail", async () => {
  const file = "2027-01-01T00:00:01.5Z stdout F file\n";
  const { text } = await follow([["1 API\n"]], { file, failedInspections: 2 });
  await expect.poll(text, POLL).toBe("file\n");
});

it("a log in the system's journal is followed", async () => {
  const { text, counts } = await follow([["1 one\n"]], { Type: "journald" });
  await expect.poll(text, POLL).toBe("one\n");
  expect(counts).toMatchObject({ reads: 0, tails: 0 });
});

it("a Podman that leaks a file at each request for the last line gets none", async () => {
  const { text, counts } = await follow([["1 one\n"]], { version: "4.6.2" });
  await expect.poll(text, POLL).toBe("one\n");
  expect(counts.tails).toBe(0);
});

it("a large log is read less often", async () => {
  const { pauses } = await follow([Array(20_000).fill(`1 ${"x".repeat(70)}\n`)]);
  await expect.poll(() => pauses, POLL).toContain(4000);
});
