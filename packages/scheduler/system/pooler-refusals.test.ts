import { describe, expect, it, onTestFinished } from "vitest";
import { pooledSessions } from "../src/stores/postgres/pooled-sessions.ts";
import { freshDatabase } from "./fresh-database.ts";
import { freePort, startPgBouncer } from "./pgbouncer.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";

const urlWith = (fields: Partial<URL>, base = serverUrl): string =>
  Object.assign(new URL(base), fields).href;

async function pooled(url: string, ...settings: readonly string[]): Promise<string> {
  const pooler = await startPgBouncer(url, 1, settings);
  onTestFinished(pooler.stop);
  return pooler.url;
}

function setUp() {
  const { schema, admin, newPool } = postgresFixture();
  return {
    newPool,
    /** The code with which a call on this URL fails. */
    codeOn: (connectionString: string): Promise<unknown> =>
      pooledSessions(newPool({ connectionString }), schema)
        .exec("select 1", [])
        .catch(({ code }) => code),
    async newRole(options: string): Promise<string> {
      await admin.query(`create role ${schema} ${options}`);
      onTestFinished(async () => void (await admin.query(`drop role ${schema}`)));
      return schema;
    },
  };
}

describe("a refusal of PostgreSQL has the same code behind PgBouncer", () => {
  async function codesOn(url: string): Promise<readonly unknown[]> {
    const { codeOn } = setUp();
    return [await codeOn(url), await codeOn(await pooled(url))];
  }

  it.each([
    ["an unknown user", { username: "no_such_role" }, "authentication"],
    ["an unknown database", { pathname: "no_such_database" }, "missingTables"],
  ])("for %s", async (_, fields, code) => {
    expect(await codesOn(urlWith(fields))).toEqual([code, code]);
  });

  it.each([
    ["nologin", "authentication"],
    ["login connection limit 0", "unreachable"],
  ])("for a role with %s", async (options, code) => {
    const username = await setUp().newRole(options);
    expect(await codesOn(urlWith({ username }))).toEqual([code, code]);
  });

  it("for a role that may not connect to the database", async () => {
    const url = await freshDatabase();
    const { newRole, newPool } = setUp();
    const revoke = `revoke connect on database ${new URL(url).pathname.slice(1)} from public`;
    await newPool().query(revoke);
    const codes = await codesOn(urlWith({ username: await newRole("login") }, url));
    expect(codes).toEqual(["permissionDenied", "permissionDenied"]);
  });
});

it.each([
  ["trust", { username: "stranger" }],
  ["plain", { password: "" }],
  ["plain", { password: "wrong" }],
  ["md5", { password: "wrong" }],
  ["scram-sha-256", { password: "wrong" }],
  ["scram-sha-256", { username: "stranger" }],
  ["hba\nauth_hba_file = /dev/null", {}],
])("PgBouncer with the auth_type %j refuses %j for good", async (type, fields) => {
  const url = await pooled(urlWith({ password: "right" }), `auth_type = ${type}`);
  expect(await setUp().codeOn(urlWith(fields, url))).toBe("authentication");
});

describe("PgBouncer has an outage", () => {
  it("while its server is down", async () => {
    const down = urlWith({ port: String(await freePort()) });
    expect(await setUp().codeOn(await pooled(down, "client_login_timeout = 1"))).toBe(
      "unreachable",
    );
  });

  it.each(["max_client_conn = 1", "query_wait_timeout = 1"])("at %s", async (setting) => {
    const connectionString = await pooled(serverUrl, setting);
    const { codeOn, newPool } = setUp();
    const holder = await newPool({ connectionString }).connect();
    onTestFinished(() => holder.release(true));
    await holder.query("begin");
    expect(await codeOn(connectionString)).toBe("unreachable");
  });
});
