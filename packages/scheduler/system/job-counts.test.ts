import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type Scheduler } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { START } from "../test/support/exchange.ts";
import { postgresFixture } from "./postgres-fixture.ts";

it.each(["read committed", "repeatable read"])(
  "counts stay exact and compact beside an open %s transaction",
  async (level) => {
    const { schema, admin, newPool, newScheduler } = postgresFixture();
    const { scheduler } = newScheduler(newPool());
    // The seed fixes which of the statements merge rows.
    const insertSingly = (prefix: string) => `do $$ begin
    perform setseed(0.5);
    for n in 1..5000 loop
      insert into ${schema}.jobs (namespace, id, version, work, status, spec, created_at)
      values ('default', '${prefix}' || n, 1, 'mail', 'pending', '{}', 0);
    end loop; end $$`;
    const pending = async () => (await scheduler.counts()).mail?.pending;
    await scheduler.enqueue({ work: "mail" });
    const caller = await admin.connect();
    onTestFinished(() => caller.release(true));

    await caller.query(`begin isolation level ${level}; ${insertSingly("a")}`);
    await admin.query(insertSingly("b"));
    await caller.query(insertSingly("c"));
    expect(await pending()).toBe(5001);
    await caller.query("commit");
    await admin.query(insertSingly("d"));
    expect(await pending()).toBe(20_001);
    expect((await admin.query(`select from ${schema}.job_counts`)).rowCount).toBeLessThan(5000);

    await admin.query(`truncate ${schema}.jobs`);
    expect(await scheduler.counts()).toEqual({});
  },
);

it("a merge rewrites only the counts that have changed", async () => {
  const { schema, admin, newPool, newScheduler } = postgresFixture();
  const { scheduler } = newScheduler(newPool());
  await scheduler.counts();
  const insert = `insert into ${schema}.jobs (
    namespace, id, version, work, status, spec, created_at)`;
  const written = async () =>
    Number((await admin.query(`select max(seq) from ${schema}.job_counts`)).rows[0].max);
  await admin.query(`${insert} select 'customer-' || n, 'job', 1, 'mail', 'pending', '{}', 0
    from generate_series(1, 20000) n`);
  const before = await written();
  await admin.query(`do $$ begin
    perform setseed(0.5);
    for n in 1..5000 loop
      ${insert} values ('customer-1', 'job-' || n, 1, 'mail', 'pending', '{}', 0);
    end loop; end $$`);

  expect((await written()) - before).toBeLessThan(5_100);
  expect((await admin.query(`select from ${schema}.job_counts`)).rowCount).toBeLessThan(24_000);
  expect((await scheduler.counts({ namespace: "customer-1" })).mail?.pending).toBe(5_001);
});

it("a Job writes three count rows from enqueue to success, whatever its attempts", async () => {
  const { schema, admin, newPool } = postgresFixture();
  let now = START;
  const during: unknown[] = [];
  const scheduler: Scheduler = createScheduler({
    store: postgresStore(newPool(), { schema, now: () => now }),
    onEvent() {},
    work: {
      async mail() {
        during.push((await scheduler.counts()).mail);
        if (during.length === 1) throw new Error("the first attempt fails");
      },
    },
  });
  onTestFinished(() => scheduler.stop());
  await scheduler.counts();
  // A merge may replace the rows at any time, so they are recorded as they are written.
  await admin.query(`create table ${schema}.appended ();
    create function ${schema}.record() returns trigger language plpgsql as $$
      begin insert into ${schema}.appended default values; return null; end $$;
    create trigger record after insert on ${schema}.job_counts
      for each row when (new.written_at > '-infinity') execute function ${schema}.record()`);
  await scheduler.enqueue({ work: "mail", backoffLimit: 1 });
  await scheduler.runDue();
  now += 3_600_000;
  await scheduler.runDue();

  const running = { pending: 0, running: 1 };
  expect(during).toMatchObject([running, running]);
  expect((await scheduler.counts()).mail).toMatchObject({ pending: 0, running: 0, succeeded: 1 });
  expect((await admin.query(`select from ${schema}.appended`)).rowCount).toBe(3);
});

it("counts each kind of unfinished Job once, also after a recount", async () => {
  const { schema, admin, newPool, newScheduler } = postgresFixture();
  const { scheduler } = newScheduler(newPool());
  await scheduler.counts();
  await admin.query(`insert into ${schema}.jobs (
      id, status, worker, lease_expires_at, remote_state,
      namespace, version, work, spec, created_at)
    select *, 'default', 1, 'mail', '{}', 0 from (values
      ('waiting', 'pending', null, null, null),
      ('counted-reservation', 'pending', null, 1, null),
      ('assigned', 'pending', 'node', null, 'run'),
      ('leased', 'running', 'worker', 1, null),
      ('remote', 'running', 'node', null, 'run'),
      ('cancelled-with-lease', 'cancelled', 'worker', 1, null),
      ('stopping', 'cancelled', 'node', null, 'stop')) kinds`);
  const mail = { pending: 3, running: 2, succeeded: 0, failed: 0, cancelled: 2 };
  expect(await scheduler.counts()).toEqual({ mail });
  await admin.query(`delete from ${schema}.job_counts`);
  expect(await scheduler.counts({ namespace: "default" })).toEqual({ mail });
  expect(await scheduler.counts({ namespace: "other" })).toEqual({});
});

it("counts() reads only the claimed Jobs, also if the statistics say that all run", async () => {
  const { schema, admin, newPool, newScheduler } = postgresFixture();
  const { scheduler } = newScheduler(newPool());
  await scheduler.counts();
  const pool = newPool({ max: 1 });
  const jobs = `${schema}.jobs`;
  await admin.query(`alter table ${jobs} set (autovacuum_enabled = off);
    insert into ${jobs} (namespace, id, version, work, status, spec, created_at, lease_expires_at)
    select 'default', n, 1, 'mail', 'running', '{}', 0, 1 from generate_series(1, 2000) n;
    analyze ${jobs};
    update ${jobs} set status = 'succeeded', lease_expires_at = null where id::int > 3`);
  const plans: string[] = [];
  pool.on("connect", (client) => {
    client.on("notice", ({ message }) => void plans.push(String(message)));
    void client.query(`load 'auto_explain';
      set auto_explain.log_min_duration = 0; set auto_explain.log_level = info`);
  });
  const counts = await newScheduler(pool).scheduler.counts();

  expect(counts.mail).toMatchObject({ pending: 0, running: 3, succeeded: 1997 });
  const plan = plans.find((text) => text.includes("group by work, status"));
  const scans = plan?.match(/\w+ Scan (using \w+ )?on jobs\b/g);
  expect(scans).toEqual([
    "Index Scan using jobs_leases on jobs",
    "Index Scan using jobs_remote on jobs",
  ]);
});
