import { expect } from "vitest";
import { foreignGroupsContract } from "../../test/contracts/foreign-groups.ts";
import { WAIT } from "../../test/support/exchange.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { postgresFixture } from "../postgres-fixture.ts";

foreignGroupsContract("PostgreSQL", () => {
  const { admin, newPool, schema } = postgresFixture();
  const pool = newPool({ max: 1, idleTimeoutMillis: 0 });
  const numberOf = async (text: string) => Number((await admin.query(text)).rows[0].value);

  /** A connection reports its counts when it ends, and that of the table it opened last is last. */
  async function rowsSoFar(): Promise<number> {
    await admin.query(`create table if not exists ${schema}.marker ()`);
    const scans = () =>
      numberOf(`select pg_stat_get_numscans('${schema}.marker'::regclass) as value`);
    const before = await scans();
    const client = await pool.connect();
    await client.query(`select from ${schema}.marker`).finally(() => client.release(true));
    await expect.poll(scans, WAIT).toBeGreaterThan(before);
    // Only live rows count: a snapshot of another test can keep dead ones in the indexes.
    return numberOf(`select sum(seq_tup_read + idx_tup_fetch) as value from pg_stat_user_tables
      where schemaname = '${schema}' and relname in ('jobs', 'turns')`);
  }

  return {
    storeAt: (now) => postgresStore(pool, { schema, now }),
    async rowsOf(work) {
      const before = await rowsSoFar();
      await work();
      return (await rowsSoFar()) - before;
    },
  };
});
