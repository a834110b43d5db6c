import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { createScheduler } from "@mesh/scheduler";
import { postgresStore } from "@mesh/scheduler/postgres";
import pg from "pg";
import { beforeAll, expect, onTestFinished } from "vitest";
import { type Postgres, startPostgres } from "../../src/postgres.ts";
import { meshCommand } from "../../src/program.ts";

export const POLL = { timeout: 60_000 };

/** A cluster for one test file, because these tests add roles and restart it. */
export function startCluster() {
  let server: Postgres;
  beforeAll(async () => {
    server = await startPostgres();
    return server.stop;
  });
  let serial = 0;
  return async function createDatabase() {
    const name = `shop_${++serial}`;
    await connect(server.url).sql(`create database ${name}`);
    return connect(urlWith(server.url, { pathname: name }));
  };
}

export const urlWith = (url: string, parts: Partial<URL>) =>
  Object.assign(new URL(url), parts).href;

function connect(url: string) {
  const pool = new pg.Pool({ connectionString: url }).on("error", () => undefined);
  onTestFinished(() => pool.end());
  const sql = async (text: string) => (await pool.query(text)).rows;
  /** Every relation outside the catalog, and the rows of each table. */
  const contents = () =>
    sql(`select oid::regclass::text, case relkind
        when 'r' then query_to_xml('table ' || oid::regclass, true, false, '')::text end as rows
      from pg_class where oid >= 16384 order by 1`);
  return { url, pool, sql, contents };
}

/** A service that is not started, with the Jobs `failed` and `queued` and a schedule. */
export async function seed(pool: pg.Pool, options: Parameters<typeof postgresStore>[1] = {}) {
  const service = createScheduler({
    store: postgresStore(pool, options),
    keepDays: { jobs: 30 },
    onEvent: () => undefined,
    work: {
      mail: {
        concurrency: { perGroup: 1 },
        rateLimit: { starts: 1, perSeconds: 60 },
        handler: () => Promise.reject(new Error("mailbox full")),
      },
    },
  });
  await service.enqueue({ work: "mail", id: "failed" });
  await service.runDue();
  await service.enqueue({ work: "mail", id: "queued", group: "acme" });
  await service.apply({ name: "digest", schedule: "0 8 * * *", jobTemplate: { work: "mail" } });
  await service.stop();
  onTestFinished(() => service.stop());
  return service;
}

export function spawnDashboard(
  flags: readonly string[],
  env: NodeJS.ProcessEnv = {},
  bin = meshCommand,
) {
  const child = spawn(process.execPath, [bin, "dashboard", "--port", "0", ...flags], {
    env,
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  let stderr = "";
  child.stderr.on("data", (chunk) => {
    stderr += chunk;
  });
  const firstLine = once(createInterface(child.stdout), "line").then(([line]) => String(line));
  const exited = once(child, "close").then(([exitCode]) => ({ exitCode, stderr }));
  return { child, exited, outcome: Promise.race([firstLine, exited]) };
}

export async function startDashboard(databaseUrl: string, ...flags: string[]) {
  const { child, exited, outcome } = spawnDashboard(["-o", "json", ...flags], {
    MESH_DATABASE_URL: databaseUrl,
  });
  const line = await outcome;
  if (typeof line !== "string") throw new Error(line.stderr);
  const announced = JSON.parse(line);
  const headers = {
    "content-type": "application/json",
    authorization: `Bearer ${announced.token}`,
  };
  const call = async (path: string, method: string) => {
    const response = await fetch(`${announced.url}api/${path}`, { method, headers });
    return { status: response.status, body: JSON.parse(await response.text()) };
  };
  return {
    announced,
    get: (path: string) => call(path, "GET"),
    post: (path: string) => call(path, "POST"),
    async expectEveryView() {
      for (const path of VIEWS)
        expect(await call(path, "GET"), path).toMatchObject({ status: 200 });
    },
    /** Returns a function that waits for the next message of the live stream. */
    async openStream() {
      const reader = (await fetch(`${announced.url}api/live`, { headers })).body?.getReader();
      const next = async () => expect(await reader?.read()).toMatchObject({ done: false });
      await next();
      return next;
    },
    stop(signal: NodeJS.Signals = "SIGTERM") {
      child.kill(signal);
      return exited;
    },
  };
}

const VIEWS = [
  "about",
  "attention",
  "counts",
  "job-list",
  "jobs/failed",
  "jobs/queued",
  "jobs/queued/why",
  "queue/activity?range=hour",
  "queue/activity?range=week",
  "queue/failures",
  "queue/jobs?search=mailbox",
  "queue/overview",
  "queue/retries",
  "queue/totals",
  "runs",
  "schedules",
  "schedules/digest/why",
  "workers",
];
