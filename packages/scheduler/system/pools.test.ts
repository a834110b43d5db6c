import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { listenerOf } from "../src/stores/postgres/listener.ts";
import { gate } from "../test/support/started.ts";
import { waitUntil } from "../test/support/time.ts";

const url = process.env.MESH_TEST_POSTGRES_URL;
let serial = 0;

/** Pools on a schema that does not exist yet. */
function poolsOf(count: number, max = 3) {
  serial += 1;
  const schema = `pools_${process.pid}_${serial}`;
  const pools = Array.from({ length: count }, () => new pg.Pool({ connectionString: url, max }));
  onTestFinished(async () => {
    await pools[0]?.query(`drop schema if exists ${schema} cascade`);
    await Promise.all(pools.map((pool) => pool.end()));
  });
  return pools.map((pool) => ({ pool, schema, store: postgresStore(pool, { schema }) }));
}

it.skipIf(url === undefined)(
  "transactions that hold every client can enqueue, also as the store's first calls",
  async () => {
    const [{ pool, store }] = poolsOf(1) as [ReturnType<typeof poolsOf>[number]];
    const web = createScheduler({ store });
    onTestFinished(() => web.stop());
    const order = async (id: string) => {
      const client = await pool.connect();
      await client.query("begin");
      await web.enqueue({ work: "mail", id }, { transaction: client });
      await client.query("commit");
      client.release();
    };
    const ids = Array.from({ length: 12 }, (_, i) => `order-${i}`);
    await Promise.all(ids.map(order));
    const found = await Promise.all(ids.map((id) => web.job(id)));
    expect(found.map((job) => job?.status)).toEqual(ids.map(() => "pending"));
  },
);

it.skipIf(url === undefined)("handlers that hold every client keep their Jobs", async () => {
  type Own = ReturnType<typeof poolsOf>[number];
  const [{ pool, store, schema }, other] = poolsOf(2) as [Own, Own];
  const attempts: number[] = [];
  const finished = gate();
  const scheduler = createScheduler({
    store,
    leaseSeconds: 3_600,
    work: {
      async busy({ attempt }) {
        const client = await pool.connect();
        attempts.push(attempt);
        await finished.opened;
        client.release();
      },
    },
  });
  onTestFinished(() => scheduler.stop());
  onTestFinished(finished.open);
  await scheduler.start();
  const jobs = await Promise.all([1, 2].map(() => scheduler.enqueue({ work: "busy" })));
  await waitUntil(() => attempts.length === 2 && listenerOf(pool).reservedFor(pool) !== undefined);
  expect([pool.totalCount, pool.idleCount]).toEqual([3, 0]);

  const leases = async () =>
    (await other.pool.query(`select lease_expires_at from ${schema}.jobs order by id`)).rows.map(
      (row) => Number(row.lease_expires_at),
    );
  for (let heartbeat = 0; heartbeat < 3; heartbeat += 1) {
    const before = await leases();
    await waitUntil(async () => {
      // This makes the worker send its heartbeat now.
      await other.pool.query(`notify ${schema}_news, 'changes other'`);
      return (await leases()).every((at, i) => at > (before[i] as number));
    }, "the renewal of both leases");
  }

  finished.open();
  for (const { id } of jobs) {
    expect(await scheduler.waitFor(id)).toMatchObject({ status: "succeeded" });
  }
  expect(attempts).toEqual([1, 1]);
});

it.skipIf(url === undefined)(
  "an open transaction blocks only an enqueue of the same id, and does not block stop",
  async () => {
    const [{ pool, store }] = poolsOf(1, 8) as [ReturnType<typeof poolsOf>[number]];
    const scheduler = createScheduler({ store, work: { mail: () => undefined }, graceSeconds: 0 });
    await scheduler.start();
    const client = await pool.connect();
    await client.query("begin");
    await scheduler.enqueue({ work: "mail", id: "uncommitted" }, { transaction: client });
    const same = scheduler.enqueue({ work: "mail", id: "uncommitted" });
    const other = await scheduler.enqueue({ work: "mail", id: "free" });
    expect(other.isNew).toBe(true);
    await scheduler.stop();
    await client.query("commit");
    client.release();
    expect(await same).toMatchObject({ isNew: false });
  },
);

it.skipIf(url === undefined)(
  "calls succeed after a pooler discards prepared statements",
  async () => {
    const [{ pool, store }] = poolsOf(1) as [ReturnType<typeof poolsOf>[number]];
    const scheduler = createScheduler({ store });
    onTestFinished(() => scheduler.stop());
    await scheduler.enqueue({ work: "a" });
    await Promise.all([1, 2, 3].map(() => pool.query("discard all")));
    expect(await scheduler.enqueue({ work: "a" })).toMatchObject({ isNew: true });
    const jobTemplate = { work: "a" };
    await scheduler.apply({ name: "tick", schedule: "* * * * *", jobTemplate });
  },
);
