import type { Migration } from "../sql/base/migrate.ts";
import { query, type SqliteDatabase } from "./statement.ts";
import type { CompatibleMigration } from "./upgrades/upgrade.ts";

const ADD_COLUMN = /^alter table (\w+) add column (\w+)/;
const CREATE = /^create (?:table|view|trigger|index|unique index) /;

/** The statements to run, from the first unapplied migration on, rewritten to skip what exists. */
export function pendingStatements(
  database: SqliteDatabase,
  migrations: readonly CompatibleMigration[],
): readonly string[] {
  const first = migrations.findIndex((migration) => !isApplied(database, migration));
  if (first === -1) return [];
  return migrations
    .slice(first)
    .flatMap(({ statements }) => statements)
    .filter((statement) => !addsExistingColumn(database, statement))
    .map((statement) => statement.replace(CREATE, "$&if not exists "));
}

/**
 * The `create trigger` statement of each trigger that exists after these migrations, by its name.
 */
export function triggersOf(migrations: readonly Migration[]): ReadonlyMap<string, string> {
  const triggers = new Map<string, string>();
  for (const statement of migrations.flatMap(({ statements }) => statements)) {
    const [, verb, name = ""] = /^(create|drop) trigger (?:if exists )?(\w+)/.exec(statement) ?? [];
    if (verb === "create") triggers.set(name, statement);
    if (verb === "drop") triggers.delete(name);
  }
  return triggers;
}

export const hasTable = (database: SqliteDatabase, name: string): boolean =>
  query(database, `select 1 from pragma_table_info('${name}')`).length > 0;

/**
 * Whether the migration's marker table and added columns all exist. The marker alone is not enough:
 * an application's test cleanup may drop the older tables and leave the marker.
 */
const isApplied = (database: SqliteDatabase, migration: CompatibleMigration): boolean =>
  hasTable(database, migration.marker) &&
  migration.statements
    .filter((statement) => ADD_COLUMN.test(statement))
    .every((statement) => addsExistingColumn(database, statement));

function addsExistingColumn(database: SqliteDatabase, statement: string): boolean {
  const [, table, column] = ADD_COLUMN.exec(statement) ?? [];
  if (table === undefined) return false;
  const found = `select 1 from pragma_table_info('${table}') where name = '${column}'`;
  return query(database, found).length > 0;
}
