import { describe, expect, it, onTestFinished } from "vitest";
import type { Scheduler } from "../../src/index.ts";
import { migrate, migrationSql } from "../../src/postgres.ts";
import { schedulerMigrations } from "../../src/stores/postgres/migrator/scheduler-migrations.ts";
import { postgresTarget } from "../../src/stores/postgres/migrator/script.ts";
import { internalOf } from "../../src/stores/store.ts";
import { postgresFixture } from "../postgres-fixture.ts";
import { buildRelease, type Release } from "./releases.ts";

const previewTwo = await buildRelease("e67ec33");
const previewThree = await buildRelease("9348852");
const previewFour = await buildRelease("2726143");
const previewFive = await buildRelease("c91b7496");

/** A worker of the release, on a schema of preview 2. Its Job `held` runs until it is stopped. */
async function withWorker(release: Release, now?: () => number) {
  const fixture = postgresFixture();
  const { schema, newPool } = fixture;
  const open = async ({ postgresStore }: Release) => {
    const store = internalOf(postgresStore(newPool(), { schema, now }));
    onTestFinished(() => store.close());
    await store.open();
    return store;
  };
  await open(previewTwo);
  const ends: (() => void)[] = [];
  const worker: Scheduler = release.createScheduler({
    store: await open(release),
    work: { task: () => new Promise<void>((end) => ends.push(end)) },
    onEvent() {},
  });
  const stop = () => {
    for (const end of ends) end();
    return worker.stop();
  };
  onTestFinished(stop);
  await worker.enqueue({ id: "held", work: "task" });
  await worker.enqueue({ id: "waiting", work: "mail" });
  await worker.start();
  await expect.poll(() => ends, { timeout: 30_000 }).toHaveLength(1);
  return { ...fixture, open, stop };
}

describe.each([
  ["preview 2", previewTwo, /preview 2 \(\S+, running the Job held\)/],
  ["preview 3", previewThree, /preview 3 \(process \d+ on \S+\)/],
  ["preview 4", previewFour, /preview 4 \(process \d+ on \S+\)/],
])("a worker of %s", (_, release, worker) => {
  // The release after it could run beside it, and has migrated the schema further.
  const successor = release === previewFour ? previewFive : previewFour;

  it.each([false, true])(
    "prevents the migration until it stops, and is then refused (beside a later one: %s)",
    async (isBesideLater) => {
      const { admin, schema, open, stop, newScheduler } = await withWorker(release);
      if (isBesideLater) await open(successor);
      const objects = `select relname, relnatts from pg_class
        where relnamespace = '${schema}'::regnamespace order by 1`;
      const { rows: before } = await admin.query(objects);
      await expect(migrate(admin, { schema })).rejects.toMatchObject({
        code: "failed",
        reason: expect.stringMatching(`^the schema "${schema}" cannot be .*${worker.source}`),
        help: expect.stringMatching(/^stop every process of previews 2 to 4.*nothing was changed/),
      });
      await expect(admin.query(migrationSql({ schema }))).rejects.toThrow(worker);
      expect((await admin.query(objects)).rows).toEqual(before);

      await stop();
      expect(await newScheduler(admin).scheduler.runDue()).toMatchObject({ count: 1 });
      await expect(open(release)).rejects.toMatchObject({ code: "newer" });
    },
  );

  it.each([-1, 1])("does not count if its clock is %i day off", async (days) => {
    const { admin, schema } = await withWorker(release, () => Date.now() + days * 86_400_000);
    await expect(migrate(admin, { schema })).resolves.toBeUndefined();
  });
});

it("the leases of a killed preview 4 stay, and an idle preview 2 can claim no more", async () => {
  const { admin, schema, open } = await withWorker(previewFour, () => Date.now() - 86_400_000);
  const idle = await open(previewTwo);
  await admin.query(`update ${schema}.jobs set reserved_until = 1, lease_expires_at = 1
    where id = 'waiting'`);
  await migrate(admin, { schema });
  const { rows } = await admin.query(`select id, due_at is not null as is_due from ${schema}.jobs
    where lease_expires_at is not null order by id`);
  expect(rows).toEqual([
    { id: "held", is_due: false },
    { id: "waiting", is_due: true },
  ]);
  const claim = { works: ["mail"], worker: "idle", limit: 1, leaseMs: 1_000 };
  const older = idle as unknown as { claimJobs(request: object): Promise<unknown> };
  await expect(older.claimJobs(claim)).rejects.toThrow(/only_waiting_jobs_are_due/);
});

it("preview 4 is refused on a new schema, whose migration spares the application's functions", async () => {
  const { admin, schema, newPool } = postgresFixture();
  await admin.query(`create schema ${schema};
    create function ${schema}.claim(jsonb) returns int language sql as 'select 7'`);
  await migrate(admin, { schema });
  const store = internalOf(previewFour.postgresStore(newPool(), { schema }));
  await expect(store.open()).rejects.toMatchObject({ code: "newer" });
  expect((await admin.query(`select ${schema}.claim('{}')`)).rows).toEqual([{ claim: 7 }]);
});

it("the migration from c91b7496 scans no Jobs", async () => {
  const { admin, schema } = postgresFixture();
  await previewFive.migrate(admin, { schema });
  await admin.query(`insert into ${schema}.jobs (namespace, id, version, work, status, spec, created_at)
    select 'old', n, 1, 'mail', 'succeeded', repeat(' ', 1700), 0 from generate_series(1, 10000) n`);
  const client = await postgresFixture().admin.connect();
  onTestFinished(() => client.release(true));
  await client.query(`begin; ${postgresTarget(schedulerMigrations(schema)).upgradeFrom(15)}`);
  const { rows } = await client.query(`select seq_scan + idx_scan as scans
    from pg_stat_xact_user_tables where relid = '${schema}.jobs'::regclass`);
  expect(rows).toEqual([{ scans: "0" }]);
});
