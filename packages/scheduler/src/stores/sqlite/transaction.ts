import { typeError } from "../../model/errors.ts";
import { isSameCopy, type SqliteDriver } from "./driver.ts";
import { realPath } from "./inodes.ts";
import { query, type SqliteDatabase } from "./statement.ts";

/** Returns a caller's transaction as a connection; throws if it is something else. */
export function connectionOf(transaction: unknown): SqliteDatabase {
  const own = transaction as (SqliteDatabase & { isOpen?: unknown; open?: unknown }) | null;
  if (typeof own?.prepare !== "function") {
    throw refusal("must be the connection that your transaction runs on");
  }
  if (own.isOpen === false || own.open === false) {
    throw refusal("is a closed connection: await the call before you commit and close");
  }
  return own;
}

/** Throws unless the connection writes to the tables at `path` with the driver's copy of SQLite. */
export function checkConnection(own: SqliteDatabase, driver: SqliteDriver, path: string): void {
  const databases = query(own, "pragma database_list");
  if (!Array.isArray(databases)) {
    throw refusal("must be a connection of a synchronous SQLite driver, such as node:sqlite");
  }
  const found = databases.length > 1 && databases.find(({ name }) => hasTables(own, name));
  const file = String((found || databases[0])?.file);
  if (file === "" || realPath(file) !== realPath(withoutUri(path))) {
    throw refusal(
      `is a connection to ${file || "a private in-memory database"}, ` +
        `but the store uses ${path}: open the same file in both`,
    );
  }
  if (!isSameCopy(driver, own)) {
    throw refusal(
      "comes from a second copy of SQLite, which ignores the store's locks: " +
        "pass your connection's class as the driver, sqliteStore(file, { driver })",
    );
  }
}

/** Throws if the connection commits each statement by itself. */
export function checkInTransaction(own: SqliteDatabase): void {
  if (!isInTransaction(own)) throw refusal("is not an open transaction: begin one first");
}

export function isInTransaction(own: SqliteDatabase): boolean {
  const { isTransaction, inTransaction } = own as unknown as Record<string, unknown>;
  const reported = isTransaction ?? inTransaction;
  if (typeof reported === "boolean") return reported;
  // Wrappers, and `node:sqlite` before Node.js 22.16, do not report it.
  try {
    own.exec("begin; commit");
    return false;
  } catch {
    return true;
  }
}

/** Undoes all writes of `work` if it throws, whether or not a transaction is open. */
export function atomically<T>(own: SqliteDatabase, work: () => T): T {
  own.exec("savepoint mesh_batch");
  try {
    const result = work();
    own.exec("release mesh_batch");
    return result;
  } catch (error) {
    try {
      own.exec("rollback to mesh_batch; release mesh_batch");
    } catch {
      // SQLite has rolled back the whole transaction, as it does when the disk is full.
    }
    throw error;
  }
}

/** SQLite resolves a table name to the first attached database that has it. */
function hasTables(own: SqliteDatabase, database: string): boolean {
  const schema = `"${database.replaceAll('"', '""')}".sqlite_master`;
  return query(own, `select 1 from ${schema} where name = 'mesh_jobs'`).length > 0;
}

function withoutUri(path: string): string {
  const [, encoded] = /^file:([^?#]*)/.exec(path) ?? [];
  return encoded === undefined ? path : decodeURIComponent(encoded);
}

const refusal = (reason: string) => typeError("invalidTransaction", `transaction ${reason}`);
