import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { settled } from "../test/contracts/jobs.ts";

const url = process.env.MESH_TEST_POSTGRES_URL;

it.skipIf(url === undefined)(
  "many Jobs after a quiet time read no whole tables, although the plans are those of empty ones",
  async () => {
    // The plan of the first time is kept, as it is otherwise after six times.
    const options = "-c plan_cache_mode=force_generic_plan";
    const pool = new pg.Pool({ connectionString: url, options });
    const schema = `plans_${process.pid}`;
    const observer = new pg.Pool({ connectionString: url, max: 1 });
    onTestFinished(async () => {
      await observer.query(`drop schema if exists ${schema} cascade`);
      await observer.end();
    });
    let done = 0;
    const start = async () => {
      const service = createScheduler({
        store: postgresStore(pool, { schema }),
        work: { nothing: () => {} },
        onEvent: ({ type }) => {
          if (type === "job.succeeded") done += 1;
        },
      });
      await service.start({ concurrency: 20 });
      return service;
    };
    const caller = createScheduler({ store: postgresStore(pool, { schema }) });
    const enqueue = async (count: number) => {
      const until = done + count;
      for (let i = 0; i < count; i += 50) {
        const some = Array.from({ length: Math.min(50, count) });
        await Promise.all(some.map(() => caller.enqueue({ work: "nothing" })));
      }
      await settled(() => done >= until, `the end of ${count} Jobs`);
    };

    const before = await start();
    await enqueue(400);
    await before.stop();
    await pool.query(`delete from ${schema}.jobs`);
    await pool.query(`vacuum analyze ${schema}.jobs`);
    const service = await start();
    await enqueue(20);
    const count = 5000;
    await enqueue(count);

    // The server counts what a connection did when that ends.
    await service.stop();
    await caller.stop();
    await pool.end();
    const { rows } = await observer.query(
      `select seq_tup_read + idx_tup_fetch as read from pg_stat_user_tables
       where schemaname = $1 and relname = 'jobs'`,
      [schema],
    );
    expect(Number(rows[0].read) / count).toBeLessThan(20);
  },
  30_000,
);
