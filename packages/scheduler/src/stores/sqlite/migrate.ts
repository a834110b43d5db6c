import { migrationError, StoreError } from "../../errors/errors.ts";
import { type MigrationTarget, migrateSync } from "../sql/base/migrate.ts";
import type { Lock } from "./lock.ts";
import { createMigrationsTable, recordSteps, sqliteTarget } from "./migration-sql.ts";
import { usedByOlderProcess } from "./older-processes.ts";
import { type SchemaObject, schemaObjects } from "./schema/schema.ts";
import { hasTable, query, type SqliteDatabase } from "./statement.ts";
import { hasTables } from "./transaction.ts";
import { inferApplied, LATEST_STEP, migrationsFor } from "./upgrade.ts";

const MIGRATIONS_TABLE = "mesh_steps";
const BEFORE_NAME = /^create (?:table|view|trigger|index|unique index) (?:if not exists )?/;
/** The tables that opening creates again if they were dropped: their rows are expendable. */
const RESTORED_TABLES: readonly string[] = ["mesh_job_counts", "mesh_notices", "mesh_sweeps"];

/**
 * Returns the SQL that creates the scheduler's tables in a database that has none of them, for your
 * own migration tool. It neither begins nor commits a transaction.
 */
export function migrationSql(): string {
  const statements = [createMigrationsTable(MIGRATIONS_TABLE), ...newTables(schemaObjects())];
  return `${statements.join(";\n")};\n`;
}

/** Brings the tables up to date and then calls `finish`, all in one write transaction. */
export function migrateSqlite(
  database: SqliteDatabase,
  file: string,
  { isAlone, finish }: { readonly isAlone: Lock["isAlone"]; readonly finish: () => void },
): void {
  database.exec("begin immediate");
  try {
    makeTables(database, file, isAlone);
    finish();
    database.exec("commit");
  } catch (error) {
    try {
      database.exec("rollback");
    } catch {
      // A full disk has already rolled it back.
    }
    throw migrationError(`the tables in ${file}`, error);
  }
}

/** Throws if the tables need a migration, or have a step of a newer release. It writes nothing. */
export function checkMigrated(database: SqliteDatabase, file: string): void {
  const hasSteps = hasTable(database, MIGRATIONS_TABLE);
  const [last] = hasSteps
    ? query(database, `select max(step) as step from ${MIGRATIONS_TABLE}`)
    : [];
  const applied = Number(last?.step ?? 0);
  const { reason, help } = newerRelease(file);
  if (applied > LATEST_STEP) throw new StoreError("newer", reason, help);
  if (applied < LATEST_STEP) {
    throw notMigrated(file, applied === 0 ? "has no Mesh tables" : "is from an older release");
  }
  const missing = RESTORED_TABLES.find((name) => !hasTable(database, name));
  if (missing !== undefined) throw notMigrated(file, `lacks the table ${missing}`);
}

export function notMigrated(file: string, state: string): StoreError {
  const help = "check the path, or open the file once without { migrate: false }";
  return new StoreError("missingTables", `${file} ${state}, and migrate is false`, help);
}

/**
 * Takes the write lock in a caller's transaction, waiting up to that connection's busy timeout.
 * This must precede any read: after one, SQLite does not wait for the lock, and refuses it if
 * another connection has committed since.
 */
export function lockForWrite(own: SqliteDatabase, mayMigrate: boolean): void {
  try {
    own.exec(`delete from ${MIGRATIONS_TABLE} where false`);
  } catch (error) {
    if (!/no such table/.test((error as Error).message)) throw error;
    if (mayMigrate) own.exec(createMigrationsTable(MIGRATIONS_TABLE));
  }
}

/**
 * Brings the tables up to date in the open transaction. Throws if existing tables lack a step while
 * another process has the file open.
 */
export function makeTables(database: SqliteDatabase, file: string, isAlone: Lock["isAlone"]): void {
  const home = homeOf(database);
  const exec: Exec = (statement) =>
    void database.exec(statement.replace(BEFORE_NAME, (start) => `${start}${home}.`));
  const objects = schemaObjects();
  const listMissing = (): readonly SchemaObject[] => {
    const rows = query(database, `select name from ${home}.sqlite_master`);
    const existing = new Set(rows.map(({ name }) => name));
    return objects.filter(({ name }) => !existing.has(name));
  };
  const target = sqliteTarget({
    migrationsTable: MIGRATIONS_TABLE,
    migrations: migrationsFor(database),
    newer: newerRelease(file),
    inferApplied: () => inferApplied(file),
  });
  const upgradeFrom = (applied: number): readonly string[] => {
    // An application's test cleanup may have dropped only the tables that it knows.
    if (applied === 0) return newTables(listMissing());
    if (!isAlone()) throw usedByOlderProcess(database, file);
    return target.upgradeFrom(applied);
  };
  migrateSync({ ...target, upgradeFrom }, (text) => {
    if (text.startsWith("select")) return query(database, text);
    exec(text);
    return [];
  });
  restore(listMissing(), exec, file);
}

const newTables = (objects: readonly SchemaObject[]): readonly string[] => [
  ...objects.map(({ create }) => create),
  recordSteps(MIGRATIONS_TABLE, 0, LATEST_STEP),
];

const newerRelease = (file: string): MigrationTarget["newer"] => ({
  reason: `${file} was written by a newer release of @mesh/scheduler`,
  help: "install that release, or a newer one",
});

/**
 * Runs a statement. What it creates goes into the database with the Jobs, which may be attached.
 */
type Exec = (statement: string) => void;

/** The quoted name of the database with the Jobs. On a caller's connection it may be attached. */
function homeOf(database: SqliteDatabase): string {
  const names = query(database, "pragma database_list").map(({ name }) => String(name));
  const home = names.find((name) => hasTables(database, name)) ?? "main";
  return `"${home.replaceAll('"', '""')}"`;
}

/**
 * Creates dropped objects again: statements name indexes in `indexed by`, unique keys rely on them,
 * and waiting Jobs on the triggers.
 */
function restore(missing: readonly SchemaObject[], exec: Exec, file: string): void {
  for (const { type, name, create } of missing) {
    if (type === "view" || (type === "table" && !RESTORED_TABLES.includes(name))) continue;
    try {
      exec(create);
    } catch (error) {
      const { message } = error as Error;
      if (!message.includes("UNIQUE")) throw error;
      const reason = `the index ${name} in ${file} was dropped, and cannot be created: ${message}`;
      throw new StoreError("damaged", reason, "delete the duplicate rows, and start again", error);
    }
  }
  if (!missing.some(({ name }) => name.startsWith("mesh_count_"))) return;
  // The trigger `mesh_count_again` counts the Jobs of each deleted row that is not zero.
  exec(`insert or replace into mesh_job_counts
    select distinct namespace, work, 1, 0, 0, 0 from mesh_jobs`);
  exec("delete from mesh_job_counts");
}
