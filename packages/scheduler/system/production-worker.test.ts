// Runs the worker of docs/library/production.md as a process, against an API that the test controls.
// test/docs/readme.test.ts checks its types.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import pg from "pg";
import ts from "typescript";
import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { examplesOf, temporaryFolder } from "../test/support/examples.ts";
import { freshDatabase } from "./fresh-database.ts";
import { startProxy } from "./proxy.ts";

const [code = ""] = examplesOf("docs/library/production.md");
const POLL = { timeout: 20_000, interval: 20 };
/** Below the ephemeral range, where an outgoing connection could hold the port. */
const PROBE_PORT = 20_000 + (process.pid % 10_000);

describe.skipIf(process.env.MESH_TEST_POSTGRES_URL === undefined)("the production worker", () => {
  it("retries, times out, logs, stays live in an outage and drains", async () => {
    const database = await freshDatabase();
    const proxy = await startProxy();
    const api = await startApi();
    const DATABASE_URL = new URL(new URL(database).pathname, proxy.url).href;
    const worker = startWorker(code, { DATABASE_URL, API_URL: api.url });
    const pool = new pg.Pool({ connectionString: database });
    const web = createScheduler({ store: postgresStore(pool), onEvent() {} });
    onTestFinished(() => web.stop().then(() => pool.end()));
    const enqueue = (id: string) => web.enqueue({ work: "sendReport", id, input: id });

    await expect.poll(probe, POLL).toBe("200 running");
    expect(await web.schedules()).toMatchObject([{ name: "nightly-report" }]);
    expect(worker.log.filter(({ code }) => code?.startsWith("schedule."))).toEqual([]);

    // The API never responds to this Job, whose timeout passes during the next two parts.
    await enqueue("hangs");
    await api.requestOf("hangs", 1);

    await enqueue("flaky");
    const first = await api.requestOf("flaky", 1);
    first.response.writeHead(503).end("busy");
    await worker.logs({ level: "warn", type: "job.retried", jobId: "flaky" }, /503: busy/);
    expect(await web.whyJob("flaky")).toMatchObject({ reason: "backoff" });
    await web.promote("flaky");
    const second = await api.requestOf("flaky", 2);
    second.response.end();
    await worker.logs({ level: "info", type: "job.succeeded", jobId: "flaky" }, /2 attempts/);
    expect([first.key, second.key]).toEqual([expect.any(String), first.key]);

    proxy.cut();
    await worker.logs({ level: "error", type: "store.unreachable" }, /./);
    expect(await probe()).toBe("200 running");
    await proxy.restore();
    await worker.logs({ level: "info", type: "store.reachable" }, /./);

    await worker.logs({ level: "warn", type: "job.retried", jobId: "hangs" }, /deadline/);
    await web.cancel("hangs");

    await enqueue("draining");
    const last = await api.requestOf("draining", 1);
    worker.child.kill("SIGTERM");
    await expect.poll(probe, POLL).toBe("200 draining");
    await enqueue("too-late");
    last.response.end();
    expect(await worker.exited).toEqual([0, null]);
    expect(await web.job("draining")).toMatchObject({ status: "succeeded", attempts: 1 });
    expect(await web.job("too-late")).toMatchObject({ status: "pending", attempts: 0 });
  });

  it("logs the warning about a schedule that a clock change will skip", async () => {
    const moved = code.replace('"0 4 * * *"', '"30 2 * * *", dst: "Literal"');
    const worker = startWorker(moved, { DATABASE_URL: await freshDatabase() });
    await worker.logs({ level: "warn", code: "schedule.clock-change" }, /02:00 to 03:00/);
    worker.child.kill("SIGKILL");
    await worker.exited;
  });
});

function startWorker(source: string, settings: Record<string, string>) {
  const file = join(temporaryFolder(), "worker.mjs");
  const compilerOptions = { module: ts.ModuleKind.ESNext, target: ts.ScriptTarget.ES2022 };
  writeFileSync(file, ts.transpileModule(source, { compilerOptions }).outputText);
  const child = spawn(process.execPath, [file], {
    env: { ...settings, PORT: String(PROBE_PORT) },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const exited = once(child, "exit");
  onTestFinished(() => void child.kill("SIGKILL"));
  const log: { readonly code?: string }[] = [];
  createInterface(child.stdout).on("line", (line) => log.push(JSON.parse(line)));
  /** Waits for a line of the log that has these fields and a matching message. */
  const logs = async (fields: object, message: RegExp): Promise<void> => {
    const line = expect.objectContaining({ ...fields, message: expect.stringMatching(message) });
    await expect.poll(() => log, POLL).toContainEqual(line);
  };
  return { child, exited, log, logs };
}

async function probe(): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${PROBE_PORT}/healthz`);
  return `${response.status} ${await response.text()}`;
}

interface ApiRequest {
  readonly input: unknown;
  readonly key: unknown;
  readonly response: ServerResponse;
}

/** An API that holds each request until the test ends its response. */
async function startApi() {
  const requests: ApiRequest[] = [];
  const server = createServer(async (request, response) => {
    const { input } = JSON.parse(Buffer.concat(await request.toArray()).toString());
    requests.push({ input, key: request.headers["idempotency-key"], response });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    /** Waits for the request that this attempt of the Job with this input makes. */
    async requestOf(input: string, attempt: number): Promise<ApiRequest> {
      const received = () => requests.filter((request) => request.input === input);
      await expect.poll(received, POLL).toHaveLength(attempt);
      return received()[attempt - 1] as ApiRequest;
    },
  };
}
