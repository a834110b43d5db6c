import { createClient } from "@mesh/protocol";
import { describe, expect, it } from "vitest";
import {
  type Bench,
  IMAGE,
  injecting,
  nodeRequest,
  refusalOf,
  sharedBench,
  startBench,
} from "../support/harness.ts";

const OPERATOR = "operator-token-0123456789";
const NODE_A = "node-a-token-0123456789ab";
const NODE_B = "node-b-token-0123456789ab";
const auth = { devMode: false, operatorToken: OPERATOR, nodeTokens: { a: NODE_A, b: NODE_B } };

const status = { generation: 1, applied: true, current: true, problems: [] };
const job = { kind: "Job", name: "x", image: IMAGE };
const cronJob = {
  kind: "CronJob",
  name: "x",
  schedule: "* * * * *",
  jobTemplate: { image: IMAGE },
};
const module = { kind: "Module", module: "m", version: 1, resources: [] };

/** Every route of docs/reference/openapi.json: who may use it, and a body that it takes. */
const routes: readonly [string, string, "operator" | "node" | "join token" | "none", object?][] = [
  ["GET", "/api/schedules", "operator"],
  ["POST", "/api/resume-all", "operator"],
  ["GET", "/metrics", "operator"],
  ["GET", "/v1/health", "operator"],
  ["GET", "/v1/backup", "operator"],
  ["GET", "/v1/output/x", "operator"],
  ["GET", "/v1/namespaces", "operator"],
  ["PUT", "/v1/namespaces/team", "operator"],
  ["GET", "/v1/namespaces/default/claims", "operator"],
  ["GET", "/v1/namespaces/default/claims/x", "operator"],
  ["DELETE", "/v1/namespaces/default/claims/x", "operator"],
  ["GET", "/v1/nodes/a/claims", "operator"],
  ["GET", "/v1/namespaces/default/secrets", "operator"],
  ["PUT", "/v1/namespaces/default/secrets/s", "operator", { values: { value: "x" } }],
  ["DELETE", "/v1/namespaces/default/secrets/s", "operator"],
  ["POST", "/v1/namespaces/default/jobs", "operator", job],
  ["PUT", "/v1/namespaces/default/jobs/x", "operator", job],
  ["GET", "/v1/namespaces/default/jobs", "operator"],
  ["GET", "/v1/namespaces/default/jobs/x", "operator"],
  ["POST", "/v1/namespaces/default/jobs/x/cancel", "operator"],
  ["DELETE", "/v1/namespaces/default/jobs/x", "operator"],
  ["POST", "/v1/namespaces/default/cronjobs", "operator", cronJob],
  ["PUT", "/v1/namespaces/default/cronjobs/x", "operator", cronJob],
  ["GET", "/v1/namespaces/default/cronjobs", "operator"],
  ["GET", "/v1/namespaces/default/cronjobs/x", "operator"],
  ["POST", "/v1/namespaces/default/cronjobs/x/suspend", "operator"],
  ["POST", "/v1/namespaces/default/cronjobs/x/resume", "operator", { catchUp: true }],
  ["POST", "/v1/namespaces/default/cronjobs/x/trigger", "operator", { id: "1" }],
  ["GET", "/v1/namespaces/default/cronjobs/x/decisions", "operator"],
  ["GET", "/v1/namespaces/default/cronjobs/x/active-runs", "operator"],
  ["DELETE", "/v1/namespaces/default/cronjobs/x", "operator"],
  ["GET", "/v1/namespaces/default/tasks", "operator"],
  ["GET", "/v1/attention", "operator"],
  ["GET", "/v1/namespaces/default/cronjobs/x/why", "operator"],
  ["GET", "/v1/namespaces/default/cronjobs/x/backfill", "operator"],
  ["POST", "/v1/namespaces/default/cronjobs/x/backfill", "operator"],
  ["POST", "/v1/namespaces/default/jobs/x/rerun", "operator"],
  ["POST", "/v1/test-notification", "operator"],
  ["POST", "/v1/suspend-all", "operator"],
  ["POST", "/v1/resume-all", "operator"],
  ["GET", "/v1/runs", "operator"],
  ["GET", "/v1/events", "operator"],
  ["PUT", "/v1/modules/m", "operator", module],
  ["GET", "/v1/modules", "operator"],
  ["GET", "/v1/modules/m", "operator"],
  ["GET", "/v1/modules/m/steps", "operator"],
  ["PUT", "/v1/modules/m/nodes/a", "operator"],
  ["DELETE", "/v1/modules/m/nodes/a", "operator"],
  ["POST", "/v1/modules/m/cancel", "operator", { container: "c" }],
  ["GET", "/v1/owners", "operator"],
  ["POST", "/v1/namespaces/default/prune", "operator", { owner: "git", keep: ["x"] }],
  ["DELETE", "/v1/modules/m", "operator"],
  ["GET", "/v1/nodes", "operator"],
  ["GET", "/v1/nodes/a", "operator"],
  ["GET", "/v1/nodes/a/tasks", "operator"],
  ["POST", "/v1/nodes/a/sync", "operator"],
  ["PUT", "/v1/nodes/a", "operator", { cordoned: true }],
  ["DELETE", "/v1/nodes/a", "operator"],
  ["DELETE", "/v1/nodes/a/token", "operator"],
  ["POST", "/v1/join-tokens", "operator"],
  ["POST", "/v1/agent/register", "node", nodeRequest("a")],
  ["POST", "/v1/agent/heartbeat", "node", { node: "a", status }],
  ["POST", "/v1/agent/work", "node", { node: "a" }],
  ["POST", "/v1/agent/poll", "none", { node: "a" }],
  ["POST", "/v1/agent/reports", "node", { node: "a", reports: [] }],
  ["POST", "/v1/agent/output", "node", { node: "a", pieces: [] }],
  ["POST", "/v1/agent/join", "join token", { node: "c", joinToken: "wrong-token-0123456789" }],
];

async function send(
  { app }: Bench,
  [method, url, , body]: readonly [string, string, string, object?],
  headers: Record<string, string>,
): Promise<number> {
  const response = await app.inject({
    method: method as "GET",
    url,
    headers: { host: "127.0.0.1", ...headers },
    ...(body === undefined ? {} : { payload: body }),
  });
  return response.statusCode;
}

const bearer = (token: string) => ({ authorization: `Bearer ${token}` });

async function withNode(start = startBench): Promise<Bench> {
  const bench = await start({ auth });
  const agent = createClient({
    baseUrl: "http://127.0.0.1",
    fetch: injecting(bench.app),
    token: NODE_A,
  });
  await agent.register(nodeRequest("a"));
  return bench;
}

/** These hold no data. */
const files = ["/", "/page.js", "/page.css", "/openapi.json"];

describe("every route and every kind of caller (S5)", async () => {
  const shared = await withNode(sharedBench);

  it("the table has every route that the server serves", async () => {
    const { app } = await startBench({ auth });
    await app.ready();
    const known = new Set(
      routes.map(([method, url]) => {
        const path = url
          .replace(/namespaces\/(default|team)/, "namespaces/:ns")
          .replace(/(jobs|cronjobs|claims|secrets)\/[xs]/, "$1/:name")
          .replace("output/x", "output/:run")
          .replace(/^\/api\/.*/, "/api/*")
          .replace(/modules\/m/, "modules/:name")
          .replace(/^\/v1\/nodes\/a/, "/v1/nodes/:name")
          .replace(/nodes\/a$/, "nodes/:node");
        return `${method} ${path}`;
      }),
    );
    const printed = app.printRoutes({ commonPrefix: false });
    const served = printed.match(/\((GET|PUT|POST|DELETE)[^)]*\)/g) ?? [];
    const others = [...files, "/api/live"].length;
    expect(served.join().match(/GET|PUT|POST|DELETE/g)).toHaveLength(known.size + others);
    for (const line of known) {
      const [method, path] = line.split(" ") as [string, string];
      expect(app.hasRoute({ method: method as "GET", url: path }), line).toBe(true);
    }
  });

  it.each(routes)("%s %s: nobody without a known token", async (...route) => {
    const wrong: Record<string, string>[] = [
      {},
      bearer("wrong-token-0123456789"),
      { authorization: OPERATOR },
      { authorization: `Basic ${OPERATOR}` },
      { authorization: "Bearer " },
      bearer(OPERATOR.slice(0, -1)),
    ];
    for (const headers of wrong) expect(await send(shared, route, headers)).toBe(401);
  });

  it.each(routes)("%s %s: only for a caller of kind %s", async (...route) => {
    const [, , kind] = route;
    const operator = await send(shared, route, bearer(OPERATOR));
    const own = await send(shared, route, bearer(NODE_A));
    const foreign = await send(shared, route, bearer(NODE_B));
    if (kind === "operator") {
      expect(operator).not.toBe(401);
      expect(operator).not.toBe(403);
      expect([own, foreign]).toEqual([403, 403]);
    } else if (kind === "node") {
      expect([operator, own, foreign]).toEqual([403, 200, 403]);
    } else if (kind === "none") {
      expect([operator, own, foreign]).toEqual([404, 404, 404]);
    } else {
      expect([operator, own, foreign]).toEqual([401, 401, 401]);
    }
  });

  it("the dashboard and the OpenAPI document need no token, but live updates do", async () => {
    const bench = await withNode();
    for (const file of files) expect(await send(bench, ["GET", file, "operator"], {})).toBe(200);
    const live = ["GET", "/api/live", "operator"] as const;
    expect(await send(bench, live, {})).toBe(401);
    expect(await send(bench, live, bearer(NODE_A))).toBe(403);
  });

  it("what is refused changes nothing", async () => {
    const bench = await withNode();
    for (const route of routes) await send(bench, route, bearer("wrong-token-0123456789"));
    const mesh = createClient({
      baseUrl: "http://127.0.0.1",
      fetch: injecting(bench.app),
      token: OPERATOR,
    });
    expect(await mesh.jobs("default")).toEqual([]);
    expect(await mesh.modules()).toEqual([]);
    expect((await mesh.nodes()).map(({ node }) => node)).toEqual(["a"]);
  });

  it("without a token even an unknown route reveals nothing", async () => {
    const { app } = await startBench({ auth });
    const response = await app.inject({ url: "/v1/nope", headers: { host: "127.0.0.1" } });
    expect(response.statusCode).toBe(401);
  });
});

describe("behind a proxy that sends the server's own address as Host (S5)", () => {
  const [own, evil] = ["https://mesh.example.org", "http://evil.example"];
  const from = (origin: string, site: string) => ({ origin, "sec-fetch-site": site });
  const marked = { "x-mesh-dashboard": "1" };
  const publicUrl = `${own}:443/mesh`;

  it.each([
    ["the dashboard over TLS", {}, from(own, "same-origin"), 200],
    ["the dashboard over plain HTTP", {}, { origin: "http://mesh.lan", ...marked }, 200],
    ["a page at the public URL", { publicUrl }, { origin: own }, 200],
    ["that name without TLS", { publicUrl }, { origin: "http://mesh.example.org" }, 403],
    ["another site", {}, from(evil, "cross-site"), 403],
    ["another site over plain HTTP", { publicUrl }, { origin: evil }, 403],
    ["another site with the mark", {}, { ...from(evil, "cross-site"), ...marked }, 403],
    ["a sibling subdomain", { publicUrl }, from("https://wiki.example.org", "same-site"), 403],
    ["dev mode on loopback", { devMode: true }, from("http://localhost:81", "same-origin"), 200],
    ["dev mode at the public URL", { devMode: true, publicUrl }, from(own, "same-origin"), 200],
    ["dev mode under a rebound name", { devMode: true }, from(evil, "same-origin"), 403],
    ["the same over plain HTTP", { devMode: true }, { origin: evil, ...marked }, 403],
  ])("%s", async (_, settings, headers, wanted) => {
    const bench = await startBench({ auth: { ...auth, ...settings } });
    const resume = ["POST", "/v1/resume-all", "operator"] as const;
    const token = bearer(auth.operatorToken);
    expect(await send(bench, resume, { ...headers, ...token })).toBe(wanted);
  });

  it("no other site is allowed to send the dashboard's mark", async () => {
    const { app } = await startBench({ auth });
    const headers = { origin: evil, "access-control-request-headers": "x-mesh-dashboard" };
    const preflight = await app.inject({ method: "OPTIONS", url: "/api/resume", headers });
    expect(preflight.statusCode).toBe(403);
  });
});

describe("dev mode (S5)", () => {
  it("serves on loopback without a token, agents included", async () => {
    const bench = await startBench();
    await bench.mesh.register(nodeRequest("a"));
    for (const route of routes.filter(([, , kind]) => kind !== "join token")) {
      const response = await send(bench, route, {});
      expect([401, 403]).not.toContain(response);
    }
  });

  it("a link of another site opens the dashboard, and nothing that holds data", async () => {
    const { app } = await startBench();
    const headers = { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" };
    const open = async (url: string) => (await app.inject({ url, headers })).statusCode;
    expect(await open("/")).toBe(200);
    expect(await open("/api/schedules")).toBe(403);
  });

  it("a token that is not known is refused even there", async () => {
    const bench = await startBench();
    expect(await send(bench, ["GET", "/v1/health", "operator"], bearer("x"))).toBe(401);
  });

  it("with an operator's token set, it is asked for even there", async () => {
    const bench = await startBench({ auth: { ...auth, devMode: true } });
    expect((await refusalOf(bench.mesh.health())).status).toBe(401);
  });

  it.each([
    ["a name that someone else's server resolves to loopback", { host: "evil.example:7373" }, 403],
    ["a page of another site", { origin: "https://evil.example" }, 403],
    ["a page of another port", { origin: "http://127.0.0.1:8080" }, 403],
    ["a page without an origin", { origin: "null" }, 403],
    ["a browser that says so", { "sec-fetch-site": "cross-site" }, 403],
    ["its own page", { origin: "http://127.0.0.1", "sec-fetch-site": "same-origin" }, 200],
    ["localhost", { host: "localhost:7373" }, 200],
    ["loopback of IPv6", { host: "[::1]:7373" }, 200],
    ["a name that begins like loopback", { host: "127.0.0.1.evil.example" }, 403],
  ])("%s", async (_, headers, wanted) => {
    const bench = await startBench();
    await bench.mesh.createJob("default", job as never);
    const cancel = ["POST", "/v1/namespaces/default/jobs/x/cancel", "operator"] as const;
    expect(await send(bench, cancel, headers as Record<string, string>)).toBe(wanted);
    const { state } = await bench.mesh.job("default", "x");
    expect(state.job.status).toBe(wanted === 200 ? "cancelled" : "pending");
  });

  it.each(["text/plain", "application/x-www-form-urlencoded", "multipart/form-data"])(
    "a body of type %s, as a form of a foreign page could send it, is refused",
    async (type) => {
      const { app, mesh } = await startBench();
      const response = await app.inject({
        method: "POST",
        url: "/v1/namespaces/default/jobs",
        headers: { host: "127.0.0.1", "content-type": type },
        payload: JSON.stringify(job),
      });
      expect([response.statusCode, response.json().error.code]).toEqual([415, "body.content-type"]);
      expect(await mesh.jobs("default")).toEqual([]);
    },
  );
});
