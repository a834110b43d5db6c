// Messages with a key from SQL and in transactions, and what a message costs in a long Job.

import { expect, it, onTestFinished } from "vitest";
import { MAX_UNREAD, type OldestMessage } from "../src/stores/waits.ts";
import { worldOf } from "../test/contracts/mailbox.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { approvals, SQL_KEYS } from "../test/workflows/keyed-messages.ts";
import { postgresFixture } from "./postgres-fixture.ts";

/** The Job `p`, which waits for the first key. The store and `sendInSql` share one connection. */
async function setUp(...keys: readonly string[]) {
  const fixture = postgresFixture();
  const { schema } = fixture;
  const pool = fixture.newPool({ max: 1, options: "-c plan_cache_mode=force_generic_plan" });
  const world = await worldOf((now) => postgresStore(pool, { schema, now }), approvals(...keys));
  // `mesh.send` reads the real clock.
  world.clock.now = Date.now();
  await world.run();
  const sendInSql = (value: unknown, options: object) =>
    pool.query(`select ${schema}.send('p', 'ok', $1, $2)`, [JSON.stringify(value), options]);
  return { ...fixture, ...world, pool, sendInSql };
}

it("mesh.send reaches the call with its key, whatever its length and characters", async () => {
  const { sendInSql, run, scheduler } = await setUp(...SQL_KEYS);
  for (const [i, key] of [...SQL_KEYS.entries()].reverse()) {
    await sendInSql(i, { key, idempotencyKey: "hook" });
    await sendInSql("repeat", { key, idempotencyKey: "hook" });
    const sent = await scheduler.send("p", "ok", "repeat", { key, idempotencyKey: "hook" });
    expect(sent).toStrictEqual({ isNew: false });
  }
  await expect(sendInSql(0, { key: 1 })).rejects.toThrow("key must be a string, found 1");
  const job = await run();
  expect([job?.result, job?.unreadMessages]).toEqual([[...SQL_KEYS.keys()], undefined]);
});

it("mesh.send drops late messages with a key to make room, and no others", async () => {
  const { sendInSql, run, pool, schema } = await setUp("a", "b");
  await sendInSql("first", { key: "a" });
  await run();
  const sendMany = (key: string, count: number) =>
    pool.query(`select ${schema}.send('p', 'ok', '0', jsonb_build_object('key', ${key}))
      from generate_series(1, ${count}) i`);
  await sendMany("'a'", MAX_UNREAD + 10);
  await sendInSql("second", { key: "b" });
  await sendMany("i::text", MAX_UNREAD - 1);
  await expect(sendInSql(0, { key: "c" })).rejects.toMatchObject({ code: "54000" });
  expect((await run())?.result).toEqual(["first", "second"]);
});

it("a message with a key exists only if its transaction commits", async () => {
  const { scheduler, admin, run } = await setUp("a", "b");
  await run(3_600);
  const transaction = await admin.connect();
  onTestFinished(() => transaction.release(true));
  for (const end of ["rollback", "commit"]) {
    await transaction.query("begin");
    const send = (key: string) =>
      scheduler.send("p", "ok", end, { key, idempotencyKey: "hook", transaction });
    expect(await send("a")).toStrictEqual({ isNew: true, isLate: true });
    expect([await send("b"), await send("b")]).toStrictEqual([{ isNew: true }, { isNew: false }]);
    expect((await run())?.status).toBe("pending");
    await transaction.query(end);
  }
  expect((await run())?.result).toEqual(["timeout", "commit"]);
});

it("a send in a transaction drops late messages to make room", async () => {
  const { scheduler, sendInSql, run, admin, schema } = await setUp("a", "b");
  await sendInSql("first", { key: "a" });
  await run();
  await admin.query(`select ${schema}.send('p', 'ok', '0', '{"key": "a"}')
    from generate_series(1, ${MAX_UNREAD})`);
  const transaction = await admin.connect();
  onTestFinished(() => transaction.release(true));
  await transaction.query("begin");
  await scheduler.send("p", "ok", "second", { key: "b", transaction });
  await transaction.query("commit");
  expect((await run())?.result).toEqual(["first", "second"]);
});

it.each(["none", "of a tiny table", "of the long Job"])(
  "a message reads as many rows after 5000 turns as after 20, with statistics: %s",
  async (statistics) => {
    const { scheduler, store, record, pool, admin, schema, sendInSql } = await setUp("a");
    const data = `${schema}.job_data`;
    await pool.query(`alter table ${data} set (autovacuum_enabled = off)`);
    const job = await record();
    const addTurns = (from: number, to: number) =>
      pool.query(`insert into ${data} (namespace, id, created_at, kind, name, value, at)
        select 'default', 'p', ${job.createdAt}, kind, format(name, i), value, 0
        from generate_series(${from}, ${to}) i, (values ('message', e'ok\\t%s\\nhook', ''),
          ('outcome', e'deadline\\nok\\t%s', '{}'), ('step', '%s', '{}')) entry (kind, name, value);
        delete from ${schema}.notices`);
    const rowsRead = async (): Promise<number> => {
      await pool.query("select pg_stat_force_next_flush()");
      const { rows } = await pool.query(`select seq_tup_read + idx_tup_fetch as count
        from pg_stat_user_tables where relid = '${data}'::regclass`);
      return Number(rows[0].count);
    };
    const transaction = await admin.connect();
    onTestFinished(() => transaction.release(true));
    let turn = 0;
    async function costOfTurn(): Promise<number> {
      const key = `turn ${++turn}`;
      const before = await rowsRead();
      for (const _ of ["new", "repeat"]) {
        await scheduler.send("p", "ok", 1, { key, idempotencyKey: "hook" });
        await sendInSql(2, { key, idempotencyKey: "sql" });
      }
      await transaction.query("begin");
      await scheduler.send("p", "ok", 3, { key, transaction });
      await transaction.query("commit; select pg_stat_force_next_flush()");
      await store.wakes.checks(500);
      await store.mailbox.loadJobs([job]);
      await store.mailbox.noticed(500);
      for (const _ of await store.mailbox.unread(job)) {
        const [message] = await store.waits.oldestMessages(job, ["ok", `ok\t${key}`]);
        const entry = { kind: "outcome", name: "read", value: "{}", at: 0 } as const;
        expect(await store.waits.markRead(job, [entry], message as OldestMessage)).toBe(true);
      }
      return (await rowsRead()) - before;
    }
    await addTurns(1, 20);
    if (statistics === "of a tiny table") await pool.query(`analyze ${data}`);
    await costOfTurn();
    const early = await costOfTurn();
    await addTurns(21, 5_000);
    if (statistics === "of the long Job") await pool.query(`analyze ${data}`);
    const late = await costOfTurn();
    expect(late).toBeGreaterThan(0);
    expect(late).toBeLessThanOrEqual(Math.min(early, 60));
  },
);
