// Older versions of SQLite can corrupt a database if one process starts a checkpoint while another
// resets the write-ahead log: https://sqlite.org/wal.html#walresetbug

import type { StoreWarning } from "../notifications.ts";
import { type SqliteDriver, withScratch } from "./driver.ts";
import type { Lock } from "./lock.ts";
import { query, type SqliteDatabase } from "./statement.ts";

/** The first patch release with the fix, by minor version. Every version after 3.51 has it. */
const FIXED_PATCH: Readonly<Record<number, number>> = { 44: 6, 50: 7, 51: 3 };

export function hasWalResetBug(version: string): boolean {
  const [major, minor = 0, patch = 0] = version.split(".").map(Number);
  return major === 3 && minor <= 51 && patch < (FIXED_PATCH[minor] ?? Infinity);
}

/**
 * Returns a check that warns once, if the driver has the bug and another process has shared the
 * file. Pass it the store's connection whenever that is outside a transaction.
 */
export function walResetCheck(
  driver: SqliteDriver,
  path: string,
  lock: Lock,
  warn: (warning: StoreWarning) => void,
): (idle: SqliteDatabase) => void {
  const [row] = withScratch(driver, (scratch) => query(scratch, "select sqlite_version() as name"));
  const version = String(row?.name);
  let isDone = !hasWalResetBug(version);
  let wasFirst: boolean | undefined;
  return (idle) => {
    if (isDone) return;
    // `askIfAlone` needs the write lock, so it runs once. `hasSeenOthers` detects later processes.
    wasFirst ??= askIfAlone(idle, lock);
    if (wasFirst !== false && !lock.hasSeenOthers()) return;
    isDone = true;
    const message =
      `several processes use ${path}, and SQLite ${version} in this one has the WAL-reset bug, ` +
      "which in rare cases corrupts a shared database\n" +
      "help: upgrade the runtime or driver of every process to one with SQLite 3.51.3 or later, " +
      "such as Node.js 22.22.3 or 24.15, better-sqlite3 12.8 or @photostructure/sqlite";
    warn({ code: "sqliteWalResetBug", message });
  };
}

/** Whether no other process has the database open. Undefined if the write lock is not free now. */
function askIfAlone(database: SqliteDatabase, lock: Lock): boolean | undefined {
  try {
    database.exec("begin immediate");
    try {
      return lock.isAlone();
    } finally {
      database.exec("rollback");
    }
  } catch {
    return undefined;
  }
}
