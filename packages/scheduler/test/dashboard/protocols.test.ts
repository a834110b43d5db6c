import { once } from "node:events";
import { connect, createServer, type Http2Server, type OutgoingHttpHeaders } from "node:http2";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { fastify } from "fastify";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { type Authorize, createScheduler, toExpress } from "../../src/index.ts";
import { memoryStore } from "../../src/testing.ts";

async function dashboard(authorize: Authorize = () => true) {
  const scheduler = createScheduler({ store: memoryStore(Date.now), authorize, onEvent() {} });
  onTestFinished(() => scheduler.stop());
  await scheduler.apply({ name: "nightly", schedule: "0 2 * * *", jobTemplate: { work: "mail" } });
  return scheduler;
}

type Listener = ReturnType<typeof toExpress>;

const servers: Record<string, (listener: Listener) => Promise<Http2Server>> = {
  "node:http2": async (listener) => createServer(listener),
  async Fastify(listener) {
    const app = fastify({ http2: true });
    app.removeAllContentTypeParsers();
    app.addContentTypeParser("*", (_request, _body, done) => done(null));
    app.all("/jobs/*", (request, reply) => {
      reply.hijack();
      listener(request.raw, reply.raw);
    });
    await app.ready();
    return app.server;
  },
};

describe.each(Object.entries(servers))("HTTP/2 with %s", (_, create) => {
  async function serve(handler: Parameters<typeof toExpress>[0]) {
    const server = await create(toExpress(handler));
    await once(server.listen(0, "127.0.0.1"), "listening");
    const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
    onTestFinished(() => {
      session.destroy();
      server.close();
    });
    const request = (path: string, headers?: OutgoingHttpHeaders) =>
      session.request({ ":path": `/jobs/${path}`, ...headers }).end();
    return { server, request };
  }

  it("serves the dashboard and its API, and gives authorize the host and cookies", async () => {
    const { handler } = await dashboard(
      ({ headers }) => headers.get("host") === "localhost" && headers.get("cookie") === "a=1; b=2",
    );
    const { request } = await serve(handler);
    const user = { ":authority": "localhost", cookie: ["a=1", "b=2"] } as OutgoingHttpHeaders;
    const post = { ...user, ":method": "POST", "content-type": "application/json" };
    expect(await text(request(""))).toContain('src="page.js"');
    expect(await text(request("api/schedules/nightly/trigger", post))).toContain('"nightly-');
    expect(await once(request("api/jobs"), "response")).toHaveProperty([0, ":status"], 401);
    const head = request("api/live", { ...user, ":method": "HEAD" });
    expect(await once(head, "response")).toHaveProperty([0, ":status"], 200);
    expect(await text(head)).toBe("");
  });

  it("streams notifications until the scheduler stops", async () => {
    const scheduler = await dashboard();
    const live = (await serve(scheduler.handler)).request("api/live");
    expect(String(await once(live, "data"))).toMatch(/^data: /);
    await Promise.all([once(live, "end"), scheduler.stop()]);
  });

  it.each(["before", "after"])(
    "cancels a stream if the client leaves %s it begins",
    async (when) => {
      const cancel = vi.fn();
      const { server, request } = await serve(async () => {
        if (when === "before") {
          const [stream] = await accepted;
          client.close();
          await once(stream, "close");
        }
        return new Response(new ReadableStream({ cancel }));
      });
      const accepted = once(server, "stream");
      const client = request("api/live").on("response", () => client.close());
      await expect.poll(() => cancel.mock.calls, { timeout: 10_000 }).toHaveLength(1);
    },
  );
});

it.each([
  ["", 307],
  ["/", 200],
  ["/page.js", 200],
  ["/page.css", 200],
  ["/api/live", 200],
  ["/api/schedules", 200],
  ["/api/schedules/nightly/why", 200],
  ["/api/jobs/unknown", 404],
  ["/api/schedules/nightly/trigger", 405],
])("HEAD /jobs%s has the status and headers of GET, and no body", async (path, status) => {
  const { handler } = await dashboard(() => "read");
  const send = (method: string) =>
    handler(
      new Request(`http://localhost/jobs${path}`, { method, headers: { accept: "text/html" } }),
    );
  const [get, head] = [await send("GET"), await send("HEAD")];
  expect([head.status, [...head.headers], head.body]).toEqual([status, [...get.headers], null]);
});

it.each([
  "*/*",
  "application/json",
  "application/json, text/html, application/xhtml+xml",
  // The default of Java's HttpURLConnection.
  "text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2",
])("a program that accepts %s is not redirected from a route", async (accept) => {
  const { handler } = await dashboard(() => "read");
  const get = (path: string) =>
    handler(new Request(`http://localhost${path}`, { headers: { accept } }));
  expect(await (await get("/api/jobs")).json()).toEqual([]);
  expect((await get("/api/v1/api/queue")).status).toBe(404);
});

it("HEAD needs the same permission as GET", async () => {
  const { handler } = await dashboard(() => false);
  const response = await handler(new Request("http://localhost/api/jobs", { method: "HEAD" }));
  expect(response.status).toBe(401);
});

it("options in a request body are refused instead of ignored", async () => {
  const { handler } = await dashboard();
  const headers = { "content-type": "application/json" };
  const init = { method: "POST", headers, body: '{"because":"deploy"}' };
  expect((await handler(new Request("http://localhost/api/suspend-all", init))).status).toBe(400);
});
