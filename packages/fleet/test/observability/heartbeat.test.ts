import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, expect, it, onTestFinished } from "vitest";
import type { HealthFacts } from "../../src/model/fleet.ts";
import { startHeartbeat } from "../../src/observability/heartbeat.ts";
import { createLog } from "../../src/observability/log.ts";
import { startServer } from "../../src/server/start.ts";
import { temporaryFolder } from "../support/harness.ts";

const POLL = { timeout: 10_000, interval: 5 };

/** A push monitor on loopback. With the status 0 it never responds. */
async function openMonitor(status: number) {
  const monitor = { status, url: "", requests: [] as string[] };
  const server = createServer(({ method, url }, response) => {
    monitor.requests.push(`${method} ${url}`);
    if (monitor.status !== 0) response.writeHead(monitor.status).end();
  });
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  monitor.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/private?status=up`;
  return monitor;
}

function beat(url: string, problems: string[], timeoutMs = 5_000) {
  const seen = { checks: 0, lines: [] as string[] };
  const read = async (): Promise<HealthFacts> => {
    seen.checks += 1;
    return { status: problems.length === 0 ? "ok" : "failing", problems, controllers: [] };
  };
  const log = createLog("info", { write: (line) => seen.lines.push(JSON.parse(line).msg) });
  onTestFinished(startHeartbeat(url, { read }, log, { intervalMs: 20, timeoutMs }));
  return seen;
}

describe("the heartbeat", () => {
  it("begins when the server starts, and a silent monitor delays no request or stop", async () => {
    const { url: heartbeatUrl, requests } = await openMonitor(0);
    const config = { dataDir: temporaryFolder(), port: 0, dev: true, log: "silent" } as const;
    const server = await startServer({ ...config, heartbeatUrl });
    onTestFinished(server.stop);
    await expect.poll(() => requests, POLL).toEqual(["GET /private?status=up"]);
    expect((await fetch(`${server.url}/v1/health`)).status).toBe(200);
  });

  it("is withheld while the server is unhealthy", async () => {
    const { url, requests } = await openMonitor(200);
    const problems = ["the disk is full"];
    const seen = beat(url, problems);
    await expect.poll(() => seen.checks, POLL).toBeGreaterThan(3);
    expect(requests).toEqual([]);
    problems.pop();
    await expect.poll(() => requests.length, POLL).toBeGreaterThan(2);
    expect(seen.lines).toEqual([
      "the heartbeat was not delivered: the server is unhealthy: the disk is full",
      "the heartbeat is delivered again",
    ]);
  });

  it.each([
    [404, 5_000, "it returned HTTP 404"],
    [0, 20, "it timed out after 0.02 s"],
  ])("goes on after the response %d, which is logged once", async (status, timeoutMs, reason) => {
    const seen = beat((await openMonitor(status)).url, [], timeoutMs);
    await expect.poll(() => seen.checks, POLL).toBeGreaterThan(3);
    expect(seen.lines).toEqual([
      `the heartbeat was not delivered: ${reason}; check MESH_HEARTBEAT_URL`,
    ]);
  });
});
