import { expect, it, onTestFinished } from "vitest";
import { grantsSql, migrate } from "../src/postgres.ts";
import type { StoreWarning } from "../src/stores/notifications.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";

/** An empty schema and its owner. In `prepare`, OWN, API, APP and HERE stand for their names. */
async function setUp(prepare: string) {
  const { schema, admin, newPool } = postgresFixture();
  const [owner, app, api] = [`${schema}_owner`, `${schema}_app`, `${schema} API`];
  const names: Record<string, string> = { OWN: owner, APP: app, API: `"${api}"`, HERE: schema };
  const named = (text: string): string =>
    text.replace(/OWN|API|APP|HERE/g, (word) => names[word] as string);
  await admin.query(
    named(`create role OWN login; create role APP login; create role API; grant API to OWN;
      create schema HERE authorization OWN; ${prepare}`),
  );
  onTestFinished(async () => {
    const drop = (role: string): string => `drop owned by ${role} cascade; drop role ${role};`;
    await admin.query(named(["API", "APP", "OWN"].map(drop).join("")));
  });
  const poolOf = (username: string) =>
    newPool({ connectionString: Object.assign(new URL(serverUrl), { username }).href });
  await migrate(poolOf(owner), { schema });
  const warningsOf = async (role: string): Promise<readonly StoreWarning[]> => {
    const warnings: StoreWarning[] = [];
    const store = postgresStore(poolOf(role), { schema });
    store.onWarning((warning) => warnings.push(warning));
    await store.open();
    await store.close();
    return warnings;
  };
  return { schema, admin, owner, app, api, warningsOf };
}

const USAGE = "grant usage on schema HERE to API;";
const ANYWHERE = "alter default privileges for role OWN";
const IN_SCHEMA = `${ANYWHERE} in schema HERE`;

it.each([
  ["functions", `${USAGE} ${IN_SCHEMA} grant execute on functions to API`],
  ["tables", `${USAGE} ${IN_SCHEMA} grant select on tables to API`],
  ["the tables of all schemas", `${USAGE} ${ANYWHERE} grant all on tables to API`],
  ["tables to public", `${USAGE} ${IN_SCHEMA} grant insert on tables to public`],
  [
    "tables in a schema that all may use",
    `grant usage on schema HERE to public; ${IN_SCHEMA} grant select on tables to API`,
  ],
])("default privileges on %s cause a warning, whose SQL ends the access", async (_, prepare) => {
  const { schema, admin, owner, app, api, warningsOf } = await setUp(prepare);
  await admin.query(grantsSql({ schema, role: app }));
  const role = prepare.endsWith("public") ? "public" : `"${api}"`;
  const expected = [{ code: "exposedSchema", message: expect.stringContaining(` ${role} `) }];
  expect(await warningsOf(app)).toEqual(expected);
  const warnings = await warningsOf(owner);
  expect(warnings).toEqual(expected);
  await admin.query(warnings[0]?.message.match(/revoke all .*/)?.[0] as string);
  expect(await warningsOf(owner)).toEqual([]);
  for (const text of [`select ${schema}.enqueue('mail')`, `select from ${schema}.job_view`]) {
    const asApi = admin.query(`set local role "${api}"; ${text}`);
    await expect(asApi).rejects.toMatchObject({ code: "42501" });
  }
});

it.each([
  ["there are none", USAGE],
  ["their role may not use the schema", `${ANYWHERE} grant all on tables to API`],
  ["they are for another creator", `${USAGE} alter default privileges grant all on tables to API`],
  ["they are on sequences", `${USAGE} ${IN_SCHEMA} grant select on sequences to API`],
  ["the migration revokes them", `${USAGE} ${IN_SCHEMA} grant execute on functions to public`],
  [
    "they are for a member of the owner",
    `grant OWN to APP; ${IN_SCHEMA} grant all on tables to APP`,
  ],
])("default privileges cause no warning beside grantsSql if %s", async (_, prepare) => {
  const { schema, admin, owner, app, warningsOf } = await setUp(prepare);
  await admin.query(grantsSql({ schema, role: app }));
  expect([await warningsOf(owner), await warningsOf(app)]).toEqual([[], []]);
});

it("default privileges for the scheduler's own role cause no warning", async () => {
  const { schema, admin, app, warningsOf } = await setUp(`${IN_SCHEMA} grant all on tables to APP`);
  await admin.query(grantsSql({ schema, role: app }));
  expect(await warningsOf(app)).toEqual([]);
});

it("a role that may not read the default privileges can open the store", async () => {
  const { admin, owner, warningsOf } = await setUp("revoke select on pg_default_acl from public");
  onTestFinished(async () => void (await admin.query("grant select on pg_default_acl to public")));
  expect(await warningsOf(owner)).toEqual([]);
});
