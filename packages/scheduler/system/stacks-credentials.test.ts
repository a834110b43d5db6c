// The errors of real libraries reveal no credential, and keep what explains them.
import { execFile, execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { FAILING, placesOf, spreadError } from "../test/contracts/credentials.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { freshDatabase } from "./fresh-database.ts";
import { installLibraries, type LibraryConsumer } from "./install-libraries.ts";

const hasPostgres = process.env.MESH_TEST_POSTGRES_URL !== undefined;

let consumer: LibraryConsumer;
/** It hangs up on `/reset`, and refuses any other request with a copy of it. */
const server = createServer(async (request, response) => {
  const { url = "", headers } = request;
  if (url.startsWith("/reset")) return void request.socket.destroy();
  const body = Buffer.concat(await request.toArray()).toString();
  const cookie = `session=${headers["x-api-key"]}`;
  response.writeHead(401, { "content-type": "application/json", "set-cookie": cookie });
  response.end(JSON.stringify({ error: "expired", url, headers, body }));
});
const host = (): string => `127.0.0.1:${(server.address() as AddressInfo).port}`;

beforeAll(async () => {
  if (!hasPostgres) return;
  await once(server.listen(0, "127.0.0.1"), "listening");
  consumer = await installLibraries(["axios"]);
}, 600_000);
afterAll(() => {
  server.close();
  return consumer?.remove();
});

const axios = () => consumer.load("axios").create({ proxy: false });
const headersWith = (secret: string) => ({
  authorization: `Bearer ${secret}`,
  "x-api-key": secret,
  cookie: `sid=${secret}`,
});
/** A command that prints its arguments and fails. */
const command = (...values: string[]): [string, string[]] => [
  process.execPath,
  ["-e", "console.error(process.argv.join(' ')); process.exit(3)", "--", ...values],
];

type Orders = Record<"create" | "findMany", (query?: object) => unknown>;

async function withPrisma(connectionString: string, call: (orders: Orders) => unknown) {
  const { PrismaPg } = consumer.load("@prisma/adapter-pg");
  const generated = pathToFileURL(`${consumer.folder}/generated/client.js`).href;
  const { PrismaClient } = await import(generated);
  const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString }) });
  try {
    await call(prisma.orders);
  } finally {
    await prisma.$disconnect();
  }
}

interface Scene {
  readonly secret: string;
  readonly pool: pg.Pool;
  readonly url: string;
}

/** Each row has a title, the text that must survive, and the call that fails. */
const CALLS: [string, string, (scene: Scene) => unknown][] = [
  ["fetch with a password", "@127.0.0.1", ({ secret }) => fetch(`http://app:${secret}@${host()}/`)],
  [
    "fetch with a token for a user",
    "@127.0.0.1",
    ({ secret }) => fetch(`http://${secret}@${host()}/`),
  ],
  [
    "fetch of an invalid URL",
    "@127.0.0.1",
    ({ secret }) => fetch(`http://app:a/${secret}@${host()}/`),
  ],
  [
    "fetch with an invalid header",
    "invalid header",
    ({ secret }) =>
      fetch(`http://${host()}/`, { headers: { authorization: `Bearer ${secret}\nx` } }),
  ],
  [
    "fetch without a response",
    "other side closed",
    ({ secret }) =>
      fetch(`http://${host()}/reset?api_key=${secret}`, { headers: headersWith(secret) }),
  ],
  [
    "fetch that is refused",
    "page=2",
    async ({ secret }) => {
      const response = await fetch(`http://${host()}/?page=2&token=${secret}`, {
        method: "POST",
        headers: headersWith(secret),
        body: JSON.stringify({ password: secret }),
      });
      throw Object.assign(new Error(`${response.url}: ${await response.text()}`), { response });
    },
  ],
  [
    "axios that is refused",
    "status code 401",
    ({ secret }) =>
      axios().post(
        `http://${host()}/`,
        { password: secret },
        { headers: headersWith(secret), params: { key: secret } },
      ),
  ],
  [
    "axios with a form and a login",
    "status code 401",
    ({ secret }) =>
      axios().post(`http://${host()}/`, new URLSearchParams({ client_secret: secret }), {
        auth: { username: "app", password: secret },
        responseType: "arraybuffer",
      }),
  ],
  [
    "axios without a response",
    "socket hang up",
    ({ secret }) =>
      axios().get(`http://app:${secret}@${host()}/reset`, { headers: headersWith(secret) }),
  ],
  [
    "pg without a server",
    "terminated",
    ({ secret }) => new pg.Client(`postgres://app:${secret}@${host()}/shop`).connect(),
  ],
  [
    "pg with a duplicate token",
    "duplicate key",
    ({ secret, pool }) => pool.query("insert into users values ('ada', $1), ('bob', $1)", [secret]),
  ],
  [
    "pg with a failing row",
    "not-null",
    ({ secret, pool }) => pool.query("insert into users values (null, $1)", [secret]),
  ],
  [
    "pg with a URL for a number",
    "invalid input syntax",
    ({ secret, pool }) => pool.query("select $1::int", [`postgres://app:${secret}@db/shop`]),
  ],
  [
    "Prisma with an unknown field",
    "Unknown argument",
    ({ secret, url }) =>
      withPrisma(url, (orders) => orders.create({ data: { id: "a", password: secret } })),
  ],
  [
    "Prisma with a failing row",
    "violation",
    ({ secret, url }) => withPrisma(url, (orders) => orders.create({ data: { id: secret } })),
  ],
  [
    "Prisma without a server",
    "Error",
    ({ secret }) =>
      withPrisma(`postgres://app:${secret}@${host()}/shop`, (orders) => orders.findMany()),
  ],
  [
    "execFile",
    "@db/shop",
    ({ secret }) =>
      promisify(execFile)(
        ...command(
          `postgres://app:${secret}@db/shop`,
          "--password",
          secret,
          "-H",
          `X-Api-Key: ${secret}`,
        ),
      ),
  ],
  [
    "execFile of a missing program",
    "ENOENT",
    ({ secret }) => promisify(execFile)("/missing/program", ["--pin", secret]),
  ],
  [
    "execFileSync",
    "@db/shop",
    ({ secret }) => execFileSync(...command(`postgres://app:${secret}@db/shop`), { stdio: "pipe" }),
  ],
];

describe.skipIf(!hasPostgres)("no table, event, search or response has the secret of", () => {
  it.each(CALLS)("%s", async (_, kept, call) => {
    const url = await freshDatabase();
    const pool = new pg.Pool({ connectionString: url });
    onTestFinished(() => pool.end());
    await pool.query(`create table users (name text not null, api_token text unique);
      create table orders (id text primary key, total int not null)`);
    const readTables = async (): Promise<Record<string, string>> => {
      const { rows } = await pool.query(`select tablename,
          query_to_xml(format('select t::text from mesh.%I t', tablename), true, false, '') as text
        from pg_tables where schemaname = 'mesh'`);
      return Object.fromEntries(rows.map(({ tablename, text }) => [`table ${tablename}`, text]));
    };
    const secret = `s3${randomBytes(18).toString("base64url")}`;
    const { texts, messages, given, search } = await spreadError(
      (now) => postgresStore(pool, { now }),
      () => call({ secret, pool, url }),
      readTables,
    );
    expect(placesOf(secret, texts)).toEqual([]);
    expect(await search(secret)).toBe(0);
    for (const id of FAILING) expect(messages[id], id).toContain(kept);
    expect(placesOf(kept, texts)).toContain("table jobs");
    expect(Object.keys(given).sort()).toEqual(["ofChild", "onFailed", "replayed"]);
  });
});
