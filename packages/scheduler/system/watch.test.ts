import { onTestFinished } from "vitest";
import { postgresStore } from "../src/postgres.ts";
import { internalOf } from "../src/stores/store.ts";
import { watchContract } from "../test/streams/watch.ts";
import { startPgBouncer } from "./pgbouncer.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";

watchContract("PostgreSQL", async () => {
  const { schema, newPool } = postgresFixture();
  return () => internalOf(postgresStore(newPool(), { schema }));
});

async function behindPooler(listens: boolean) {
  const pooler = await startPgBouncer(serverUrl);
  onTestFinished(pooler.stop);
  const { schema, newPool } = postgresFixture();
  return () => {
    const pool = newPool({ connectionString: pooler.url });
    return internalOf(postgresStore(pool, { schema, ...(listens && { listen: newPool() }) }));
  };
}

watchContract("PgBouncer with listen", () => behindPooler(true));
watchContract("PgBouncer", () => behindPooler(false), { polls: true });
