import pg from "pg";
import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { freshDatabase } from "./fresh-database.ts";

const POLL = { timeout: 45_000 };
const yearly = { name: "yearly", schedule: "0 2 1 1 *", jobTemplate: { work: "mail" } } as const;
const changed = { ...yearly, schedule: "0 3 1 1 *" };

async function setUp() {
  const pool = new pg.Pool({ connectionString: await freshDatabase() });
  onTestFinished(() => pool.end());
  const clock = { now: Date.parse("2026-10-13T00:00:30Z") };
  const store = postgresStore(pool, { now: () => clock.now });
  const scheduler = createScheduler({ store, work: { mail() {} }, onEvent() {} });
  onTestFinished(() => scheduler.stop());
  await scheduler.schedules();
  const begin = async () => {
    const client = await pool.connect();
    onTestFinished(() => client.release(true));
    await client.query("begin");
    return client;
  };
  const rows = async (text: string) => (await pool.query(text)).rows;
  return { scheduler, clock, begin, rows };
}

describe.skipIf(process.env.MESH_TEST_POSTGRES_URL === undefined)("apply in a transaction", () => {
  it.each([
    ["commit", "updated"],
    ["rollback", "created"],
  ])("survives the %s of a rival that creates the same name", async (end, outcome) => {
    const { scheduler, begin, rows } = await setUp();
    const [rival, transaction] = [await begin(), await begin()];
    await scheduler.apply(yearly, { transaction: rival });
    const applied = scheduler.apply(changed, { transaction });
    const blocked = `select from pg_stat_activity
      where datname = current_database() and wait_event_type = 'Lock'`;
    await expect.poll(() => rows(blocked), POLL).toHaveLength(1);
    await rival.query(end);
    expect(await applied).toMatchObject({ outcome });
    await transaction.query("commit");
    expect(await scheduler.schedules()).toMatchObject([{ spec: { schedule: changed.schedule } }]);
  });

  it("takes no lock if nothing changes", async () => {
    const { scheduler, begin, rows } = await setUp();
    await scheduler.apply(yearly);
    await scheduler.apply(yearly, { transaction: await begin() });
    expect(await rows("select from mesh.schedules for update nowait")).toHaveLength(1);
  });

  it("refuses a connection whose transaction has ended", async () => {
    const { scheduler, begin } = await setUp();
    const transaction = await begin();
    await transaction.query("commit");
    const applied = scheduler.apply(yearly, { transaction });
    await expect(applied).rejects.toMatchObject({ code: "invalidTransaction" });
    expect(await scheduler.schedules()).toEqual([]);
  });

  it("does not stall other schedules", async () => {
    const { scheduler, clock, begin, rows } = await setUp();
    await scheduler.apply(yearly);
    await scheduler.apply({ ...yearly, name: "minutely", schedule: "* * * * *" });
    await scheduler.apply(changed, { transaction: await begin() });
    clock.now += 60_000;
    await scheduler.start();
    await expect
      .poll(() => rows("select from mesh.jobs where status = 'succeeded'"), POLL)
      .toHaveLength(1);
  });

  it("does not stall the completion of its schedule's runs or of other Jobs", async () => {
    const { scheduler, begin, rows } = await setUp();
    await scheduler.apply(yearly);
    await scheduler.trigger("yearly");
    await scheduler.enqueue({ work: "mail" });
    await rows("update mesh.schedules set waits_for_run = true");
    await scheduler.apply(changed, { transaction: await begin() });
    await scheduler.start();
    await expect
      .poll(() => rows("select from mesh.jobs where status = 'succeeded'"), POLL)
      .toHaveLength(2);
  });
});
