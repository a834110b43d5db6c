import type { Migration, MigrationTarget, Script } from "../sql/migrate.ts";

/** The migrations of one set of tables. */
export interface SqliteMigrations {
  /** The table that records applied steps. */
  readonly stepsTable: string;
  readonly migrations: readonly Migration[];
  readonly newer: MigrationTarget["newer"];
  /**
   * Infers the last applied step if none is recorded. Without it, the tables are assumed absent.
   */
  readonly inferStep?: () => Script<number>;
}

/**
 * Describes these migrations to the shared runner. Use the result in a write transaction, because
 * its `readStep` creates and refills the steps table if necessary.
 */
export function sqliteTarget(set: SqliteMigrations): MigrationTarget {
  const { stepsTable, migrations, newer, inferStep } = set;
  const record = (step: number) => `insert into ${stepsTable} values (${step})`;
  return {
    latestStep: migrations.length,
    newer,
    *readStep() {
      // On a caller's connection the table may be in an attached database.
      const columns = yield `select name from pragma_table_info('${stepsTable}')`;
      if (columns.length === 0) yield createStepsTable(stepsTable);
      const [last] = yield `select step from ${stepsTable} order by step desc limit 1`;
      if (last !== undefined) return Number(last.step);
      const inferred = inferStep === undefined ? 0 : yield* inferStep();
      for (let step = 1; step <= inferred; step += 1) yield record(step);
      return inferred;
    },
    upgradeFrom: (step) =>
      migrations.slice(step).flatMap(({ statements }, i) => [...statements, record(step + i + 1)]),
  };
}

export const createStepsTable = (name: string): string =>
  `create table if not exists ${name} (step int primary key)`;
