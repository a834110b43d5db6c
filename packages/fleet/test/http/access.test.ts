import { createClient } from "@mesh/protocol";
import { describe, expect, it, vi } from "vitest";
import { createLog } from "../../src/observability/log.ts";
import { checkConfig } from "../../src/server/config.ts";
import { leaveClaim, nodeWithVolumes } from "../support/claims.ts";
import {
  advanceWith,
  HOUR,
  hostOf,
  IMAGE,
  injecting,
  MINUTE,
  NOON,
  sharedBench,
  startBench,
  temporaryFolder,
} from "../support/harness.ts";
import { routesOf, send } from "../support/routes.ts";
import { minutely } from "../support/schedules.ts";

const OPERATOR = "operator-0123456789";
const DEPLOY = "deploy-0123456789";
const VIEWER = "viewer-0123456789";
const SECRET = "the-secret-value";
const NS = "/v1/namespaces/{}";
const job = (name: string) => ({ kind: "Job", name, image: IMAGE }) as const;
const moduleOf = (module: string) =>
  ({
    kind: "Module",
    module,
    version: 1,
    resources: [{ type: "directory", path: `/var/lib/mesh/${module}` }],
  }) as const;

/** A server with a ready node `a`, a running Job `once`, and one of everything else. */
async function startWorld({ isOnDisk = false } = {}) {
  const lines: string[] = [];
  const bench = await startBench({
    file: isOnDisk ? `${temporaryFolder()}/mesh.db` : ":memory:",
    log: createLog("info", { write: (line) => lines.push(line) }),
    auth: {
      devMode: true,
      operatorToken: OPERATOR,
      tokens: { deploy: DEPLOY },
      readOnlyTokens: { viewer: VIEWER },
      nodeTokens: {},
    },
  });
  const clientOf = (token: string) =>
    createClient({ baseUrl: "http://127.0.0.1", fetch: injecting(bench.app), token });
  const mesh = clientOf(OPERATOR);
  const { token: joinToken } = await mesh.createJoinToken();
  await mesh.join({ node: "spare", joinToken });
  const { token: nodeToken } = await mesh.join({ node: "a", joinToken });
  const host = hostOf({ ...bench, mesh: clientOf(nodeToken) });
  await clientOf(nodeToken).register(nodeWithVolumes("a"));
  await leaveClaim({ mesh }, host, "data");
  for (const name of ["key", "spare"]) await mesh.setSecret("default", name, { value: SECRET });
  await mesh.createJob("default", { ...job("once"), secrets: [{ name: "key" }] });
  await mesh.applyCronJob("default", minutely, { owner: "git" });
  for (const name of ["held", "free"]) await mesh.applyModule(moduleOf(name));
  await mesh.assignModule("held", "a");
  await bench.settle();
  const taskId = (await host.tasks())[0]?.taskId ?? "";
  await host.report(taskId, { status: "running" });
  const run = { runId: "a.held.sweep-1", occurrenceAt: NOON, startedAt: NOON };
  const step = { kind: "run", id: "r", at: NOON, module: "held", container: "sweep" } as const;
  await host.send({ ...step, record: { outcome: "started", ...run } });
  let after = 0;
  const newEvents = async () => {
    await bench.fleet.feed.settled();
    const events = await mesh.events({ after });
    after = events.at(-1)?.id ?? after;
    return events;
  };
  const setupEvents = await newEvents();
  const secrets = new RegExp([SECRET, OPERATOR, DEPLOY, "mesh-join-", "mesh-node-"].join("|"));
  return { ...bench, mesh, host, taskId, clientOf, lines, newEvents, setupEvents, secrets };
}

/** By the path segment before it, the name of something in that world. */
const NAMES: Record<string, string> = {
  namespaces: "default",
  jobs: "once",
  runs: "once",
  cronjobs: "report",
  schedules: "report",
  modules: "held",
  nodes: "a",
  secrets: "spare",
  claims: "data",
};

function requestOf(route: string, names: Record<string, string> = {}): string {
  const request = route.replaceAll(
    /(\w+)\/\{\}/g,
    (_, kind) => `${kind}/${names[kind] ?? NAMES[kind]}`,
  );
  const hasSpan = /(backfill|strips)$/.test(route) && !route.startsWith("POST /v1");
  return hasSpan ? `${request}?from=2026-10-13T11:00Z&to=2026-10-13T11:01Z` : request;
}

/** What a route needs in order to change something. Most need nothing. */
const INPUTS: Record<string, { names?: Record<string, string>; body?: object }> = {
  [`PUT ${NS}`]: { names: { namespaces: "new" } },
  [`POST ${NS}/jobs`]: { body: job("new") },
  [`PUT ${NS}/jobs/{}`]: { names: { jobs: "new" }, body: job("new") },
  [`POST ${NS}/cronjobs`]: { body: { ...minutely, name: "new" } },
  [`PUT ${NS}/cronjobs/{}`]: { body: { ...minutely, schedule: "0 * * * *" } },
  [`POST ${NS}/cronjobs/{}/backfill`]: { body: { from: NOON - HOUR, to: NOON - HOUR } },
  [`POST ${NS}/prune`]: { body: { owner: "git", keep: [] } },
  [`PUT ${NS}/secrets/{}`]: { body: { values: { other: SECRET } } },
  "PUT /v1/modules/{}": { names: { modules: "new" }, body: moduleOf("new") },
  "POST /v1/modules/{}/cancel": { body: { container: "sweep" } },
  "PUT /v1/modules/{}/nodes/{}": { names: { modules: "free" } },
  "PUT /v1/nodes/{}": { body: { cordoned: true } },
  "DELETE /v1/nodes/{}": { names: { nodes: "spare" } },
};

const routes = await routesOf(await sharedBench());
const reads = routes.filter((route) => route.startsWith("GET"));
const writes = routes.filter((route) => !route.startsWith("GET"));

describe("a read-only token", () => {
  it("is refused by every route that writes, and by the backup", async () => {
    const world = await startWorld();
    expect(writes.length).toBeGreaterThan(35);
    for (const route of [...writes, "GET /v1/backup"]) {
      const { names, body } = INPUTS[route] ?? {};
      const response = await send(world, requestOf(route, names), { token: VIEWER, body });
      expect([route, response.statusCode]).toEqual([route, 403]);
      expect(response.json().error.code).toBe("auth.read-only");
    }
    expect((await send(world, "HEAD /v1/backup", { token: VIEWER })).statusCode).toBe(403);
    expect(await world.newEvents()).toEqual([]);
    expect(JSON.parse(world.lines.at(-1) ?? "")).toMatchObject({ status: 403, actor: "viewer" });
  });

  it("previews the apply of a CronJob, which stores nothing, but makes no dry run", async () => {
    const world = await startWorld();
    const viewer = world.clientOf(VIEWER);
    const jobTemplate = { image: "busybox" };
    const manifest = { kind: "CronJob", name: "new", schedule: "0 9 * * *", jobTemplate } as const;
    const apply = (options: object) => viewer.applyCronJob("default", manifest, options);
    expect((await apply({ preview: true, dryRun: false })).outcome).toBe("created");
    for (const options of [{ dryRun: true }, { preview: false }])
      await expect(apply(options)).rejects.toMatchObject({ status: 403 });
    await expect(viewer.cronJob("default", "new")).rejects.toMatchObject({ status: 404 });
    expect(await world.newEvents()).toEqual([]);
  });

  it("reads every other route, and none reveals a secret or a token", async () => {
    const world = await startWorld();
    for (const route of reads.filter((one) => !/\/(backup|live)$/.test(one))) {
      const response = await send(world, requestOf(route, { output: world.taskId }), {
        token: VIEWER,
      });
      expect([route, response.statusCode]).toEqual([route, 200]);
      expect(response.body).not.toMatch(world.secrets);
    }
    expect(await world.newEvents()).toEqual([]);
    expect(await world.clientOf(VIEWER).about()).toMatchObject({ isReadOnly: true });
    expect(await world.clientOf(DEPLOY).about()).toMatchObject({ isReadOnly: false });
  });
});

describe("the actor of an event", () => {
  // A test notification changes nothing.
  const audited = writes.filter((route) => !/\/agent\/|\/test-notification$/.test(route));
  if (!process.env.MESH_TEST_POSTGRES_URL) audited.push("GET /v1/backup");

  it.each(audited)("is the caller of %s", async (route) => {
    const world = await startWorld({ isOnDisk: route === "GET /v1/backup" });
    const { names, body } = INPUTS[route] ?? {};
    const response = await send(world, requestOf(route, names), { token: DEPLOY, body });
    expect(response.statusCode, response.body).toBeLessThan(300);
    const events = await world.newEvents();
    expect(events).toMatchObject([
      { actor: "deploy", message: expect.stringMatching(/ \(by deploy\)$/) },
    ]);
    expect(JSON.parse(world.lines.at(-1) ?? "")).toMatchObject({
      event: events[0]?.type,
      actor: "deploy",
    });
    expect(JSON.stringify([events, world.lines])).not.toMatch(world.secrets);
  });

  it("is whoever cancels a waiting Job, and whoever deletes it afterwards", async () => {
    const { mesh, clientOf, newEvents } = await startWorld();
    await mesh.createJob("default", job("new"));
    await clientOf(DEPLOY).cancelJob("default", "new");
    await mesh.deleteJob("default", "new");
    expect((await newEvents()).map(({ actor }) => actor)).toEqual([
      "operator",
      "deploy",
      "operator",
    ]);
  });

  it("is the node that uses a join token", async () => {
    const { setupEvents } = await startWorld();
    expect(setupEvents[1]).toMatchObject({ type: "node.token-issued", actor: "node:spare" });
  });

  it("is each of two callers whose Jobs are stored in one batch", async () => {
    const { mesh, clientOf, newEvents } = await startWorld();
    await Promise.all([
      mesh.createJob("default", job("operator")),
      clientOf(DEPLOY).createJob("default", job("deploy")),
    ]);
    const pairs = (await newEvents()).map(({ subject, actor }) => `${subject.name} ${actor}`);
    expect(pairs.sort()).toEqual(["deploy deploy", "operator operator"]);
  });

  it("is absent from background work that a request wakes", async () => {
    const world = await startWorld();
    const { mesh, fleet, host, newEvents } = world;
    await mesh.suspendAll();
    await advanceWith(world, host, MINUTE);
    fleet.start();
    await mesh.resumeAll();
    await vi.waitFor(
      async () =>
        expect((await mesh.events({ after: 0 })).map(({ type }) => type)).toContain("run.created"),
      15_000,
    );
    const attributed = (await newEvents()).filter(({ actor }) => actor !== undefined);
    expect(attributed.map(({ type }) => type)).toEqual([
      "schedules.suspended",
      "schedules.resumed",
    ]);
  });
});

describe("an unknown name", () => {
  it("gives 404 in every position of every route that does not create it", async () => {
    const world = await startWorld();
    for (const route of routes) {
      const kinds = Array.from(route.matchAll(/(\w+)\/\{\}/g), ([, kind = ""]) => kind);
      if (route.startsWith("PUT") && kinds.at(-1) !== "nodes") kinds.pop();
      const { names, body } = INPUTS[route] ?? {};
      for (const kind of kinds) {
        for (const [name, status] of [
          ["nope", 404],
          ["no%00pe", route.includes(" /api/") ? 400 : 404],
        ] as const) {
          const request = requestOf(route, { ...names, [kind]: name });
          const response = await send(world, request, { token: DEPLOY, body });
          expect([request, response.statusCode]).toEqual([request, status]);
        }
      }
    }
    expect(await world.newEvents()).toEqual([]);
  });
});

describe("named tokens in the settings", () => {
  const tokens = { deploy: DEPLOY };

  it("replace the operator's token, and close dev mode", async () => {
    const settings = checkConfig({ dataDir: "data", tokens });
    const bench = await startBench({ auth: { ...settings, devMode: true } });
    expect((await send(bench, "GET /v1/nodes")).statusCode).toBe(401);
    expect((await send(bench, "GET /v1/nodes", { token: DEPLOY })).statusCode).toBe(200);
  });

  it.each([
    ["only read-only tokens", { readOnlyTokens: tokens }],
    ["two of the tokens are the same", { tokens, readOnlyTokens: { viewer: DEPLOY } }],
    ["deploy is in both", { tokens, readOnlyTokens: { deploy: VIEWER } }],
    ["tokens.ci (MESH_TOKENS): must have at least 16", { tokens: { ci: "short" } }],
    ["the name is reserved", { tokens: { operator: DEPLOY } }],
    ["the name must be", { tokens: { "node:a": DEPLOY } }],
  ])("are refused with: %s", (message, settings) => {
    expect(() => checkConfig({ dataDir: "data", ...settings })).toThrow(message);
  });
});
