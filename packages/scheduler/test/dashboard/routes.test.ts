import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, StoreError, toExpress } from "../../src/index.ts";
import { intercept, type Replacements } from "../support/intercept.ts";
import { memoryStore } from "../support/internal-stores.ts";

const JSON_TYPE = { "content-type": "application/json" };

async function service(authorize?: (request: Request) => boolean, faults: Replacements = {}) {
  const store = intercept(memoryStore(Date.now), faults);
  const scheduler = createScheduler({ store, work: { report: () => undefined }, authorize });
  const jobTemplate = { work: "report" };
  await scheduler.apply({ name: "nightly", schedule: "0 2 * * *", jobTemplate });
  const send = async (path: string, init?: RequestInit): Promise<[number, unknown]> => {
    const response = await scheduler.handler(new Request(`https://example.com/jobs${path}`, init));
    return [response.status, await response.json()];
  };
  return { scheduler, send };
}

describe("the API", () => {
  it("denies access unless `authorize` grants it", async () => {
    const open = await service();
    expect(await open.send("/api/schedules")).toMatchObject([403, {}]);
    const urls: string[] = [];
    const { send } = await service((request) => {
      urls.push(request.url);
      return request.headers.get("x-key") === "k";
    });
    expect(await send("/api/schedules")).toMatchObject([401, {}]);
    const [status, schedules] = await send("/api/schedules", { headers: { "x-key": "k" } });
    expect([status, schedules]).toMatchObject([200, [{ name: "nightly", namespace: "default" }]]);
    expect(urls).toHaveLength(2);
  });

  it("a cross-site form changes nothing, although it has the user's cookies", async () => {
    const { send, scheduler } = await service(() => true);
    for (const type of ["text/plain", "application/x-www-form-urlencoded"]) {
      const form = { method: "POST", headers: { "content-type": type } };
      expect(await send("/api/schedules/nightly/trigger", form)).toMatchObject([415, {}]);
    }
    expect(await scheduler.runs()).toEqual([]);
  });

  it("triggers, reruns, cancels, suspends and explains", async () => {
    const { send } = await service(() => true);
    const post = (path: string) => send(path, { method: "POST", headers: JSON_TYPE });
    const [, triggered] = await post("/api/schedules/nightly/trigger");
    const { jobId } = triggered as { jobId: string };
    expect(await send("/api/runs?schedule=nightly&limit=1")).toMatchObject([200, [{ jobId }]]);
    expect(await post(`/api/runs/${jobId}/rerun`)).toMatchObject([200, {}]);
    expect(await send(`/api/jobs/${jobId}`)).toMatchObject([200, { status: "pending" }]);
    expect(await post(`/api/jobs/${jobId}/cancel`)).toEqual([200, { cancelled: true }]);
    expect(await send("/api/jobs/nobody")).toMatchObject([404, {}]);
    expect(await post("/api/schedules/nightly/suspend")).toEqual([200, { changed: true }]);
    const [, { why }] = (await send("/api/schedules/nightly/why")) as [number, { why: string }];
    expect(why).toContain("suspended");
    expect(await post("/api/schedules/nightly/resume")).toMatchObject([200, {}]);
  });

  it.each(["", "/api/schedules"])("a schedule may be named api, below %j, too", async (below) => {
    const { scheduler } = await service(() => true);
    const jobTemplate = { work: "report" };
    await scheduler.apply({ name: "api", schedule: "0 2 * * *", jobTemplate });
    const post = async (path: string): Promise<unknown> => {
      const init = { method: "POST", headers: JSON_TYPE };
      const url = `https://example.com${below}/api/${path}`;
      return (await scheduler.handler(new Request(url, init))).json();
    };
    const isSuspended = async (name: string) =>
      (await scheduler.why(name)).startsWith("all schedules");
    await post("schedules/api/suspend");
    expect(await isSuspended("nightly")).toBe(false);
    expect(await scheduler.schedules()).toMatchObject([{ spec: { suspended: true } }, {}]);
    await post("suspend-all");
    await post("schedules/api/resume");
    expect(await isSuspended("nightly")).toBe(true);
    expect(await post("schedules/api/trigger")).toMatchObject({
      jobId: expect.stringMatching(/^api-/),
    });
  });

  it("an invalid request gets a status and a message that name the error", async () => {
    const { send } = await service(() => true);
    const post = { method: "POST", headers: JSON_TYPE };
    const of = async (response: Promise<[number, unknown]>) => {
      const [status, body] = await response;
      return `${status} ${(body as { error: { message: string } }).error.message}`;
    };
    expect(await of(send("/api/other"))).toBe("404 no route matches /jobs/api/other");
    expect(await of(send("/api/schedules", post))).toBe("405 use GET here");
    expect(await of(send("/api/schedules/none/why"))).toMatch(/^404 /);
    expect(await of(send("/api/runs?since=yesterday"))).toMatch(/^400 since must be/);
    expect(await of(send("/api/runs?limit=1e9"))).toMatch(/^400 limit must be/);
    expect(await of(send("/api/schedules/%E0%A4%A/why"))).toMatch(/^400 /);
    const outage = new StoreError("unreachable", "PostgreSQL cannot be reached", "start it");
    const down = await service(() => true, { listRuns: () => Promise.reject(outage) });
    expect(await of(down.send("/api/runs"))).toMatch(/^503 PostgreSQL cannot be reached/);
  });

  it("serves the dashboard when it is mounted below `/api/`", async () => {
    const { scheduler } = await service(() => true);
    const typeOf = async (path: string): Promise<string | null> => {
      const response = await scheduler.handler(new Request(`https://example.com/api/jobs${path}`));
      return response.headers.get("content-type");
    };
    expect(await typeOf("/")).toMatch(/^text\/html/);
    expect(await typeOf("/page.js")).toMatch(/^text\/javascript/);
    expect(await typeOf("/api/schedules")).toMatch(/^application\/json/);
  });

  it("works as a Node.js request listener", async () => {
    const { scheduler } = await service(({ headers }) => headers.get("cookie") === "a=b");
    const server = createServer(toExpress(scheduler.handler));
    await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
    onTestFinished(() => void server.close());
    const { port } = server.address() as AddressInfo;
    const url = `http://127.0.0.1:${port}/jobs/api/schedules`;
    const response = await fetch(url, { headers: { cookie: "a=b" } });
    expect(response.headers.get("content-type")).toMatch(/json/);
    expect(await response.json()).toMatchObject([{ name: "nightly" }]);
    expect((await fetch(url)).status).toBe(401);
  });

  it("cancels the stream of a client that disconnects before the response", async () => {
    const { promise: isCancelled, resolve: cancelled } = Promise.withResolvers<void>();
    const serve = toExpress(async () => {
      await once(outgoing, "close");
      return new Response(new ReadableStream({ cancel: cancelled }));
    });
    let outgoing = {} as ServerResponse;
    const server = createServer((request, response) => {
      outgoing = response;
      serve(request, response);
      ended.abort();
    });
    await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
    onTestFinished(() => void server.close());
    const { port } = server.address() as AddressInfo;
    const ended = new AbortController();
    await expect(fetch(`http://127.0.0.1:${port}/`, ended)).rejects.toThrow();
    await isCancelled;
  });
});

describe("errors of the API", () => {
  const post = { method: "POST", headers: JSON_TYPE };

  it.each<[string, RequestInit]>([
    ["schedules/nightly/remove?namspace=shop", post],
    ["schedules/nightly/remove?namespace=shop&namespace=default", post],
    ["schedules/nightly/remove", { ...post, body: '{"namespace":"shop"}' }],
    ["schedules/nightly/remove", { ...post, headers: { ...JSON_TYPE, "content-length": "20" } }],
    ["schedules/nightly/resume?catchUp=yes", post],
    ["resume-all?namespace=shop", post],
    ["jobs?status=failed", {}],
    ["jobs?since=2027-02-30T09:00Z", {}],
    ["jobs/%E0", {}],
    ["runs?outcome=failed", {}],
  ])("%s is refused and changes nothing: %j", async (path, init) => {
    const { send, scheduler } = await service(() => true);
    expect(await send(`/api/${path}`, init)).toMatchObject([
      400,
      { error: { code: "invalidArgument" } },
    ]);
    expect(await scheduler.schedules()).toHaveLength(1);
  });

  it("an empty object as body and a token for `authorize` are accepted", async () => {
    const { send } = await service(({ url }) => url.endsWith("secret=k"));
    expect(
      await send("/api/schedules/nightly/suspend?_=1&secret=k", { ...post, body: "{ }" }),
    ).toEqual([200, { changed: true }]);
  });

  it("the code decides the status, not the class or the message", async () => {
    const { send } = await service(() => true);
    expect(await send("/api/jobs/a")).toMatchObject([404, { error: { code: "notFound" } }]);
    const loadJobs = () => Promise.reject(new TypeError("there is no such property"));
    const broken = await service(() => true, { loadJobs });
    expect(await broken.send("/api/jobs/a")).toMatchObject([500, { error: { code: "internal" } }]);
  });
});
