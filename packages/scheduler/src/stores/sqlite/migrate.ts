import { migrationError, StoreError } from "../../errors/errors.ts";
import type { Migration, MigrationTarget, Script } from "../sql/base/migrate.ts";
import { indexesOf, migrateSync } from "../sql/base/migrate.ts";
import type { Lock } from "./lock.ts";
import { createMigrationsTable, sqliteTarget } from "./migration-sql.ts";
import { usedByOlderProcess } from "./older-processes.ts";
import { query, type SqliteDatabase } from "./statement.ts";
import { hasTables } from "./transaction.ts";
import { hasTable, pendingStatements, triggersOf } from "./upgrade.ts";
import { createTables } from "./upgrades/001-create-tables.ts";
import { listsAndPauses } from "./upgrades/002-lists-and-pauses.ts";
import { failedRuns } from "./upgrades/003-failed-runs.ts";
import { queue } from "./upgrades/004-queue.ts";
import { flowControl } from "./upgrades/005-flow-control.ts";
import { jobCounts } from "./upgrades/006-job-counts.ts";
import { jobData } from "./upgrades/007-job-data.ts";
import { scheduleKeys } from "./upgrades/008-schedule-keys.ts";
import { rollups } from "./upgrades/009-rollups.ts";
import { deadlines } from "./upgrades/010-deadlines.ts";
import { turns } from "./upgrades/011-turns.ts";
import { sharedQueues } from "./upgrades/012-shared-queues.ts";
import {
  COUNT_TRIGGERS,
  countsAndRequeued,
  START_COUNTING,
} from "./upgrades/013-counts-and-requeued.ts";
import { waits } from "./upgrades/014-waits.ts";
import { upkeep } from "./upgrades/015-upkeep.ts";
import { DROP_KEEP_CHILD, lockOut } from "./upgrades/016-lock-out.ts";
import { runTurns } from "./upgrades/017-run-turns.ts";
import { orderAndPatches } from "./upgrades/018-order-and-patches.ts";
import { firstStart } from "./upgrades/019-first-start.ts";
import { groupLimits } from "./upgrades/020-group-limits.ts";
import { declarations } from "./upgrades/021-declarations.ts";
import type { CompatibleMigration } from "./upgrades/upgrade.ts";

/**
 * The migrations that are recorded as rows of `mesh_steps`. Only append to this list: a released
 * one never changes.
 */
const MIGRATIONS: readonly Migration[] = [
  createTables,
  listsAndPauses,
  failedRuns,
  queue,
  flowControl,
  jobCounts,
  jobData,
  scheduleKeys,
  rollups,
  deadlines,
  turns,
  sharedQueues,
  countsAndRequeued,
  lockOut,
  runTurns,
  orderAndPatches,
  firstStart,
  groupLimits,
  declarations,
];

/** The migrations that record no step. They run before `lockOut`, as a part of its step. */
const COMPATIBLE_MIGRATIONS: readonly CompatibleMigration[] = [waits, upkeep];

const MIGRATIONS_TABLE = "mesh_steps";
const BEFORE_NAME = /^create (?:table|view|trigger|index|unique index) (?:if not exists )?/;
const CREATE_OR_DROP = /^(create|drop) (?:table|view|index|unique index) (?:if exists )?(\w+)/;

/**
 * Returns the SQL that creates the scheduler's tables in a database that has none of them, for your
 * own migration tool. It neither begins nor commits a transaction.
 */
export function migrationSql(): string {
  const compatible = COMPATIBLE_MIGRATIONS.flatMap(({ statements }) => statements);
  const statements = [
    createMigrationsTable(MIGRATIONS_TABLE),
    ...targetOf("the database", compatible).upgradeFrom(0),
  ];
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
    restoreCounts(database);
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
  const { latestMigration, newer } = targetOf(file);
  if (applied > latestMigration) throw new StoreError("newer", newer.reason, newer.help);
  if (
    applied === latestMigration &&
    pendingStatements(database, COMPATIBLE_MIGRATIONS).length === 0
  )
    return;
  throw notMigrated(file, applied === 0 ? "has no Mesh tables" : "is from an older release");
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
  const target = targetOf(file, pendingStatements(database, COMPATIBLE_MIGRATIONS));
  const upgradeFrom = (applied: number): readonly string[] => {
    if (applied > 0 && !isAlone()) throw usedByOlderProcess(database, file);
    return target.upgradeFrom(applied);
  };
  migrateSync({ ...target, upgradeFrom }, (text) => {
    if (text.startsWith("select")) return query(database, text);
    exec(text);
    return [];
  });
  // Restore a table of those migrations that was dropped later.
  const repeated = pendingStatements(database, COMPATIBLE_MIGRATIONS);
  if (repeated.length > 0) for (const statement of [...repeated, DROP_KEEP_CHILD]) exec(statement);
  const objects = query(database, `select name from ${home}.sqlite_master`);
  const existing = new Set(objects.map(({ name }) => name));
  restoreIndexes(exec, existing, file);
  for (const [name, create] of triggersOf([...COMPATIBLE_MIGRATIONS, lockOut])) {
    if (!existing.has(name)) exec(create);
  }
}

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
 * Recreates dropped indexes: statements name them in `indexed by`, and unique keys rely on them.
 */
function restoreIndexes(exec: Exec, existing: ReadonlySet<unknown>, file: string): void {
  const indexes = indexesOf([...MIGRATIONS, ...COMPATIBLE_MIGRATIONS]);
  for (const { name, create } of indexes.filter((index) => !existing.has(index.name))) {
    try {
      exec(create);
    } catch (error) {
      const { message } = error as Error;
      if (!message.includes("UNIQUE")) throw error;
      const reason = `the index ${name} in ${file} was dropped, and cannot be created: ${message}`;
      throw new StoreError("damaged", reason, "delete the duplicate rows, and start again", error);
    }
  }
}

/**
 * Rebuilds `mesh_job_counts` if a trigger that maintains it was dropped, alone or with its table.
 */
function restoreCounts(database: SqliteDatabase): void {
  const triggers = query(database, "select name from sqlite_master where type = 'trigger'");
  const existing = new Set(triggers.map(({ name }) => name));
  if (Object.keys(COUNT_TRIGGERS).every((name) => existing.has(name))) return;
  for (const statement of START_COUNTING) database.exec(statement);
}

/** `compatible` has the statements of `COMPATIBLE_MIGRATIONS` that the tables lack. */
function targetOf(file: string, compatible: readonly string[] = []): MigrationTarget {
  return sqliteTarget({
    migrationsTable: MIGRATIONS_TABLE,
    migrations: MIGRATIONS.map((migration) =>
      migration === lockOut ? { statements: [...compatible, ...lockOut.statements] } : migration,
    ),
    newer: {
      reason: `${file} was written by a newer release of @mesh/scheduler`,
      help: "install that release, or a newer one",
    },
    inferApplied: () => inferApplied(file),
  });
}

/**
 * Infers the schema's version when `mesh_steps` is empty: it is the last migration whose tables,
 * views and indexes exist. A schema-only dump, or a test cleanup that empties every table, leaves
 * that state.
 */
function* inferApplied(file: string): Script<number> {
  const existing = new Set((yield "select name from sqlite_master").map((row) => row.name));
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
