import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { toExpress } from "@mesh/scheduler";
import { meshCommand, startProgram } from "../../../src/program.ts";
import { eventually, freePort } from "../../../src/service-process.ts";
import { SLOTS } from "../../libraries/library.ts";
import * as mesh from "../../libraries/mesh.ts";
import { counter, list, type Trial } from "../../libraries/trial.ts";
import { OVERVIEW } from "../../tasks/dashboard.ts";
import type { Topic } from "./feature.ts";

const TOKEN = "token-of-the-benchmark";

export const integrations: Topic = {
  name: "integrations",
  heading: "## NestJS, the dashboard's API and the CLI",
  note: "The dashboard's requests go over HTTP, and find nothing cached.\nA time of the CLI includes the start of its process, and the round trips of that process and of a fleet's server are not counted.",
  features: [
    {
      name: "nest",
      unit: "one of N Jobs of a `@Work` method, as in `plain`",
      size: 200,
      mesh: (t) => drainInNest(t, "DEFAULT"),
    },
    {
      name: "nest-request-scope",
      unit: "the same with a request-scoped provider",
      size: 200,
      mesh: (t) => drainInNest(t, "REQUEST"),
    },
    {
      name: "dashboard-overview",
      unit: "the overview of N failed Jobs",
      size: 200,
      mesh: (t) => timeRequests(t, OVERVIEW),
    },
    {
      name: "dashboard-list",
      unit: "a page of N failed Jobs, their totals, and one Job",
      size: 200,
      mesh: (t) =>
        timeRequests(t, ["queue/jobs?limit=50&status=failed", "queue/totals", "queue/jobs/j0"]),
    },
    {
      name: "dashboard-retry",
      unit: "one of N requests that retry a Job",
      size: 20,
      async mesh(t) {
        const scheduler = await mesh.withHistory(t, mesh.fail);
        const url = await serveDashboard(t, scheduler);
        await t.each((i) => request("POST", `${url}jobs/j${i}/retry`));
        await mesh.expectCount(scheduler, "pending", t.size);
      },
    },
    {
      name: "cli-dashboard",
      unit: "`mesh dashboard` until its first overview of N finished Jobs",
      size: 200,
      async mesh(t) {
        await mesh.withHistory(t);
        const flags = ["--database-url", t.location, "--port", "0", "--token", TOKEN];
        await t.time(async () => {
          const child = spawn(process.execPath, [meshCommand, "dashboard", ...flags]);
          t.cleanup.defer(async () => void (child.kill() && (await once(child, "exit"))));
          for await (const line of createInterface(child.stdout)) {
            const [url] = /http:\/\/127\.0\.0\.1:\d+\//.exec(line) ?? [];
            if (url) return request("GET", `${url}api/queue/overview`);
          }
          assert.fail("mesh dashboard has printed no link");
        }, 1);
      },
    },
    {
      name: "cli-apply",
      unit: "`mesh apply` of N new CronJobs to a fleet's server",
      size: 5,
      async mesh(t) {
        const { apply } = await startFleet(t);
        assert.match(await t.time(apply, 1), new RegExp(`s${t.size - 1}\\b`));
      },
    },
  ],
};

async function drainInNest(t: Trial, scope: "DEFAULT" | "REQUEST"): Promise<void> {
  // Only these rows load NestJS, because every process that measures features imports this file.
  const { Injectable, Module, Scope } = await import("@nestjs/common");
  const { NestFactory } = await import("@nestjs/core");
  const { MeshModule, SCHEDULER, Work } = await import("@mesh/nestjs");
  // Node.js runs this file without a compiler, so the decorators are called as functions.
  class Service {
    w(): void {}
  }
  class Root {}
  const method = Object.getOwnPropertyDescriptor(Service.prototype, "w") as PropertyDescriptor;
  Work("w")(Service.prototype, "w", method);
  Injectable({ scope: Scope[scope] })(Service);
  const succeeded = counter();
  const module = MeshModule.forRoot({
    store: mesh.storeOf(t),
    concurrency: SLOTS,
    onEvent: ({ type }) => void (type === "job.succeeded" && succeeded.add()),
  });
  Module({ imports: [module], providers: [Service] })(Root);
  const app = await NestFactory.createApplicationContext(Root, { logger: ["error"] });
  t.cleanup.defer(() => app.close());
  const scheduler = app.get<mesh.Mesh>(SCHEDULER);
  const jobs = list(t.size, (input) => ({ work: "w", input }));
  await t.time(() => Promise.all([scheduler.enqueueMany(jobs), succeeded.reached(t.size)]));
}

/** Returns the URL of the API, with a connection to it open. */
async function serveDashboard(t: Trial, { handler }: mesh.Mesh): Promise<string> {
  const server = t.cleanup.use(createServer(toExpress(handler)).listen(0, "127.0.0.1"));
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/api/`;
  await request("GET", `${url}about`);
  return url;
}

async function timeRequests(t: Trial, paths: readonly string[]): Promise<void> {
  const url = await serveDashboard(t, await mesh.withHistory(t, mesh.fail));
  await t.time(() => Promise.all(paths.map((path) => request("GET", url + path))), 1);
}

async function request(method: string, url: string): Promise<void> {
  const headers = { authorization: `Bearer ${TOKEN}`, "content-type": "application/json" };
  const response = await fetch(url, { method, headers });
  const body = await response.text();
  assert(response.ok, `${url}: ${body}`);
}

/** Starts a fleet's server on a new store, and writes as many manifests as the size says. */
async function startFleet(t: Trial): Promise<{ apply(): Promise<string> }> {
  const { path } = t.cleanup.use(await mkdtempDisposable(join(tmpdir(), "mesh_bench_")));
  const [configFile, manifests] = [join(path, "server.json"), join(path, "schedules.yaml")];
  const store =
    t.library === "mesh" ? { databaseUrl: t.location } : { dataDir: join(path, "data") };
  const port = await freePort();
  await writeFile(configFile, JSON.stringify({ ...store, port, operatorToken: TOKEN }));
  const jobTemplate = { image: `example.com/report@sha256:${"0".repeat(64)}` };
  const manifest = (i: number) =>
    JSON.stringify({ name: `s${i}`, schedule: "0 3 * * *", jobTemplate });
  await writeFile(manifests, list(t.size, manifest).join("\n---\n"));
  const server = await startProgram({ app: "server", configFile, logFile: join(path, "log") });
  t.cleanup.defer(server.kill);
  const url = `http://127.0.0.1:${port}`;
  const gone = (): string | undefined => (server.exited() ? server.log() : undefined);
  await eventually("the server", () => request("GET", `${url}/v1/namespaces`).then(() => true), {
    gone,
  });
  const env = { ...process.env, MESH_SERVER: url, MESH_TOKEN: TOKEN };
  const args = [meshCommand, "apply", "-f", manifests];
  return { apply: async () => (await promisify(execFile)(process.execPath, args, { env })).stdout };
}
