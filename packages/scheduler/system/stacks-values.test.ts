// A step can return what real libraries return.
import { once } from "node:events";
import { cpSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import pg from "pg";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { createScheduler, type HandlerContext } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { misreadsOf } from "../test/support/reads-alike.ts";
import { freshDatabase } from "./fresh-database.ts";
import { type Consumer, installPacked } from "./packed.ts";

/** Any member can be read. */
type Copy = ReturnType<typeof JSON.parse>;

const SECRET = "plum-kettle-77";
const LIBRARIES = "axios drizzle-orm kysely mongoose pg postgres sequelize stripe".split(" ");
const TOOLS = ["typescript", "@types/node", "@types/pg"];

let consumer: Consumer;
let load: NodeJS.Require;
const server = createServer((request, response) => {
  const headers = { "request-id": "req_1", "set-cookie": ["a=1", "b=2"] };
  const charge = { id: "ch_1", object: "charge", amount: 5, outcome: { type: "authorized" } };
  response.writeHead(request.url?.startsWith("/missing") ? 404 : 200, headers);
  response.end(
    JSON.stringify(
      request.url === "/v1/charges" && request.method === "GET" ? { data: [charge] } : charge,
    ),
  );
});
const port = (): number => (server.address() as AddressInfo).port;

beforeAll(async () => {
  await once(server.listen(0, "127.0.0.1"), "listening");
  consumer = await installPacked([...LIBRARIES, ...TOOLS]);
  load = createRequire(join(consumer.folder, "package.json"));
}, 600_000);
afterAll(() => {
  server.close();
  server.closeAllConnections();
  consumer?.remove();
});

/** The clients of each library, on a database with one order. */
async function connect(connectionString: string) {
  const pool = new (load("pg").Pool)({ connectionString });
  const sql = load("postgres").default(connectionString);
  const { Kysely, PostgresDialect } = load("kysely");
  const { pgTable, integer, bigint, timestamp } = load("drizzle-orm/pg-core");
  const sequelize = new (load("sequelize").Sequelize)(connectionString, { logging: false });
  const mongoose = new (load("mongoose").Mongoose)();
  onTestFinished(() => Promise.all([pool.end(), sql.end(), sequelize.close()]).then(() => {}));
  await pool.query(`create table orders as select 1 id, 5::bigint cents, now() "at",
    '1 day'::interval term, 'NaN'::float8 score, 'ab'::bytea scan, '{"a": [1]}'::jsonb notes`);
  const columns = { id: integer(), cents: bigint({ mode: "bigint" }), at: timestamp() };
  const address = { host: "127.0.0.1", port: port(), protocol: "http" };
  const baseURL = `http://127.0.0.1:${port()}`;
  const headers = { authorization: `Bearer ${SECRET}`, "x-api-key": SECRET };
  return {
    pool,
    sql,
    kysely: new Kysely({ dialect: new PostgresDialect({ pool }) }),
    drizzle: load("drizzle-orm/node-postgres").drizzle(pool),
    drizzleOnPostgres: load("drizzle-orm/postgres-js").drizzle(sql),
    orders: pgTable("orders", columns),
    Order: sequelize.define("order", { cents: "bigint" }, { timestamps: false }),
    User: mongoose.model(
      "User",
      new mongoose.Schema({ name: String, left: Date, home: { city: String } }),
    ),
    axios: load("axios").create({ baseURL, headers, proxy: false, params: { api_key: SECRET } }),
    stripe: load("stripe")(`sk_test_${SECRET}`, address),
    baseURL,
  };
}

type Clients = Awaited<ReturnType<typeof connect>>;

/** A call, what a program reads from its result, and the value of that. */
it.each<[string, (clients: Clients) => unknown, (copy: Copy) => unknown, unknown]>([
  [
    "a Kysely update",
    (c) => c.kysely.updateTable("orders").set({ id: 2 }).execute(),
    (r) => r[0].numUpdatedRows,
    1n,
  ],
  [
    "a Kysely insert",
    (c) => c.kysely.insertInto("orders").values({ id: 2 }).executeTakeFirst(),
    (r) => r.numInsertedOrUpdatedRows,
    1n,
  ],
  [
    "a Kysely select",
    (c) => c.kysely.selectFrom("orders").selectAll().execute(),
    (r) => r[0].term.days,
    1,
  ],
  ["a Drizzle update", (c) => c.drizzle.update(c.orders).set({ id: 2 }), (r) => r.rowCount, 1],
  ["a Drizzle select", (c) => c.drizzle.select().from(c.orders), (r) => r[0].cents, 5n],
  [
    "a Drizzle delete on postgres.js",
    (c) => c.drizzleOnPostgres.delete(c.orders),
    (r) => r.count,
    1,
  ],
  [
    "a pg query",
    (c) => c.pool.query("table orders"),
    (r) => [r.rowCount, r.rows[0].score],
    [1, Number.NaN],
  ],
  ["a postgres.js update", (c) => c.sql`update orders set id = 2 where false`, (r) => r.count, 0],
  [
    "a postgres.js select",
    (c) => c.sql`select id, notes, scan from orders`,
    (r) => [r.count, r[0].notes],
    [1, { a: [1] }],
  ],
  [
    "an axios response",
    (c) => c.axios.post("/", { password: SECRET }),
    (r) => [r.status, r.data.id, r.headers["set-cookie"]],
    [200, "ch_1", ["a=1", "b=2"]],
  ],
  [
    "an axios response on fetch",
    (c) => c.axios.get("/", { adapter: "fetch" }),
    (r) => r.data.id,
    "ch_1",
  ],
  ["a fetch response", (c) => fetch(c.baseURL), (r) => typeof r, "object"],
  [
    "a Stripe charge",
    (c) => c.stripe.charges.create({ amount: 5 }),
    (r) => r.outcome.type,
    "authorized",
  ],
  ["a Stripe list", (c) => c.stripe.charges.list(), (r) => r.data[0].amount, 5],
])("%s reads as the original, or throws with its path", async (_, call, read, wanted) => {
  const seen = await replay(call, (copy, original) => [misreadsOf(original, copy), read(copy)]);
  expect(seen).toEqual([[], wanted]);
});

it.each<
  [string, (clients: Clients) => unknown, (copy: Copy, clients: Clients) => unknown, unknown]
>([
  [
    "a Mongoose document",
    (c) => new c.User({ _id: "a".repeat(24), name: "Ada" }),
    (user, c) => [
      user.id,
      user.left,
      user.home.city,
      new c.User(user).name,
      c.User.hydrate(user).id,
    ],
    ["a".repeat(24), undefined, undefined, "Ada", "a".repeat(24)],
  ],
  [
    "a Sequelize model",
    (c) => c.Order.findOne(),
    (order, c) => [order.id, c.Order.build(order).cents],
    [1, "5"],
  ],
  [
    "a failed axios call",
    (c) => Promise.allSettled([c.axios.get("/missing")]),
    ([{ reason }]) => reason.status,
    404,
  ],
  ["a pg pool", (c) => Object.assign(c.pool, { token: SECRET }), (pool) => pool.options.max, 10],
])("%s stays usable as its JSON", async (_, call, read, wanted) => {
  expect(await replay(call, (copy, _, clients) => read(copy, clients))).toEqual(wanted);
});

/** What `read` returns for the step's result after a wait. No credential may be stored by then. */
async function replay(
  call: (clients: Clients) => unknown,
  read: (copy: unknown, original: unknown, clients: Clients) => unknown,
): Promise<unknown> {
  const connectionString = await freshDatabase();
  const clients = await connect(connectionString);
  const originals: unknown[] = [];
  let seen: unknown;
  const a = async ({ step }: HandlerContext) => {
    const copy = await step("call", async () => originals[originals.push(await call(clients)) - 1]);
    await step("wait", () => {}, { delaySeconds: 0.2 });
    seen = read(copy, originals[0], clients);
  };
  const pool = new pg.Pool({ connectionString });
  const scheduler = createScheduler({ store: postgresStore(pool), work: { a }, onEvent() {} });
  onTestFinished(() => scheduler.stop().then(() => pool.end()));
  await scheduler.start();
  const { message } = await scheduler.waitFor((await scheduler.enqueue({ work: "a" })).id);
  expect([message, originals.length]).toEqual([undefined, 1]);
  const stored = JSON.stringify((await pool.query("table mesh.job_data")).rows);
  expect(stored).toContain('"call"');
  expect(stored).not.toContain(SECRET);
  return seen;
}

it("the types of the copies agree", async () => {
  const at = (file: string) => join(consumer.folder, file);
  cpSync(new URL("stacks/step-types.ts.txt", import.meta.url), at("step-types.ts"));
  const compilerOptions = {
    strict: true,
    noEmit: true,
    skipLibCheck: true,
    module: "nodenext",
    lib: ["esnext"],
    types: ["node"],
  };
  writeFileSync(at("tsconfig.json"), JSON.stringify({ compilerOptions }));
  expect(await consumer.node(["node_modules/.bin/tsc"]).catch(({ stdout }) => stdout)).toBe("");
}, 120_000);
