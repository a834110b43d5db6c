// Calls from SQL across an upgrade, and in large numbers.

import { expect, it } from "vitest";
import { migrate, migrationSql } from "../../src/postgres.ts";
import { sqlCallsFixture, WAIT } from "../sql-calls-fixture.ts";
import { buildRelease } from "./releases.ts";

const released = await buildRelease("5172e100");

/** The fixture, on the schema of 0.5.0, whose functions store requests. */
async function releasedFixture() {
  const fixture = await sqlCallsFixture();
  const { admin, schema } = fixture;
  await admin.query(`drop schema ${schema} cascade`);
  await released.migrate(admin, { schema });
  return fixture;
}

it("the migration makes the stored calls in their order, and refuses none", async () => {
  const { admin, schema, sql, enqueue, count, newWorker, inputs } = await releasedFixture();
  await enqueue("mail", 1, { group: "a", unique: "k" });
  await sql("select mesh.send($1, 'note')", [await enqueue("mail", "duplicate", { unique: "k" })]);
  await sql(`select mesh.enqueue('mail', '12345678901234567890', '{"group": "a", "id": "taken"}')`);
  await enqueue("approve", "of another handler", { id: "taken" });
  await enqueue("mail", 3, { group: "a" });
  const invalid = await enqueue("mail", "invalid", { backoff: { kind: "Sometimes" } });
  await enqueue("mail", 4, { delaySeconds: 3_000 });
  await enqueue("mail", "not due", { delaySeconds: 4_000 });
  const approval = await enqueue("approve", null);
  for (const value of [1, 2]) await sql("select mesh.send($1, 'approval', $2)", [approval, value]);
  await sql("update mesh.requests set called_at = called_at - 3600000");
  await migrate(admin, { schema });
  expect(await count("jobs")).toBe(7);
  const worker = newWorker();
  await worker.runDue({ concurrency: 1 });
  expect(inputs.filter((input) => input !== 4)).toEqual([1, "12345678901234567890", 3]);
  expect([inputs.length, await worker.job(invalid), await worker.job(approval)]).toMatchObject([
    4,
    { status: "failed", input: "invalid" },
    { result: 1, unreadMessages: [{ name: "approval" }] },
  ]);
});

it("a logical replica keeps what its publisher still sends, and leaves the calls to it", async () => {
  const { admin, schema, sql, enqueue, count } = await releasedFixture();
  await enqueue("mail", 1);
  await sql("insert into pg_subscription_rel values (1, 'mesh.jobs'::regclass, 'r')");
  await migrate(admin, { schema });
  expect([await count("requests"), await count("jobs")]).toEqual([1, 0]);
  expect(await count("turns where first_rank = 0")).toBe(0);
});

it("a call of 0.5.0 that waits for the migration fails, instead of being lost", async () => {
  const { schema, sql, enqueue, begin } = await releasedFixture();
  const migration = await begin();
  await migration.query(migrationSql({ schema }));
  const calling = enqueue("mail", "waited").catch((error: unknown) => error);
  const waiting =
    "select count(*) from pg_locks where relation = 'mesh.requests'::regclass and not granted";
  await expect.poll(() => sql(waiting), WAIT).toBe("1");
  await migration.query("commit");
  expect(await calling).toMatchObject({ message: expect.stringMatching(/does not exist/) });
});

it("100 000 calls in one statement notify once, and become Jobs in their order", async () => {
  const { sql, count, schema, begin } = await sqlCallsFixture();
  const listener = await begin();
  const payloads: string[] = [];
  listener.on("notification", ({ payload = "" }) => payloads.push(payload));
  await listener.query(`listen ${schema}_news; commit`);
  await sql(`select count(mesh.enqueue('mail', to_jsonb(n), '{"backoffLimit": 1}'))
    from generate_series(1, 100000) n`);
  await listener.query(`notify ${schema}_news, 'last'`);
  await expect.poll(() => payloads, WAIT).toEqual([expect.stringMatching(/^jobs /), "last"]);
  // A subtransaction would have an id of its own.
  expect(await count("jobs j where (select xmin from mesh.jobs limit 1) = j.xmin")).toBe(1e5);
  const inOrder = `select count(*)::int from (select (spec::jsonb -> 'input')::int as input,
    row_number() over (order by due_at, seq) as n from mesh.jobs) j where input = n`;
  expect([await sql(inOrder), await count("jobs")]).toEqual([1e5, 1e5]);
}, 300_000);
