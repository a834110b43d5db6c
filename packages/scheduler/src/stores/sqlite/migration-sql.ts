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
      if (inferred > 0) yield recordSteps(migrationsTable, 0, inferred);
      return inferred;
    },
    upgradeFrom: (applied) => [
      ...migrations.slice(applied).flatMap(({ statements }) => statements),
      recordSteps(migrationsTable, applied, migrations.length),
    ],
  };
}

/** The statement that records the steps after `applied`, up to `last`. */
export function recordSteps(table: string, applied: number, last: number): string {
  const rows = Array.from({ length: last - applied }, (_, i) => `(${applied + i + 1})`);
  return `insert into ${table} values ${rows.join(", ")}`;
}

export const createMigrationsTable = (name: string): string =>
  `create table if not exists ${name} (step int primary key)`;
