import { closeSync, fsyncSync, openSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { DatabaseSync } from "node:sqlite";
import { openSqlite } from "../db/open-sqlite.ts";
import { StartError } from "../errors/start-error.ts";

// Format 1 is the database of release 938587e.

export const format1FileOf = (dataDir: string): string => join(dataDir, "server.db");

const MIGRATION = "0001-first";
const PLACEHOLDER_MIGRATION = "0002-moved-to-mesh-db";
const SQLITE_BUSY = 5;

/** `empty` was left by a server that was killed before it had created all its tables. */
export type FileKind = "format1" | "empty" | "placeholder" | "other";

/** Opens a database for the duration of `work`. */
export function withDatabase<T>(file: string, work: (database: DatabaseSync) => T): T {
  const database = openSqlite(file);
  try {
    return work(database);
  } finally {
    database.close();
  }
}

const BATCH_ROWS = 1_000;
/** The driver's iterator does not keep its statement from being garbage-collected. */
const openStatements = new Set<object>();

/** Yields the rows of a query in batches, so that a large table need not fit in memory. */
export function* readBatches<T>(database: DatabaseSync, query: string): Generator<T[]> {
  const statement = database.prepare(query);
  openStatements.add(statement);
  try {
    const batch: T[] = [];
    for (const row of statement.iterate()) {
      batch.push(row as T);
      if (batch.length === BATCH_ROWS) yield batch.splice(0);
    }
    if (batch.length > 0) yield batch;
  } finally {
    openStatements.delete(statement);
  }
}

/** Identifies a file by its migrations. Throws if it is not a SQLite database. */
export function identifyFile(file: string): FileKind {
  return withDatabase(file, (database) => {
    const namesIn = (table: string): readonly string[] =>
      database
        .prepare(`select name from ${table}`)
        .all()
        .map(({ name }) => String(name));
    const objects = namesIn("sqlite_master");
    if (!objects.includes("kysely_migration")) return objects.length === 0 ? "empty" : "other";
    const migrations = namesIn("kysely_migration").join();
    if (migrations === "") return "empty";
    if (migrations === PLACEHOLDER_MIGRATION) return "placeholder";
    return migrations === MIGRATION ? "format1" : "other";
  });
}

/**
 * Writes a database that the old release refuses as newer. Without one it would start empty, and
 * tell every agent to remove its modules and tasks.
 */
export function writePlaceholder(file: string): void {
  createPrivateFile(file);
  withDatabase(file, (database) =>
    database.exec(`create table kysely_migration (name text primary key, timestamp text not null);
      insert into kysely_migration values ('${PLACEHOLDER_MIGRATION}', '1970-01-01T00:00:00Z')`),
  );
}

/** Takes the lock that a running server of the old release holds. It ends with the process. */
export function lockFormat1(dataDir: string): { close(): void } {
  const lock = openSqlite(join(dataDir, "server.lock"));
  try {
    lock.exec("pragma busy_timeout = 0; pragma locking_mode = exclusive; begin exclusive");
    return lock;
  } catch (error) {
    lock.close();
    if (resultCodeOf(error) !== SQLITE_BUSY) throw error;
    const text = `another server uses the data folder ${dataDir}`;
    throw new StartError("data-dir.locked", text, "stop that server, then try again", error);
  }
}

/** SQLite's primary result code; 0 for an error from elsewhere. */
export function resultCodeOf(error: unknown): number {
  return ((error as { errcode?: number }).errcode ?? 0) & 0xff;
}

/** Replaces a database with an empty file that only its owner can read: it will hold secrets. */
export function createPrivateFile(file: string): void {
  removeDatabase(file);
  closeSync(openSync(file, "w", 0o600));
}

export function removeDatabase(file: string): void {
  for (const suffix of ["-wal", "-shm", "-journal", "-lock", "-lock-journal", ""]) {
    rmSync(file + suffix, { force: true });
  }
}

/** Flushes a file, or a folder's entries, to disk. */
export function flush(path: string): void {
  // Windows can flush neither a folder nor a file that is open for reading.
  if (process.platform === "win32") return;
  const descriptor = openSync(path, "r");
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
