// The groups and log lines for the errors that real libraries throw.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { pathToFileURL } from "node:url";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import * as z from "zod";
import { createScheduler, type HandlerContext } from "../src/index.ts";
import { memoryStore } from "../src/testing.ts";
import { freshDatabase } from "./fresh-database.ts";
import { installLibraries, type LibraryConsumer } from "./install-libraries.ts";

const hasPostgres = process.env.MESH_TEST_POSTGRES_URL !== undefined;

let consumer: LibraryConsumer;
/** It responds with the status that its path begins with, and hangs up on any other request. */
const server = createServer((request, response) => {
  const status = Number(request.url?.split("/")[1]);
  if (status) response.writeHead(status).end();
  else request.socket.destroy();
});
const urlOf = (path: string) =>
  `http://127.0.0.1:${(server.address() as AddressInfo).port}/${path}`;

async function closedUrl(): Promise<string> {
  const closed = createServer().listen(0, "127.0.0.1");
  await once(closed, "listening");
  const { port } = closed.address() as AddressInfo;
  await once(closed.close(), "close");
  return `http://127.0.0.1:${port}/`;
}

beforeAll(async () => {
  if (!hasPostgres) return;
  await once(server.listen(0, "127.0.0.1"), "listening");
  consumer = await installLibraries(["axios"]);
}, 600_000);
afterAll(() => {
  server.close();
  return consumer?.remove();
});

/** Each cause is named by a part of its log line, and fails three Jobs with different ids. */
async function expectOneGroupEach(causes: Record<string, (id: number) => unknown>): Promise<void> {
  const lines = new Map<string | undefined, string>();
  const scheduler = createScheduler({
    store: memoryStore(Date.now),
    work: {
      call: ({ id }: HandlerContext) => causes[id.replace(/^\d+ /, "")]?.(Number.parseInt(id, 10)),
    },
    authorize: () => true,
    onEvent: ({ type, jobId, message }) =>
      void (type === "job.failed" && lines.set(jobId, message)),
  });
  const names = Object.keys(causes);
  const ids = names.flatMap((name) => [7, 404, 10_421].map((id) => `${id} ${name}`));
  await scheduler.enqueueMany(ids.map((id) => ({ work: "call", id })));
  await scheduler.runDue({ concurrency: 1 });
  const get = async (path: string) =>
    Object(await (await scheduler.handler(new Request(`http://localhost/api/${path}`))).json());
  const listed: string[][] = [];
  for (const { error } of (await get("queue/failures")).groups) {
    const { items } = await get(`queue/jobs?status=failed&error=${encodeURIComponent(error)}`);
    listed.push(items.map(({ id }: { id: string }) => id.replace(/^\d+ /, "")));
  }
  expect(listed.sort()).toEqual(names.map((name) => [name, name, name]).sort());
  for (const id of ids) expect(lines.get(id)?.slice(id.length)).toContain(id.replace(/^\d+ /, ""));
}

describe.skipIf(!hasPostgres)("errors that differ in more than an id stay apart, with", () => {
  it("fetch", () => {
    const get = async (url: string) => {
      const response = await fetch(url);
      throw new Error(`HTTP_${response.status}`);
    };
    return expectOneGroupEach({
      HTTP_402: (id) => get(urlOf(`402/${id}`)),
      HTTP_503: (id) => get(urlOf(`503/${id}`)),
      ECONNREFUSED: async () => get(await closedUrl()),
      "other side closed": (id) => get(urlOf(`reset/${id}`)),
    });
  });

  it("axios", () => {
    const axios = consumer.load("axios").create({ proxy: false });
    return expectOneGroupEach({
      "status code 402": (id) => axios.get(urlOf(`402/${id}`)),
      "status code 429": (id) => axios.get(urlOf(`429/${id}`)),
      "status code 503": (id) => axios.get(urlOf(`503/${id}`)),
      ECONNREFUSED: async () => axios.get(await closedUrl()),
      "socket hang up": (id) => axios.get(urlOf(`reset/${id}`)),
    });
  });

  it("zod", () => {
    const order = z.object({ id: z.number(), email: z.email(), items: z.array(z.string()) });
    const valid = { id: 1, email: "ada@a.example", items: [] };
    return expectOneGroupEach({
      "Invalid email": (id) => order.parse({ ...valid, email: `user${id}` }),
      "expected number": (id) => order.parse({ ...valid, id: `${id}` }),
      "expected string": (id) => order.parse({ ...valid, items: [...Array(id % 3).fill("a"), id] }),
    });
  });

  it("pg and Prisma", async () => {
    const connectionString = await freshDatabase();
    const pool = new pg.Pool({ connectionString });
    const { PrismaPg } = consumer.load("@prisma/adapter-pg");
    const generated = pathToFileURL(`${consumer.folder}/generated/client.js`).href;
    const { PrismaClient } = await import(generated);
    const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString }) });
    try {
      await pool.query(`create table orders (id text primary key check (id not like 'x%'));
        insert into orders values ('7'), ('404'), ('10421')`);
      const insert = (id: unknown) => pool.query("insert into orders values ($1)", [id]);
      await expectOneGroupEach({
        "duplicate key": (id) => insert(id),
        "check constraint": (id) => insert(`x${id}`),
        "not-null constraint": () => insert(null),
        "invalid input syntax": (id) => pool.query("select $1::int", [`x${id}`]),
        "Unique constraint": (id) => prisma.orders.create({ data: { id: `${id}` } }),
        "No record was found": (id) => prisma.orders.delete({ where: { id: `no-${id}` } }),
        "Expected String": (id) => prisma.orders.create({ data: { id } }),
      });
    } finally {
      await Promise.all([prisma.$disconnect(), pool.end()]);
    }
  });
});
