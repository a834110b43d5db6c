import { expect, it, onTestFinished } from "vitest";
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
