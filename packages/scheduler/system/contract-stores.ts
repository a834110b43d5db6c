import pg from "pg";
import { beforeEach, onTestFinished } from "vitest";
import { migrate } from "../src/postgres.ts";
import { type DatabaseCopy, databaseCopier } from "../test/support/database-copies.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { postgresFixture } from "./postgres-fixture.ts";

/**
 * Returns a function that makes an empty store, which ends with the test. A test's first store is
 * on a copy of a migrated database, and any further one migrates a schema of its own.
 */
export function useContractStores(): (now?: () => number) => ReturnType<typeof postgresStore> {
  const copyDatabase = databaseCopier((pool) => migrate(pool));
  let spare: DatabaseCopy | undefined;
  beforeEach(async () => {
    spare ??= await copyDatabase();
  });
  return (now) => {
    if (spare === undefined) {
      const { newPool, schema } = postgresFixture();
      return postgresStore(newPool(), { schema, now });
    }
    const { url, release } = spare;
    spare = undefined;
    const pool = new pg.Pool({ connectionString: url });
    onTestFinished(() => pool.end().then(release));
    return postgresStore(pool, { now });
  };
}
