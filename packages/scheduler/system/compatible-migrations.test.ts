import { expect, it } from "vitest";
import { postgresTarget } from "../src/stores/postgres/migrator/script.ts";
import type { PostgresMigration } from "../src/stores/postgres/upgrades/base/upgrade.ts";
import { migrate, needsMigration } from "../src/stores/sql/base/migrate.ts";
import { postgresFixture } from "./postgres-fixture.ts";

/** Three releases, of which the second has a compatible migration. */
function releases() {
  const { admin, schema } = postgresFixture();
  const migrations: PostgresMigration[] = [
    { statements: [`create table ${schema}.notes (id int)`] },
    {
      isCompatible: true,
      marker: "notes_id",
      statements: [
        `create index notes_id on ${schema}.notes (id)`,
        `create sequence ${schema}.ids`,
        `create function ${schema}.two() returns int language plpgsql as $$ begin return 2; end $$`,
      ],
    },
    { statements: [`drop index ${schema}.notes_id`] },
  ];
  const setOf = (release: number) => ({
    schema,
    migrationsTable: "steps",
    lockKey: schema,
    migrations: migrations.slice(0, release),
    newer: { reason: "too new", help: "upgrade" },
  });
  const send = async (text: string) => (await admin.query(text)).rows;
  return {
    start: (release: number) => migrate(postgresTarget(setOf(release)), send),
    isDue: (release: number) => needsMigration(postgresTarget(setOf(release)), send),
  };
}

it("a compatible migration is applied once, and the previous release still starts", async () => {
  const { start, isDue } = releases();
  await start(1);
  expect(await isDue(2)).toBe(true);
  await Promise.all([start(2), start(2), start(2)]);
  expect([await isDue(1), await isDue(2), await isDue(3)]).toEqual([false, false, true]);
});

it("the next recorded migration locks out both releases, and may drop the marker", async () => {
  const { start, isDue } = releases();
  await start(2);
  await start(3);
  expect(await isDue(3)).toBe(false);
  await expect(start(1)).rejects.toMatchObject({ code: "newer" });
  await expect(start(2)).rejects.toMatchObject({ code: "newer" });
});
