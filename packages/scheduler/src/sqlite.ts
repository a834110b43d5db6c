import { type Instant, mapOf, quote } from "@mesh/input";
import { typeError } from "./errors/errors.ts";
import { pathOf, sqliteDatabase } from "./stores/sqlite/database.ts";
import { defaultDriver, type SqliteDriver } from "./stores/sqlite/driver.ts";
import { openFiles } from "./stores/sqlite/file.ts";
import { takeLock, usedByThisProcess } from "./stores/sqlite/lock.ts";
import type { SqliteDatabase } from "./stores/sqlite/statement.ts";
import { storeOn } from "./stores/sqlite/store.ts";
import type { Store } from "./stores/store.ts";
import { check, satisfying } from "./validation/input.ts";

export type { SqliteDriver } from "./stores/sqlite/driver.ts";
export { migrationSql } from "./stores/sqlite/migrate.ts";
export type { SqliteDatabase } from "./stores/sqlite/statement.ts";

/** The options of `sqliteStore`. */
export interface SqliteOptions {
  /** The clock; `Date.now` by default. */
  readonly now?: (() => Instant) | undefined;
  /**
   * The class with which your service opens the same file. By default it is the driver that the
   * process has loaded, or else that of `node:sqlite`, or of `bun:sqlite` under Bun.
   */
  readonly driver?: SqliteDriver | undefined;
  /** True refuses a file that another process has open, and keeps others out. */
  readonly exclusive?: boolean | undefined;
  /** False refuses a file that is missing or needs a migration, and writes nothing on opening. */
  readonly migrate?: boolean | undefined;
}

/**
 * Keeps schedules and Jobs in a SQLite file, in tables whose names begin with `mesh_`, beside those
 * of your own. The processes of one machine can share a file. A commit is on the disk when its call
 * returns.
 */
export function sqliteStore(file: string, options: SqliteOptions = {}): Store {
  checkFile(file);
  checkOptions(options);
  const database = sqliteDatabase(file, options.now ?? Date.now, options.driver, {
    lock: options.exclusive ? "exclusive" : "shared",
    mayMigrate: options.migrate ?? true,
  });
  return storeOn(database);
}

/**
 * Keeps every scheduler off the file until the result is closed, for example to replace the file.
 * The lock ends with the process. It is on another file, so that your own connections can write.
 */
export async function lockSqlite(file: string): Promise<Pick<SqliteDatabase, "close">> {
  checkFile(file);
  const path = pathOf(file);
  if (openFiles().has(path)) throw usedByThisProcess(path);
  return takeLock(defaultDriver(), path, "exclusive");
}

function checkFile(file: unknown): void {
  if (typeof file === "string" && file !== "" && !file.includes("\0")) return;
  throw typeError("invalidArgument", `file must be the path of a file, not ${quote(file)}`);
}

function checkOptions(options: unknown): void {
  const callable = (wanted: string) => satisfying((value) => typeof value === "function", wanted);
  const now = callable("a function, such as Date.now");
  const driver = callable("a database class, such as DatabaseSync of node:sqlite");
  const flag = satisfying((value) => typeof value === "boolean", "true or false");
  const fields = { now, driver, exclusive: flag, migrate: flag };
  check(options, mapOf({}, fields), "invalid options of sqliteStore");
}
