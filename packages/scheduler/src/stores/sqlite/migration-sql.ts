import type { Migration, MigrationTarget, Script } from "../sql/base/migrate.ts";

/** The migrations of one set of tables. */
export interface SqliteMigrations {
  /** The table that records applied steps. */
  readonly migrationsTable: string;
  readonly migrations: readonly Migration[];
  readonly newer: MigrationTarget["newer"];
  /**
   * Infers the last applied step if none is recorded. Without it, the tables are assumed absent.
   */
  readonly inferApplied?: () => Script<number>;
}

/**
 * Describes these migrations to the shared runner. Use the result in a write transaction, because
 * its `readApplied` creates and refills the steps table if necessary.
 */
export function sqliteTarget(set: SqliteMigrations): MigrationTarget {
  const { migrationsTable, migrations, newer, inferApplied } = set;
  const record = (applied: number) => `insert into ${migrationsTable} values (${applied})`;
  return {
    latestMigration: migrations.length,
    newer,
    *readApplied() {
      // On a caller's connection the table may be in an attached database.
      const columns = yield `select name from pragma_table_info('${migrationsTable}')`;
      if (columns.length === 0) yield createMigrationsTable(migrationsTable);
      const [last] = yield `select step from ${migrationsTable} order by step desc limit 1`;
      if (last !== undefined) return Number(last.step);
      const inferred = inferApplied === undefined ? 0 : yield* inferApplied();
      for (let applied = 1; applied <= inferred; applied += 1) yield record(applied);
      return inferred;
    },
    upgradeFrom: (applied) =>
      migrations
        .slice(applied)
        .flatMap(({ statements }, i) => [...statements, record(applied + i + 1)]),
  };
}

export const createMigrationsTable = (name: string): string =>
  `create table if not exists ${name} (step int primary key)`;
