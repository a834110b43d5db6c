import { expect, it } from "vitest";
import { migrate, migrationSql } from "../src/postgres.ts";
import { ROUTINES_VERSION } from "../src/stores/sql/postgres-dialect.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { postgresFixture } from "./postgres-fixture.ts";

/** A schema that a release with another version of the routines has created. */
async function schemaOfVersion(version: number) {
  const fixture = postgresFixture();
  const { admin, schema } = fixture;
  const mentions = new RegExp(`(_v|routines version |::int >= )${ROUTINES_VERSION}\\b`, "g");
  await admin.query(migrationSql({ schema }).replace(mentions, (_, prefix) => prefix + version));
  const versions = async (column: string, pattern: string) => {
    const { rows } = await admin.query(
      `select distinct substring(${column} from $1)::int as version from pg_proc
        where pronamespace = '${schema}'::regnamespace and ${column} ~ $1 order by 1`,
      [pattern],
    );
    return rows.map((row) => row.version);
  };
  const installed = async () => ({
    functions: await versions("proname::text", "_v(\\d+)$"),
    triggers: await versions("prosrc", "routines version (\\d+)"),
  });
  return { ...fixture, installed };
}

it.each([-1, 1])(
  "beside version %i, both have functions and the later has the triggers",
  async (offset) => {
    const other = ROUTINES_VERSION + offset;
    const { newPool, newScheduler, installed } = await schemaOfVersion(other);
    expect(await installed()).toEqual({ functions: [other], triggers: [other] });
    const { scheduler } = newScheduler(newPool());
    await scheduler.enqueue({ work: "mail", group: "tenant" });
    expect(await scheduler.runDue()).toMatchObject({ count: 1 });
    const [lower, higher] = [other, ROUTINES_VERSION].sort((a, b) => a - b);
    expect(await installed()).toEqual({ functions: [lower, higher], triggers: [higher] });
  },
);

it("a store that may not migrate refuses older routines, and current ones need no lock", async () => {
  const { newPool, schema, lock } = await schemaOfVersion(ROUTINES_VERSION - 1);
  const pool = newPool();
  const store = postgresStore(pool, { schema, migrate: false });
  await expect(store.open()).rejects.toMatchObject({ code: "missingTables" });
  await migrate(pool, { schema });
  await lock("jobs", "access share");
  await migrate(pool, { schema });
  await expect(store.open().then(store.close)).resolves.toBeUndefined();
});
