import { describe, expect, it, onTestFinished, vi } from "vitest";
import {
  type Bench,
  IMAGE,
  NOON,
  nodeRequest,
  refusalOf,
  sharedBench,
  startBench,
  untilWaiting,
} from "../support/harness.ts";

const job = { kind: "Job", name: "x", image: IMAGE } as const;

/** For requests that are refused, and so change nothing. */
const shared = await sharedBench();

async function post(
  { app }: Bench,
  payload: string,
  type = "application/json",
): Promise<{ status: number; code: string; text: string }> {
  const response = await app.inject({
    method: "POST",
    url: "/v1/namespaces/default/jobs",
    headers: { host: "127.0.0.1", "content-type": type },
    payload,
  });
  return { status: response.statusCode, code: response.json().error?.code, text: response.body };
}

describe("bad input gets a 4xx in one shape, and nothing is stored (S5)", () => {
  const deep = (depth: number): string => "[".repeat(depth) + "]".repeat(depth);

  it.each([
    ["text that is no JSON", "{name: x}", 400, "body.syntax"],
    ["an empty body", "", 400, "body.empty"],
    ["a list", "[]", 400, "shape.type"],
    ["null", "null", 400, "shape.type"],
    ["a string", '"x"', 400, "shape.type"],
    [
      "a body over 1 MiB",
      JSON.stringify({ ...job, x: "y".repeat(1024 * 1024) }),
      413,
      "body.too-large",
    ],
    ["deep nesting", deep(100_000), 400, "shape.too-deep"],
    [
      "deep nesting inside",
      `{"kind":"Job","name":"x","image":${deep(100_000)}}`,
      400,
      "shape.too-deep",
    ],
    ["a name that reaches for prototypes", '{"__proto__":{"a":1},"name":"x"}', 400, "body.syntax"],
    ["a key that hides another", '{"name":"a","name":"b"}', 400, "body.duplicate-key"],
    ["one inside", '{"name":"a","x":[{},{"b":[],"\\u0062":1}]}', 400, "body.duplicate-key"],
    ["a NUL in a name", '{"name":"a\\u0000b","image":"x"}', 400, "name.invalid"],
  ])("%s", async (_, payload, status, code) => {
    const response = await post(shared, payload);
    expect([response.status, response.code]).toEqual([status, code]);
    expect(await shared.mesh.jobs("default")).toEqual([]);
  });

  it.each([
    ["/v1/events?after=-1", "/after"],
    ["/v1/events?after=1e3", "/after"],
    ["/v1/events?waitSeconds=26", "/waitSeconds"],
    ["/v1/events?before=3", "/before"],
    ["/v1/runs?limit=0", "/limit"],
    ["/v1/runs?limit=1001", "/limit"],
    ["/v1/runs?limit=1&limit=2", "/limit"],
    ["/v1/namespaces/default/jobs?name=x", "/name"],
    ["/v1/namespaces/default/cronjobs/x/decisions?limit=all", "/limit"],
  ])("the query of %s is refused at %s", async (url, pointer) => {
    const { app } = shared;
    const response = await app.inject({ url, headers: { host: "127.0.0.1" } });
    expect(response.statusCode).toBe(400);
    expect(response.json().error.diagnostics).toMatchObject([{ pointer }]);
  });

  it.each([
    ["GET", "/v1/nope", 404],
    ["PATCH", "/v1/health", 404],
    ["GET", "/v1/namespaces/default/jobs/nope", 404],
    ["GET", "/v1/namespaces/default/cronjobs/nope", 404],
    ["DELETE", "/v1/namespaces/default/jobs/nope", 404],
    ["POST", "/v1/namespaces/default/cronjobs/nope/trigger", 404],
    ["GET", "/v1/namespaces/nope/jobs", 404],
    ["GET", "/v1/namespaces/No_Pe/jobs", 400],
    ["GET", "/v1/namespaces/%zz/jobs", 400],
    ["PUT", "/v1/namespaces/-a", 400],
    ["PUT", `/v1/namespaces/${"a".repeat(64)}`, 400],
  ])("%s %s returns %i with a code and a message", async (method, url, status) => {
    const { app } = shared;
    const response = await app.inject({
      method: method as "GET",
      url,
      headers: { host: "127.0.0.1" },
    });
    expect(response.statusCode).toBe(status);
    expect(response.json().error).toMatchObject({
      code: expect.any(String),
      message: expect.any(String),
    });
  });

  it("a node's name is a DNS label, since it stands in paths and on hosts", async () => {
    const { mesh } = await startBench();
    for (const node of ["No_Pe", "a.b", "a".repeat(64)]) {
      const { status, error } = await refusalOf(mesh.register(nodeRequest(node)));
      expect([status, error.code]).toEqual([400, "name.invalid"]);
    }
    expect(await mesh.nodes()).toEqual([]);
  });

  it("an unknown field in any request's body is refused", async () => {
    const { app, mesh } = await startBench();
    await mesh.createCronJob("default", {
      kind: "CronJob",
      name: "c",
      schedule: "* * * * *",
      jobTemplate: { image: IMAGE },
    });
    for (const [method, url, payload] of [
      ["POST", "/v1/namespaces/default/cronjobs/c/resume", { catchup: true }],
      ["POST", "/v1/namespaces/default/cronjobs/c/trigger", { id: "a", force: true }],
      ["POST", "/v1/namespaces/default/cronjobs/c/suspend", { for: "1h" }],
      ["PUT", "/v1/namespaces/default/secrets/s", { value: "x" }],
      ["POST", "/v1/agent/work", { node: "a", all: true }],
    ] as const) {
      const headers = { host: "127.0.0.1" };
      const response = await app.inject({ method, url, headers, payload });
      expect(response.statusCode, url).toBe(400);
    }
  });

  it.skipIf(process.env.MESH_TEST_POSTGRES_URL)(
    "a database that cannot be used is named, with what to do",
    async () => {
      const { app, fleet } = await startBench();
      await fleet.scheduler.close();
      const response = await app.inject({ url: "/v1/nodes", headers: { host: "127.0.0.1" } });
      expect(response.statusCode).toBe(503);
      expect(response.json().error).toMatchObject({ code: "database.unusable" });
      await fleet.scheduler.open();
    },
  );
});

describe("secrets (S6)", () => {
  it("a value is written and never read back", async () => {
    const { app, mesh } = await startBench();
    await mesh.setSecret("default", "token", { value: "s3cret", other: "more" });
    expect(await mesh.secrets("default")).toEqual([
      { name: "token", key: "other", updatedAt: NOON },
      { name: "token", key: "value", updatedAt: NOON },
    ]);
    const all = await app.inject({
      url: "/v1/namespaces/default/secrets",
      headers: { host: "127.0.0.1" },
    });
    expect(all.body).not.toContain("s3cret");
    await mesh.setSecret("default", "token", { value: "new" });
    expect((await mesh.secrets("default")).map(({ key }) => key)).toEqual(["value"]);
    await mesh.setSecret("default", "token", { more: "2" }, { keepOthers: true });
    expect((await mesh.secrets("default")).map(({ key }) => key)).toEqual(["more", "value"]);
    await mesh.deleteSecret("default", "token", "more");
    expect((await mesh.secrets("default")).map(({ key }) => key)).toEqual(["value"]);
    await mesh.deleteSecret("default", "token");
    expect(await mesh.secrets("default")).toEqual([]);
    expect((await refusalOf(mesh.deleteSecret("default", "token"))).status).toBe(404);
  });

  it.each(["..", "a/b", ".hidden", "a b"])("%j is no name of a secret", async (name) => {
    const { app } = shared;
    const response = await app.inject({
      method: "PUT",
      url: `/v1/namespaces/default/secrets/${encodeURIComponent(name)}`,
      headers: { host: "127.0.0.1" },
      payload: { values: { value: "x" } },
    });
    expect([400, 404]).toContain(response.statusCode);
  });
});

describe("events", () => {
  it("come in order, from any number on, and a wait ends with the first", async () => {
    const { mesh, fleet } = await startBench();
    const pending = mesh.events({ after: 0, waitSeconds: 20 });
    await untilWaiting(fleet);
    await mesh.createJob("default", job);
    const [first] = await pending;
    expect(first).toMatchObject({
      at: NOON,
      type: "job.created",
      subject: { kind: "job", namespace: "default", name: "x" },
      message: `Job default/x is created: ${IMAGE}`,
    });
    await mesh.cancelJob("default", "x");
    await fleet.feed.settled();
    const later = await mesh.events({ after: first?.id ?? 0 });
    expect(later.map(({ type }) => type)).toContain("job.cancelled");
    const all = await mesh.events({ after: 0, limit: 1 });
    expect(all).toEqual([first]);
  });

  it("a wait without events returns none at its timeout", async () => {
    const { mesh, fleet } = await startBench();
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const pending = mesh.events({ after: 0, waitSeconds: 1 });
    await untilWaiting(fleet);
    vi.advanceTimersByTime(1_000);
    expect(await pending).toEqual([]);
  });

  it("only the newest are kept, and so many rows at most are removed at a time", async () => {
    const { fleet, mesh } = await startBench();
    const { exec, table } = fleet.database;
    await exec(
      `with recursive n(i) as (select 1 union all select i + 1 from n where i < 106000)
        insert into ${table("events")} (at, type, kind, name, message)
        select 0, 'x', 'node', 'a', 'x' from n`,
      [],
    );
    expect([await fleet.feed.prune(), await fleet.feed.prune()]).toEqual([true, false]);
    // Numbers are never given twice.
    const [oldest] = await mesh.events({ after: 0, limit: 1 });
    expect(oldest?.id).toBe(6_001);
  });
});
