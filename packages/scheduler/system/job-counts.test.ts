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
