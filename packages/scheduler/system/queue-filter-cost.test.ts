import { expect, it } from "vitest";
import { createScheduler, defineWork, type Scheduler } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { postgresFixture } from "./postgres-fixture.ts";

/**
 * Other tests' schema changes can reset a connection's caches, at a cost of about 40 pages each
 * time. A call that reads the finished Jobs grows by thousands.
 */
const NOISE_PAGES = 200;

const CALLS: Readonly<Record<string, (scheduler: Scheduler) => Promise<unknown>>> = {
  ready: (scheduler) => scheduler.jobs({ queue: "media", isDue: true }),
  delayed: (scheduler) => scheduler.jobs({ queue: "media", isDue: false }),
  allDelayed: (scheduler) => scheduler.jobs({ isDue: false }),
  failed: (scheduler) => scheduler.jobs({ queue: "media", status: "failed" }),
  all: (scheduler) => scheduler.jobs({ queue: "media" }),
  withoutSuccesses: (scheduler) => scheduler.jobs({ queue: "reports" }),
  cancel: (scheduler) => scheduler.cancelMany({ queue: "media", dryRun: true }),
  queues: (scheduler) => scheduler.queues(),
};

it("the filters by queue and due time read no more with ten times the finished Jobs", async () => {
  const { newPool, schema } = postgresFixture();
  const pool = newPool({ max: 1, idleTimeoutMillis: 0, query_timeout: 120_000 });
  const member = () => defineWork({ queue: "media", handler() {} });
  const scheduler: Scheduler = createScheduler({
    store: postgresStore(pool, { schema }),
    queues: { media: {} },
    work: { thumbnail: member(), transcode: member(), reports() {} },
  });
  // The few Jobs that match are the oldest, and another queue has a long backlog.
  await scheduler.enqueueMany([{ work: "thumbnail" }, { work: "transcode", delaySeconds: 9_000 }]);
  await scheduler.enqueue({ work: "reports" });
  await pool.query(`alter table ${schema}.jobs set (autovacuum_enabled = off)`);
  const add = (count: number, columns: string, values: string) =>
    pool.query(`insert into ${schema}.jobs (namespace, id, version, spec, created_at, ${columns})
      select 'default', gen_random_uuid(), 1, '{}', ${Date.now()} + n, ${values}
      from generate_series(1, ${count}) n`);
  await add(2, "work, status", "'transcode', 'failed'");
  await add(2, "work, status", "'reports', 'cancelled'");
  await add(11_000, "work, status, due_at", "'mail', 'pending', 0");

  /** Before PostgreSQL 15, a connection reports its counts only when it ends. */
  const pagesSoFar = async (): Promise<number> => {
    const client = await pool.connect();
    const { pid } = (await client.query("select pg_backend_pid() as pid")).rows[0];
    client.release(true);
    const isAlive = "select from pg_stat_activity where pid = $1";
    await expect.poll(async () => (await pool.query(isAlive, [pid])).rowCount).toBe(0);
    const { rows } = await pool.query(`select sum(pg_stat_get_blocks_fetched(oid)) as pages
      from pg_class where relnamespace = '${schema}'::regnamespace and relname like 'jobs%'`);
    return Number(rows[0].pages);
  };
  const costsAfter = async (finished: number) => {
    await add(finished, "work, status", "'thumbnail', 'succeeded'");
    const costs: Record<string, number> = {};
    for (const [name, call] of Object.entries(CALLS)) {
      const before = await pagesSoFar();
      await call(scheduler);
      costs[name] = (await pagesSoFar()) - before;
    }
    return costs;
  };
  const [few, many] = [await costsAfter(10_000), await costsAfter(90_000)];
  const { items } = await scheduler.jobs({ queue: "reports" });
  await scheduler.stop();
  expect(items).toHaveLength(3);
  expect(few.ready).toBeGreaterThan(0);
  const grown = Object.keys(CALLS).filter(
    (name) => (many[name] as number) > (few[name] as number) + NOISE_PAGES,
  );
  expect(grown, JSON.stringify({ few, many })).toEqual([]);
});
