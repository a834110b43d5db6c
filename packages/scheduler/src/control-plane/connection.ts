import { StoreError } from "../stores/errors.ts";
import type { News } from "../stores/notifications.ts";
import type { Columns } from "../stores/sql/builder.ts";
import type { Database, Run } from "../stores/sql/database.ts";

/** A channel for notifications between the processes of one database. */
export type Topic = News;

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
  /** Runs and commits one statement. */
  readonly run: Run;
  /** Runs `work` in a transaction, and again after a conflict. */
  transact<T>(work: (run: Run) => Promise<T>): Promise<T>;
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
  const { isPostgres, table, rows, run, transact, notify } = database;
  return {
    isPostgres,
    table,
    rows,
    run,
    transact,
    notify,
    migrate: (versionTable, migrations) => migrate(database, table(versionTable), migrations),
  };
}

async function migrate(
  database: Database,
  versions: string,
  migrations: readonly Migration[],
): Promise<void> {
  const { table: of, isPostgres } = database;
  const index = (name: string, table: string, columns: string): string =>
    `create index ${isPostgres ? name : of(name)} on ${of(table)} ${columns}`;
  const readVersion = async (run: Run): Promise<number> => {
    const [row] = await run(`select max(step) as step from ${versions}`, []);
    return Number(row?.step ?? 0);
  };
  if (isPostgres) {
    // A migration has no timeouts, so an ordinary start does not begin one.
    const [row] = await database.run("select to_regclass($1::text) is not null as present", [
      versions,
    ]);
    if (row?.present && (await readVersion(database.run)) === migrations.length) return;
  }
  const applyPending = async (run: Run): Promise<void> => {
    if (isPostgres) await run("select pg_advisory_xact_lock(hashtext($1))", [versions]);
    await run(`create table if not exists ${versions} (step int primary key)`, []);
    const version = await readVersion(run);
    if (version > migrations.length) {
      const text = "the tables were written by a newer release of the server";
      throw new StoreError("newer", text, "start that release, or a newer one");
    }
    for (const [offset, migration] of migrations.slice(version).entries()) {
      for (const text of migration({ of, index, isPostgres })) await run(text, []);
      await run(`insert into ${versions} values ($1)`, [version + offset + 1]);
    }
  };
  await database.transact(applyPending, { isMigration: true });
}
