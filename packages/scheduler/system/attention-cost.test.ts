import { describe, expect } from "vitest";
import {
  attentionByGroupContract,
  attentionCostContract,
} from "../test/contracts/attention-cost.ts";
import { WAIT } from "../test/support/exchange.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { postgresFixture } from "./postgres-fixture.ts";

describe.each(["with", "without"])("%s statistics", (statistics) => {
  attentionCostContract(() => {
    const { admin, newPool, schema } = postgresFixture();
    const pool = newPool({ max: 1, idleTimeoutMillis: 0, query_timeout: 120_000 });
    const numberOf = async (text: string) => Number((await admin.query(text)).rows[0].value);

    /** A connection reports its counts when it ends, and that of the table it opened last is last. */
    async function pagesSoFar(): Promise<number> {
      const scans = () =>
        numberOf(`select pg_stat_get_numscans('${schema}.marker'::regclass) as value`);
      const before = await scans();
      const client = await pool.connect();
      await client.query(`select from ${schema}.marker`).finally(() => client.release(true));
      await expect.poll(scans, WAIT).toBeGreaterThan(before);
      return numberOf(`select sum(pg_stat_get_blocks_fetched(oid)) as value
        from pg_class where relnamespace = '${schema}'::regnamespace`);
    }

    return {
      make: (now) => postgresStore(pool, { schema, now }),
      async costOf(call) {
        for (const table of ["jobs", "ledger", "schedules", "dependencies"]) {
          await pool.query(`alter table ${schema}.${table} set (autovacuum_enabled = off)`);
          if (statistics === "with") await pool.query(`analyze ${schema}.${table}`);
        }
        // An autovacuum worker that began during the seeding reports its own reads when it ends.
        const vacuums = `select count(*) as value from pg_stat_activity
          where backend_type = 'autovacuum worker' and datname = current_database()`;
        await expect.poll(() => numberOf(vacuums), { timeout: 60_000 }).toBe(0);
        await admin.query(`create table ${schema}.marker ()`);
        const before = await pagesSoFar();
        await call();
        return (await pagesSoFar()) - before;
      },
    };
  });
});

attentionByGroupContract(() => {
  const { newPool, schema } = postgresFixture();
  return (now) => postgresStore(newPool({ query_timeout: 120_000 }), { schema, now });
});
