import { once } from "node:events";
import { drizzle } from "drizzle-orm/node-postgres";
import pg from "pg";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createScheduler, type JobContext, type Scheduler } from "../src/index.ts";
import { TRANSACTION_CALLS, workWithSchema } from "../test/contracts/transaction-calls.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { started } from "../test/support/started.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";

const ENDED = {
  code: "invalidTransaction",
  message: expect.stringMatching(/has ended.*\nhelp: await/),
};

async function setUp() {
  const { newPool, schema } = postgresFixture();
  const pool = newPool();
  const store = postgresStore(pool, { schema });
  const work = { ...workWithSchema(() => Promise.resolve()), plain() {} };
  const scheduler = createScheduler({ store, work }) as Scheduler;
  onTestFinished(() => scheduler.stop());
  const client = await pool.connect();
  onTestFinished(() => client.release(true));
  const enqueue = (id: string, transaction: unknown = client) =>
    scheduler.enqueue({ work: "plain", id }, { transaction });
  const ids = async () => (await scheduler.jobs()).items.map(({ id }) => id).sort();
  return { scheduler, store, schema, pool, client, enqueue, ids };
}

const CONNECTIONS: Record<string, (client: pg.PoolClient) => unknown> = {
  "a client": (client) => client,
  "a wrapper": (client) => Object.freeze({ query: client.query.bind(client) }),
  "a driver that uses only the extended protocol": (client) => ({
    query: (text: string, values: unknown[]) =>
      client.query({ text, values, queryMode: "extended" } as pg.QueryConfig),
  }),
};

describe.runIf(serverUrl).each(Object.entries(CONNECTIONS))("%s", (_, connectionOf) => {
  it("is refused without a transaction, in an empty database and later", async () => {
    const { scheduler, client, enqueue, ids } = await setUp();
    const transaction = connectionOf(client);
    const refusal = { code: "invalidTransaction", message: expect.stringMatching(/begin one/) };
    await expect(enqueue("a", transaction)).rejects.toMatchObject(refusal);
    await scheduler.enqueue({ work: "plain", id: "b" });
    await expect(enqueue("c", transaction)).rejects.toMatchObject(refusal);
    await expect(scheduler.cancel("b", { transaction })).rejects.toMatchObject(refusal);
    expect(await ids()).toEqual(["b"]);
  });

  it("keeps no Job that stood beside a rejection, from an empty database on", async () => {
    const { client, enqueue, ids } = await setUp();
    for (let queries = 0; queries < 10; queries += 1) {
      const check = async () => {
        for (let i = 0; i < queries; i += 1) await client.query("select 1");
        throw new Error("out of stock");
      };
      await client.query("begin");
      const enqueued = enqueue(`undone-${queries}`, connectionOf(client));
      await Promise.all([enqueued, check()]).catch(() => client.query("rollback"));
      await enqueued.catch(() => undefined);
    }
    await client.query("begin");
    await enqueue("kept", connectionOf(client));
    await client.query("commit");
    expect(await ids()).toEqual(["kept"]);
  });
});

describe.runIf(serverUrl)("a call with a transaction", () => {
  it("is refused if it starts behind a rollback, or after the release", async () => {
    const { pool, client, enqueue, ids } = await setUp();
    await ids();
    await client.query("begin");
    const branch = client.query("select 1").then(() => enqueue("behind"));
    await client.query("rollback");
    await expect(branch).rejects.toMatchObject(ENDED);
    const released = await pool.connect();
    released.release();
    await expect(enqueue("released", released)).rejects.toMatchObject(ENDED);
    const ended = await drizzle({ client }).transaction(async (tx) => tx);
    await expect(enqueue("ended", ended)).rejects.toMatchObject(ENDED);
    expect(await ids()).toEqual([]);
  });

  it("is refused on a pool behind a wrapper", async () => {
    const { pool, enqueue, ids } = await setUp();
    await expect(enqueue("a", { query: pool.query.bind(pool) })).rejects.toThrow(/begin one first/);
    expect(await ids()).toEqual([]);
  });

  it("sends a worker's plain enqueue at once, as one statement", async () => {
    const { scheduler, client, enqueue, ids } = await setUp();
    await scheduler.start();
    await client.query("begin");
    const query = vi.spyOn(client, "query");
    await Promise.all([enqueue("a"), client.query("commit")]);
    const texts = query.mock.calls.map(([text]) => text).filter((text) => !/pg_notify/.test(text));
    expect(texts).toEqual([expect.stringContaining("insert into"), "commit"]);
    expect(await ids()).toEqual(["a"]);
  });

  it("never stores a dependency on a request that became no Job", async () => {
    const { scheduler, schema, client } = await setUp();
    const seen = new Set<string>();
    const transaction = {
      async query(text: string, values: unknown[]) {
        const result = await client.query(text, values);
        const edges = await client.query(`select after_id from ${schema}.dependencies`);
        for (const { after_id: id } of edges.rows) seen.add(id);
        return result;
      },
    };
    const keyed = (id: string) => ({ work: "plain", id, unique: id.slice(-1) });
    await scheduler.enqueue(keyed("old0"));
    await client.query("begin");
    const last = { work: "plain", id: "last", after: ["new0", "new1"] };
    await scheduler.enqueueMany([...["new0", "old1", "new1"].map(keyed), last], { transaction });
    expect([...seen].sort()).toEqual(["old0", "old1"]);
  });

  it("can overlap with thousands of others", async () => {
    const { scheduler, client, enqueue, ids } = await setUp();
    await ids();
    await client.query("begin");
    await Promise.all(Array.from({ length: 3_000 }, (_, i) => enqueue(`job-${i}`)));
    await client.query("commit");
    expect((await scheduler.counts()).plain?.pending).toBe(3_000);
  });

  it.each([0, 1, 2, 3, 4])(
    "completes no Job after a rollback %i queries later",
    async (queries) => {
      const { store, client } = await setUp();
      async function charge({ complete }: JobContext) {
        await client.query("begin");
        const completed = complete({ transaction: client }).catch(() => undefined);
        for (let i = 0; i < queries; i += 1) await client.query("select 1");
        await client.query("rollback; begin");
        await completed;
        await client.query("commit");
      }
      const { scheduler } = await started({ charge }, { store });
      const { id } = await scheduler.enqueue({ work: "charge" });
      expect(await scheduler.waitFor(id)).toMatchObject({ status: "failed" });
    },
  );

  it("can be prepared, and notifies workers after the second phase", async () => {
    const pool = new pg.Pool({ connectionString: serverUrl });
    onTestFinished(() => pool.end());
    const scheduler = createScheduler({ store: postgresStore(pool) }) as Scheduler;
    onTestFinished(() => scheduler.stop());
    const transaction = await pool.connect();
    onTestFinished(() => transaction.release());
    await transaction.query("listen mesh_news");
    for (const [i, call] of Object.values(TRANSACTION_CALLS).entries()) {
      await call.prepare?.(scheduler, `id-${i}`);
      await transaction.query("begin");
      await call.run(scheduler, `id-${i}`, { transaction });
      await transaction.query("prepare transaction 'order'");
      const notified = i === 0 && once(transaction, "notification");
      await pool.query("commit prepared 'order'");
      if (notified)
        expect(await notified).toMatchObject([{ payload: expect.stringMatching(/^jobs/) }]);
    }
    expect(await scheduler.schedules()).toHaveLength(2);
  }, 120_000);
});
