import { once } from "node:events";
import { Agent, createServer, get, type IncomingMessage, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { fastify } from "fastify";
import { Hono } from "hono";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createScheduler, type Scheduler, toExpress } from "../../src/index.ts";
import { intercept } from "../support/intercept.ts";
import { memoryStore } from "../support/internal-stores.ts";

function dashboard(store = memoryStore(Date.now)) {
  const scheduler = createScheduler({ store, authorize: () => true, onEvent() {} });
  onTestFinished(() => scheduler.stop());
  return { scheduler, live: () => scheduler.handler(new Request("http://localhost/api/live")) };
}

const servers: Record<string, (handler: Scheduler["handler"]) => Promise<Server>> = {
  "node:http": async (handler) => createServer(toExpress(handler)),
  async Hono(handler) {
    const app = new Hono().all("/jobs/*", ({ req }) => handler(req.raw));
    return createServer(toExpress(async (request) => app.fetch(request)));
  },
  async Fastify(handler) {
    const app = fastify().all("/jobs/*", (request, reply) => {
      reply.hijack();
      toExpress(handler)(request.raw, reply.raw);
    });
    await app.ready();
    return app.server;
  },
};

describe.each(Object.entries(servers))("an open dashboard on %s", (_, create) => {
  async function serve() {
    const { scheduler } = dashboard();
    const server = await create(scheduler.handler);
    // An idle connection never times out, so one that is kept alive would block `close`.
    server.keepAliveTimeout = 0;
    await once(server.listen(0, "127.0.0.1"), "listening");
    const agent = new Agent({ keepAlive: true });
    onTestFinished(() => {
      vi.useRealTimers();
      agent.destroy();
    });
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/jobs/api/live`;
    const live = () => new Promise<IncomingMessage>((resolve) => get(url, { agent }, resolve));
    return { scheduler, live, close: () => once(server.close(), "close") };
  }

  it("cannot reconnect between stop and the server's close", async () => {
    const { scheduler, live, close } = await serve();
    await Promise.all([text(await live()), scheduler.stop()]);
    const again = await live();
    expect([again.statusCode, again.headers.connection]).toEqual([503, "close"]);
    await Promise.all([text(again), close()]);
  });

  it("lets the server close before stop is called", async () => {
    const { live, close } = await serve();
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    const stream = text(await live());
    const closed = close();
    vi.advanceTimersByTime(8_000);
    expect(await stream).toContain("data: ");
    await closed;
  });
});

it.each(["start", "runDue"] as const)(
  "streams are served until stop, and after %s",
  async (call) => {
    const { scheduler, live } = dashboard();
    const statuses = [(await live()).status];
    await scheduler.stop();
    statuses.push((await live()).status);
    await scheduler[call]();
    statuses.push((await live()).status);
    expect(statuses).toEqual([200, 503, 200]);
  },
);

it("a stream that waits for the store is refused after stop, and none reopens it", async () => {
  let finish = (): void => undefined;
  let openings = 0;
  const open = () =>
    new Promise<void>((resolve) => {
      openings += 1;
      finish = resolve;
    });
  const { scheduler, live } = dashboard(intercept(memoryStore(Date.now), { open }));
  const waiting = live();
  await expect.poll(() => openings, { timeout: 10_000 }).toBe(1);
  const stopped = scheduler.stop();
  setImmediate(finish);
  await stopped;
  expect([(await waiting).status, (await live()).status, openings]).toEqual([503, 503, 1]);
});
