import pg from "pg";
import { describe, expect, it } from "vitest";
import { defineWork, isStoreError } from "../src/index.ts";
import { migrate } from "../src/postgres.ts";
import { pooledSessions } from "../src/stores/postgres/pooled-sessions.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { started } from "../test/support/started.ts";
import { waitUntil } from "../test/support/time.ts";
import { type Fault, type Refusal, startHostedProxy, type WireError } from "./hosted-proxy.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";

const HANG_UP: WireError = ["FATAL", "XX000", "the pooler has lost its database"];
/** How newer versions of PgBouncer repeat the reason for which they could not log in. */
const CACHED = "server login has been failing, cached error: ";

const select = (pool: pg.Pool) => pooledSessions(pool, "mesh").exec("select 1", []);

async function setUp() {
  const proxy = await startHostedProxy();
  const fixture = postgresFixture();
  return { ...fixture, proxy, pool: fixture.newPool(proxy.config) };
}

describe("a connection attempt that fails", () => {
  it.each<[string, Refusal]>([
    ["unreachable", "EAI_AGAIN"],
    ["unreachable", "EAI_FAIL"],
    ["unreachable", "ENOTFOUND"],
    ["unreachable", ["FATAL", "XX000", "max clients reached in session mode"]],
    ["unreachable", ["ERROR", "XX000", "Couldn't connect to compute node"]],
    ["unreachable", ["FATAL", "XX000", "Authentication query failed: no connection"]],
    ["unreachable", ["FATAL", "08P01", "no more connections allowed (max_client_conn)"]],
    ["unreachable", ["FATAL", "53200", "out of memory"]],
    ["unreachable", ["FATAL", "55000", 'database "shop" is not currently accepting connections']],
    ["unreachable", ["ВАЖНО", "53300", "извините, уже слишком много клиентов"]],
    ["authentication", ["ВАЖНО", "28P01", "пользователь не прошёл проверку подлинности"]],
    ["authentication", ["FATAL", "08P01", "SASL authentication failed"]],
    ["authentication", ["ERROR", "XX000", "password authentication failed for user 'app'"]],
    ["authentication", ["FATAL", "XX000", "Tenant or user not found"]],
    ["authentication", ["FATAL", "08P01", "PAM authentication failed"]],
    ["authentication", ["FATAL", "08P01", "certificate authentication failed"]],
    ["authentication", ["FATAL", "08P01", "server login failed: wrong password type"]],
    ["authentication", ["FATAL", "08P01", 'no pg_hba.conf entry for host "10.0.0.1"']],
    ["missingTables", ["FATAL", "3D000", 'database "shop" does not exist']],
    ["missingTables", ["FATAL", "08P01", "no such database: shop"]],
    ["permissionDenied", ["FATAL", "42501", 'permission denied for database "shop"']],
    ["failed", ["FATAL", "08P01", "unsupported startup parameter: options"]],
  ])("has the code %s after %j", async (code, refusal) => {
    const { proxy, pool } = await setUp();
    proxy.refuse(refusal);
    await expect(select(pool)).rejects.toMatchObject({ name: "StoreError", code });
  });

  it.each<WireError>([
    ["FATAL", "XX000", "SSL connection is required"],
    ["FATAL", "08P01", "SSL required"],
    ["ERROR", "28000", "connection is insecure (try using `sslmode=require`)"],
    ["FATAL", "28000", "kein pg_hba.conf-Eintrag für Host »::1«, keine Verschlüsselung"],
  ])("has help about TLS after %s %s %s", async (...refusal) => {
    const { proxy, pool } = await setUp();
    proxy.refuse(refusal);
    const help = expect.stringMatching(/TLS.*sslmode/);
    await expect(select(pool)).rejects.toMatchObject({ code: "authentication", help });
  });

  it("is an outage if the request for TLS itself is refused", async () => {
    const { proxy, newPool } = await setUp();
    proxy.refuse(HANG_UP);
    const pool = newPool({ ...proxy.config, ssl: true });
    await expect(select(pool)).rejects.toMatchObject({ code: "unreachable" });
  });

  it.each<[string, pg.PoolConfig]>([
    ["a malformed URL", { connectionString: "postgres://mesh@127.0.0.1:port/shop" }],
    ["a missing CA file", { connectionString: `${serverUrl}?sslrootcert=no-such-file.pem` }],
    ["an unknown setting", { options: "-c no_such_setting=1" }],
    ["an invalid setting", { options: "-c work_mem=much" }],
  ])("is no outage with %s", async (_, config) => {
    const pool = postgresFixture().newPool(config);
    await expect(select(pool)).rejects.toMatchObject({ name: "StoreError", code: "failed" });
  });

  it("is no outage after the pool has ended", async () => {
    const pool = new pg.Pool({ connectionString: serverUrl });
    await pool.end();
    await expect(select(pool)).rejects.toMatchObject({ code: "failed" });
  });
});

describe.each(["exec", "execBare", "transact"] as const)("a statement of %s", (method) => {
  async function failWith(fault: Fault) {
    const { proxy, pool } = await setUp();
    let sent = 0;
    proxy.intercept((text) => (text === "select 1" && ++sent ? fault : undefined));
    const error: unknown = await pooledSessions(pool, "mesh")
      .withSession((session) =>
        method === "transact"
          ? session.transact((exec) => exec("select 1", []))
          : session[method]("select 1", []),
      )
      .catch((thrown) => thrown);
    return { error, sent, clients: pool.totalCount };
  }

  it.each<Fault>([
    {},
    { error: HANG_UP },
    { error: HANG_UP, staysOpen: true },
    { error: ["PANIC", "53100", "could not write to file"] },
    { error: ["ВАЖНО", "XX000", "внутренняя ошибка"] },
    { error: ["致命的エラー", "55P03", "ロックを獲得できませんでした"] },
    { error: ["FATAL", "22021", "invalid byte sequence"] },
    { error: ["ERROR", "23505", "an error, and then a hang-up"] },
  ])("is sent once, and is unreachable, after %j", async (fault) => {
    const cause = { code: fault.error?.[1] ?? "ECONNRESET" };
    const error = { code: "unreachable", cause };
    expect(await failWith(fault)).toMatchObject({ error, sent: 1, clients: 0 });
  });

  it.each<[string, WireError]>([
    ["authentication", ["FATAL", "28P01", "Passwort-Authentifizierung fehlgeschlagen"]],
    ["authentication", ["FATAL", "08P01", `${CACHED}password authentication failed for user "a"`]],
    ["missingTables", ["FATAL", "08P01", `${CACHED}database "shop" does not exist`]],
    ["permissionDenied", ["FATAL", "08P01", `${CACHED}permission denied for database "shop"`]],
    ["unreachable", ["FATAL", "08P01", `${CACHED}connect failed`]],
    ["unreachable", ["FATAL", "08P01", `${CACHED}the database system is starting up`]],
    ["unreachable", ["ERROR", "22P02", 'invalid input syntax for type uuid: "no such user"']],
  ])("has the code %s if a pooler logs in only now: %j", async (code, error) => {
    expect(await failWith({ error })).toMatchObject({ error: { code }, sent: 1, clients: 0 });
  });

  it.each(["ERROR", "ОШИБКА"])("keeps its %s on a live connection", async (severity) => {
    const { error, clients } = await failWith({
      error: [severity, "XX000", "bug"],
      staysOpen: true,
    });
    expect([error, clients]).toEqual([expect.any(pg.DatabaseError), 1]);
  });

  it("is unreachable if a live pooler reports that it has no server", async () => {
    const fault: Fault = { error: ["ERROR", "08000", "no connection to borrow"], staysOpen: true };
    expect((await failWith(fault)).error).toMatchObject({ code: "unreachable" });
  });
});

it.each<[string, RegExp, Fault, Refusal?]>([
  ["a step meets a hang-up", /^insert into \w+\.job_data/, { error: HANG_UP }],
  ["an enqueue has run before a hang-up", /\.enqueue/, { error: HANG_UP, hasRun: true }],
  ["an enqueue meets refused connections", /\.enqueue/, {}, HANG_UP],
  ["an enqueue meets a DNS failure", /\.enqueue/, {}, "EAI_AGAIN"],
])("a Job does its work once if %s", async (_, statement, fault, refusal) => {
  const { proxy, pool, admin, schema } = await setUp();
  let [charges, sent] = [0, 0];
  const order = defineWork({
    async handler({ step, enqueue }) {
      proxy.intercept((text) => {
        if (!statement.test(text) || ++sent > 1) return undefined;
        // The worker and the listener use up some of these.
        if (refusal) proxy.refuse(refusal, 5);
        return fault;
      });
      await step("charge", () => ++charges);
      await enqueue({ work: "mail" });
    },
  });
  const { scheduler, events } = await started(
    { order },
    { store: postgresStore(pool, { schema }) },
  );
  await scheduler.enqueue({ work: "order" });
  await waitUntil(() => events.some(({ type }) => /^job\.(succeeded|failed)$/.test(type)));
  const { rows } = await admin.query(`select work, status from ${schema}.jobs order by work`);
  expect(rows).toEqual([
    { work: "mail", status: "pending" },
    { work: "order", status: "succeeded" },
  ]);
  expect([charges, sent]).toEqual([1, 2]);
});

it("an error of the code inside a transaction is no outage, whatever it looks like", async () => {
  const { pool } = await setUp();
  const error = Object.assign(new Error("connection terminated"), { code: "ECONNRESET" });
  const failed = postgresStore(pool).database?.transact(() => Promise.reject(error));
  await expect(failed).rejects.toBe(error);
});

it("a hang-up in the caller's transaction throws the driver's error, and stores nothing", async () => {
  const { proxy, pool, admin, schema, newScheduler } = await setUp();
  const { scheduler } = newScheduler(pool);
  await scheduler.schedules();
  const transaction = (await pool.connect()).on("error", () => undefined);
  await transaction.query("begin");
  proxy.intercept((text) => (/insert/.test(text) ? { error: HANG_UP, hasRun: true } : undefined));
  const error = await scheduler
    .enqueue({ work: "mail" }, { transaction })
    .catch((thrown) => thrown);
  transaction.release(true);
  expect([isStoreError(error), error.code]).toEqual([false, "XX000"]);
  expect((await admin.query(`select from ${schema}.jobs`)).rowCount).toBe(0);
});

it.each(["do $migration$", "create index concurrently"])(
  "a hang-up at %s is an outage, and the next migration continues",
  async (statement) => {
    const { proxy, pool, admin, schema } = await setUp();
    await migrate(admin, { schema });
    await admin.query(`drop index ${schema}.jobs_failed_newest;
      create table ${schema}.unfinished_migration (
        index_name text, started_at timestamptz default now())`);
    proxy.intercept((text) => (text.startsWith(statement) ? { error: HANG_UP } : undefined));
    await expect(migrate(pool, { schema })).rejects.toMatchObject({ code: "unreachable" });
    proxy.intercept(() => undefined);
    await migrate(pool, { schema });
  },
);

it("the listen connection is replaced after a hang-up", async () => {
  const { proxy, pool, admin, schema, newScheduler } = await setUp();
  let listens = 0;
  proxy.intercept((text) =>
    text === `listen ${schema}_news` && ++listens === 1 ? { error: HANG_UP } : undefined,
  );
  const received: string[] = [];
  const stop = newScheduler(pool).store.onNews((topic) => received.push(topic));
  await waitUntil(async () => {
    await admin.query(`notify ${schema}_news, 'marker'`);
    return received.includes("marker");
  }).finally(stop);
  expect(listens).toBe(2);
});
