import type { Columns, Database, Exec } from "../stores/database.ts";
import type { Topic } from "../stores/notifications.ts";
import { postgresTarget } from "../stores/postgres/migrator/script.ts";
import { type MigrationTarget, migrate, needsMigration } from "../stores/sql/base/migrate.ts";
import { sqliteTarget } from "../stores/sqlite/migration-sql.ts";

/** SQL for the server's own tables, on the scheduler's connections and in its group commits. */
export interface Connection<Table extends string = string> {
  readonly isPostgres: boolean;
  /** Returns a table's name with its schema or prefix. */
  readonly table: (name: Table) => string;
  /**
   * Returns a subquery over parameter `$1`, given as `{ columns, items }` with at least one text
   * column. Alias it `i`, and read fields as `i."field"`. SQLite runs the statement once per item.
   */
  readonly rows: (columns: Columns) => string;
  /** The `from` clause by which an update reads that batch as `i`. */
  readonly updateFrom: (columns: Columns) => string;
  /** Runs and commits one statement. */
  readonly exec: Exec;
  /** Runs `body` in a transaction, and again after a conflict. */
  transact<T>(body: (exec: Exec) => Promise<T>): Promise<T>;
  /** Notifies the subscribers in every process. */
  notify(topic: Topic): Promise<void>;
  /** Applies, in one transaction, the migrations that `versionTable` does not yet record. */
  migrate(versionTable: string, migrations: readonly Migration[]): Promise<void>;
}

/** Returns the statements of one schema version. */
export type Migration = (context: MigrationContext) => readonly string[];

/** What differs between the databases in a migration. */
export interface MigrationContext {
  /** Returns an object's name with its schema or prefix. */
  readonly of: (name: string) => string;
  /** Returns a `create index` statement. */
  readonly index: (name: string, table: string, columns: string) => string;
  readonly isPostgres: boolean;
}

export function connectionOf(database: Database): Connection {
  const { isPostgres, table, rows, updateFrom, exec, transact, notify } = database;
  return {
    isPostgres,
    table,
    rows,
    updateFrom,
    exec,
    transact,
    notify,
    async migrate(versionTable, migrations) {
      const target = migrationTarget(database, versionTable, migrations);
      // On PostgreSQL a migration has no timeouts, so an ordinary start does not begin one.
      if (isPostgres && !(await needsMigration(target, exec))) return;
      await transact((send) => migrate(target, send), { isMigration: true });
    },
  };
}

const NEWER = {
  reason: "the tables were written by a newer release of the server",
  help: "start that release, or a newer one",
};
/** The transactions of a running server can be much longer than those of a worker. */
const LOCK_TIMEOUT_MS = 5_000;

function migrationTarget(
  { table: of, isPostgres }: Database,
  migrationsTable: string,
  steps: readonly Migration[],
): MigrationTarget {
  const index = (name: string, table: string, columns: string): string =>
    `create index ${isPostgres ? name : of(name)} on ${of(table)} ${columns}`;
  const migrations = steps.map((step) => ({ statements: step({ of, index, isPostgres }) }));
  const qualified = of(migrationsTable);
  if (!isPostgres) return sqliteTarget({ migrationsTable: qualified, migrations, newer: NEWER });
  return postgresTarget({
    schema: qualified.slice(0, qualified.indexOf(".")).replaceAll('"', ""),
    migrationsTable,
    lockKey: qualified,
    lockTimeoutMs: LOCK_TIMEOUT_MS,
    migrations,
    newer: NEWER,
  });
}
