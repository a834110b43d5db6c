import { expect, it } from "vitest";
import { createScheduler, type HandlerContext } from "../src/index.ts";
import { failedTree, retriedTreesContract } from "../test/contracts/retried-trees.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { useContractStores } from "./contract-stores.ts";
import { postgresFixture } from "./postgres-fixture.ts";

const storeAt = useContractStores();

retriedTreesContract("PostgreSQL", storeAt);

it.each(["commit", "rollback"])(
  "a child's deletion that ends in %s repeats nothing",
  async (end) => {
    const { newPool, schema } = postgresFixture();
    const tree = await failedTree((now) => postgresStore(newPool(), { schema, now }), 1);
    const transaction = await newPool().connect();
    await transaction.query("begin");
    await tree.scheduler.delete("a", { transaction });
    await expect(tree.scheduler.delete("region-1", { transaction })).rejects.toThrow("retry");
    await transaction.query(end);
    transaction.release();
    expect(await tree.retry()).toEqual(["a1", "b2", "c3"]);
  },
);

it("retention finds the parents of expired children without reading other Jobs", async () => {
  const { newPool, schema } = postgresFixture();
  const pool = newPool({ max: 1, idleTimeoutMillis: 0 });
  let now = Date.now();
  const parts = Array.from({ length: 200 }, () => ({ work: "part", ttlSecondsAfterFinished: 60 }));
  const work = { part() {}, root: ({ children }: HandlerContext) => children("parts", parts) };
  const scheduler = createScheduler({
    store: postgresStore(pool, { schema, now: () => now }),
    work,
  });
  await scheduler.enqueue({ work: "root", id: "z" });
  await scheduler.runDue();
  await pool.query(`insert into ${schema}.jobs (namespace, id, version, spec, created_at, work, status)
    select 'default', n, 1, '{}', ${now}, 'other', 'succeeded' from generate_series(1, 20000) n`);
  /** Before PostgreSQL 15, a connection reports its counts only when it ends. */
  const pagesSoFar = async (): Promise<number> => {
    const client = await pool.connect();
    const { pid } = (await client.query("select pg_backend_pid() as pid")).rows[0];
    client.release(true);
    const isAlive = "select from pg_stat_activity where pid = $1";
    await expect.poll(async () => (await pool.query(isAlive, [pid])).rowCount).toBe(0);
    const pages = `select pg_stat_get_blocks_fetched('${schema}.jobs_pkey'::regclass) as pages`;
    return Number((await pool.query(pages)).rows[0].pages);
  };
  const before = await pagesSoFar();
  now += 120_000;
  await scheduler.runDue();
  const pagesPerChild = ((await pagesSoFar()) - before) / parts.length;
  expect([(await scheduler.counts()).part?.succeeded ?? 0, pagesPerChild < 10]).toEqual([0, true]);
  await scheduler.stop();
});
