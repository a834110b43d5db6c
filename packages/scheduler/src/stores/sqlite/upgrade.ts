// Finds the version of older tables, and the statements that bring them up to date.

import { StoreError } from "../../errors/errors.ts";
import type { Script } from "../sql/base/migrate.ts";
import { hasTable, query, type SqliteDatabase } from "./statement.ts";
import { lockOut } from "./upgrades/016-lock-out.ts";
import { COMPATIBLE_MIGRATIONS, MIGRATIONS } from "./upgrades/list.ts";
import type { CompatibleMigration, Migration } from "./upgrades/upgrade.ts";

/** The step that up-to-date tables have recorded. */
export const LATEST_STEP: number = MIGRATIONS.length;

const ADD_COLUMN = /^alter table (\w+) add column (\w+)/;
const CREATE = /^create (?:table|view|trigger|index|unique index) /;
const CREATE_OR_DROP = /^(create|drop) (?:table|view|index|unique index) (?:if exists )?(\w+)/;

/** One migration for each step. That of `lockOut` includes the compatible ones that are missing. */
export const migrationsFor = (database: SqliteDatabase): readonly Migration[] =>
  MIGRATIONS.map((migration) =>
    migration === lockOut
      ? { statements: [...pendingStatements(database), ...lockOut.statements] }
      : migration,
  );

/**
 * Infers the schema's version when `mesh_steps` is empty: it is the last migration whose tables,
 * views and indexes exist. A schema-only dump, or a test cleanup that empties every table, leaves
 * that state.
 */
export function* inferApplied(file: string): Script<number> {
  const existing = new Set((yield "select name from sqlite_master").map((row) => row.name));
  if (!existing.values().some((name) => /^mesh_(?!steps$)/.test(String(name)))) return 0;
  for (let applied = MIGRATIONS.length; applied > 0; applied -= 1) {
    const [before, expected] = [objectsAt(applied - 1), objectsAt(applied)];
    const found = expected.find((name) => existing.has(name) && !before.includes(name));
    if (found === undefined) continue;
    const missing = expected.filter((name) => !existing.has(name));
    if (missing.length === 0) return applied;
    throw new StoreError(
      "failed",
      `the tables in ${file} are incomplete: mesh_steps is empty, but ${found} already exists`,
      `create ${missing.join(", ")} as in migrationSql(), or drop the scheduler's tables ` +
        "if you do not need their rows: nothing was changed",
    );
  }
  return 0;
}

/** The names of the tables, views and indexes that exist after `step`. */
function objectsAt(applied: number): readonly string[] {
  const names = new Set<string>();
  for (const statement of MIGRATIONS.slice(0, applied).flatMap(({ statements }) => statements)) {
    const [, verb, name = ""] = CREATE_OR_DROP.exec(statement.trimStart()) ?? [];
    if (verb === "create") names.add(name);
    if (verb === "drop") names.delete(name);
  }
  return [...names];
}

/** The statements from the first unapplied compatible migration on, changed to skip what exists. */
function pendingStatements(database: SqliteDatabase): readonly string[] {
  const first = COMPATIBLE_MIGRATIONS.findIndex((migration) => !isApplied(database, migration));
  if (first === -1) return [];
  return COMPATIBLE_MIGRATIONS.slice(first)
    .flatMap(({ statements }) => statements)
    .filter((statement) => !addsExistingColumn(database, statement))
    .map((statement) => statement.replace(CREATE, "$&if not exists "));
}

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
