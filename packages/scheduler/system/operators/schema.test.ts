import { readFileSync } from "node:fs";
import type pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type SchedulerEvent } from "../../src/index.ts";
import { grantsSql, migrate, postgresStore } from "../../src/postgres.ts";
import { expectedIndexes } from "../../src/stores/postgres/schema/schema.ts";
import { fixture } from "../../test/contracts/released-store.ts";
import { claimJobs } from "../../test/support/claims.ts";
import { postgresFixture, serverUrl } from "../postgres-fixture.ts";

/** The scheduler of a process that starts now. */
function processOn(pool: pg.Pool, schema: string, migrate = true) {
  const warnings: string[] = [];
  const onEvent = ({ type, message }: SchedulerEvent) =>
    void (type === "store.warning" && warnings.push(message));
  const store = postgresStore(pool, { schema, migrate });
  const scheduler = createScheduler({ store, onEvent, work: { mail() {} } });
  onTestFinished(() => scheduler.stop());
  return { ...scheduler, warnings };
}

async function indexesIn(admin: pg.Pool, schema: string) {
  const { rows } = await admin.query<{ name: string; is_unique: boolean; definition: string }>(
    `select indexname as name, indexdef like '%UNIQUE%' as is_unique, indexdef as definition
      from pg_indexes where schemaname = $1 and tablename <> 'steps' order by 1`,
    [schema],
  );
  return rows;
}

async function followHelp(admin: pg.Pool, message = ""): Promise<void> {
  for (const text of message.replace(/.*at a time: /s, "").split(";")) await admin.query(text);
}

async function restoreRelease(admin: pg.Pool, release: string, schema: string): Promise<void> {
  const client = await admin.connect();
  const dump = readFileSync(fixture("postgres.sql", release), "utf8");
  await client
    .query(`${dump}; alter schema mesh rename to ${schema}`)
    .finally(() => client.release(true));
}

it("without its plain indexes a store works, and warns with the SQL that builds them", async () => {
  const { admin, schema } = postgresFixture();
  await migrate(admin, { schema });
  const before = await indexesIn(admin, schema);
  const expected = expectedIndexes(`"${schema}"`).map(({ name }) => name);
  expect(new Set(expected)).toEqual(new Set(before.map(({ name }) => name)));
  const plain = before.filter(({ is_unique }) => !is_unique);
  await admin.query(`drop index ${plain.map(({ name }) => `${schema}.${name}`)}`);
  await admin.query(`truncate ${schema}.steps`);
  const service = processOn(admin, schema, false);
  await service.enqueueMany([{ work: "mail" }, { work: "mail", group: "acme" }]);
  await service.runDue();
  expect((await service.jobs({ status: "succeeded" })).items).toHaveLength(2);
  expect(service.warnings).toEqual([expect.stringContaining("jobs_by_group")]);
  await followHelp(admin, service.warnings[0]);
  expect(await indexesIn(admin, schema)).toEqual(before);
});

it("a store of release 9348852 is upgraded without the indexes that mark its steps", async () => {
  const { admin, schema } = postgresFixture();
  await restoreRelease(admin, "9348852", schema);
  await admin.query(`drop index ${schema}.jobs_by_group, ${schema}.jobs_queue`);
  const service = processOn(admin, schema);
  expect(await service.enqueue({ work: "mail" })).toMatchObject({ isNew: true });
  // The upgrade has built them again.
  expect(service.warnings).toEqual([]);
});

it("without a unique index a store refuses to open, until its help is followed", async () => {
  const { admin, schema } = postgresFixture();
  await migrate(admin, { schema });
  const before = await indexesIn(admin, schema);
  for (const { name } of before.filter(({ is_unique }) => is_unique)) {
    await admin.query(
      name.endsWith("_pkey")
        ? `alter table ${schema}.${name.slice(0, -5)} drop constraint ${name}`
        : `drop index ${schema}.${name}`,
    );
    const error = await processOn(admin, schema)
      .counts()
      .catch((thrown) => thrown);
    expect(error).toMatchObject({ code: "damaged", reason: expect.stringContaining(name) });
    await followHelp(admin, error.help);
  }
  const names = (indexes: typeof before) => indexes.map(({ name }) => name);
  expect(names(await indexesIn(admin, schema))).toEqual(names(before));
});

it("an open store refuses a key once its index is gone", async () => {
  const { admin, schema } = postgresFixture();
  const service = processOn(admin, schema);
  const job = { work: "mail", unique: "a" } as const;
  await service.enqueue(job);
  await admin.query(`drop index ${schema}.jobs_unique`);
  const error = await service.enqueue(job).catch((thrown) => thrown);
  expect(error).toMatchObject({ code: "damaged" });
  expect(await service.enqueue({ work: "mail", id: "no-key" })).toMatchObject({ isNew: true });
  await followHelp(admin, error.help);
  expect(await service.enqueue(job)).toMatchObject({ isNew: false });
});

it.each(["9348852", "e67ec33"])("a renamed schema of release %s works", async (release) => {
  const { admin, schema } = postgresFixture();
  await restoreRelease(admin, release, schema);
  const service = processOn(admin, schema);
  await service.resumeWork("mail");
  const { id } = await service.enqueue({ work: "mail", group: "acme" });
  await service.start();
  expect(await service.waitFor(id)).toMatchObject({ status: "succeeded" });
});

it("a copy beside the original never writes to it, and works once it is migrated", async () => {
  const { admin, schema: original } = postgresFixture();
  const { schema: copy } = postgresFixture();
  await processOn(admin, original).enqueue({ work: "mail", group: "acme" });
  await admin.query(`alter schema ${original} rename to ${copy}`);
  await migrate(admin, { schema: original });
  const renamed = /was renamed.*migrate\(pool/s;
  await expect(admin.query(`delete from ${copy}.jobs`)).rejects.toThrow(renamed);
  await expect(admin.query(`truncate ${copy}.jobs`)).rejects.toThrow(renamed);
  await expect(processOn(admin, copy, false).counts()).rejects.toThrow(renamed);

  const service = processOn(admin, copy);
  await service.enqueue({ work: "mail", group: "acme" });
  await service.runDue();
  expect((await service.counts()).mail).toMatchObject({ pending: 0, succeeded: 2 });
  const written = `select from ${original}.job_counts union all select from ${original}.turns`;
  expect((await admin.query(written)).rows).toEqual([]);
});

it("a worker whose schema was swapped with another claims nothing there", async () => {
  const { admin, schema: own } = postgresFixture();
  const { schema: other } = postgresFixture();
  const [worker, producer] = [processOn(admin, own), processOn(admin, other)];
  await Promise.all([worker.enqueue({ work: "mail" }), producer.counts()]);
  await admin.query(`alter schema ${own} rename to swapped; alter schema ${other} rename to ${own};
    alter schema swapped rename to ${other}`);
  const request = { worker: "a", works: ["mail"], limit: 1, leaseMs: 1_000 };
  await expect(claimJobs(postgresStore(admin, { schema: own }), request)).rejects.toMatchObject({
    code: "missingTables",
    message: expect.stringContaining("was renamed"),
  });
});

it("a restricted role gets errors for a rename and for a sequence that it may not advance", async () => {
  const { admin, schema: before } = postgresFixture();
  const { schema, newPool } = postgresFixture();
  const role = `${schema}_app`;
  await admin.query(`create role ${role} login`);
  onTestFinished(async () => void (await admin.query(`drop owned by ${role}; drop role ${role}`)));
  const url = new URL(serverUrl);
  url.username = role;
  const pool = newPool({ connectionString: url.href });
  await processOn(admin, before).enqueue({ work: "mail" });
  await admin.query(`${grantsSql({ schema: before, role })}
    alter schema ${before} rename to ${schema}`);
  await expect(processOn(pool, schema).counts()).rejects.toThrow(/renamed.*run migrate/s);
  await migrate(admin, { schema });
  await admin.query(`alter table ${schema}.jobs alter column seq restart;
    revoke update on ${schema}.jobs_seq_seq from ${role}`);
  await expect(processOn(pool, schema).counts()).rejects.toThrow(/jobs_seq_seq is.*grantsSql/s);
  await admin.query(grantsSql({ schema, role }));
  expect(await processOn(pool, schema).enqueue({ work: "mail" })).toMatchObject({ isNew: true });
});
