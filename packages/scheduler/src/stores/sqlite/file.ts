import { StoreError } from "../../model/errors.ts";
import type { Run } from "../database.ts";
import type { NewsListener, StoreWarning } from "../notifications.ts";
import { type Commits, groupCommits, realTimers, untilFree } from "./commits.ts";
import { type Connection, connect, logStillInUse } from "./connection.ts";
import type { SqliteDriver } from "./driver.ts";
import { IN_MEMORY, takeLock } from "./lock.ts";
import { migrateSqlite } from "./migrate.ts";

/** A store that has a file open. */
export interface FileUser {
  readonly notify: NewsListener;
  warn(warning: StoreWarning): void;
  /** Whether anybody receives the warnings. If not, the store fails instead of warning. */
  canWarn(): boolean;
}

/** The lock, connection and commit queue that all stores of a process share for one file. */
export interface OpenFile {
  readonly driver: SqliteDriver;
  readonly users: Set<FileUser>;
  /** Resolves when the tables are up to date. */
  readonly ready: Promise<void>;
  readonly commits: Commits;
  /** Sends a statement in the transaction that `commits` has begun. */
  readonly run: Run;
  /** Throws unless a write on another connection of the same driver would reach the disk. */
  verify(): void;
  /** Makes way for a new database at the same path. Calls of the current users keep failing. */
  closeIfDeleted(): void;
  /** Closes the file if this was its last user. */
  leave(user: FileUser): void;
}

/** The number changes with `OpenFile` or the schema: other releases may be in the process. */
const REGISTRY = /* @__PURE__ */ Symbol.for("@mesh/scheduler/sqlite-files/2");
/** How often an idle store checks its lock and its log. */
const CHECK_MS = 1_000;
/** Leases and reservations ended with the process that had the file. Remote assignments did not. */
const FREE_CLAIMED = `
  update mesh_jobs set lease_expires_at = 0 where lease_expires_at is not null;
  update mesh_jobs set reserved_until = 0 where reserved_until is not null`;
const ONE_DRIVER = "pass the driver that your service uses: sqliteStore(file, { driver })";

/** The open files by real path. They are global, so that they survive a reload of this module. */
export function openFiles(): Map<string, OpenFile> {
  const global = globalThis as { [REGISTRY]?: Map<string, OpenFile> };
  global[REGISTRY] ??= new Map();
  return global[REGISTRY];
}

export function openFile(driver: SqliteDriver, path: string, first: FileUser): OpenFile {
  const users = new Set([first]);
  const guarded = guardedConnection(driver, path, {
    warn(warning) {
      for (const user of users) user.warn(warning);
    },
    canWarn: () => [...users].some((user) => user.canWarn()),
  });
  let writer: Connection;
  const commits = groupCommits(() => {
    writer = guarded.writable();
    return writer;
  });
  const timer = realTimers.setInterval(() => {
    try {
      if (commits.isIdle()) guarded.writable();
    } catch {
      // The next call meets the same error and reports it.
    }
  }, CHECK_MS);
  timer.unref();
  const close = (): void => {
    if (openFiles().get(path) === file) openFiles().delete(path);
    realTimers.clearInterval(timer);
    guarded.close();
  };
  const file: OpenFile = {
    driver,
    users,
    ready: untilFree(() => {
      const { database } = guarded.writable();
      migrateSqlite(database, path);
      // Nobody else has the file, so whoever had claimed these Jobs is dead.
      database.exec(FREE_CLAIMED);
    }),
    commits,
    run: async (text, values) => writer.all(text, values),
    verify: guarded.verify,
    closeIfDeleted() {
      if (guarded.isDeleted()) close();
    },
    leave(user) {
      users.delete(user);
      if (users.size === 0) close();
    },
  };
  if (path !== IN_MEMORY) openFiles().set(path, file);
  return file;
}

/** Holds the lock and a connection, and restores either when it is lost. */
function guardedConnection(
  driver: SqliteDriver,
  path: string,
  { warn, canWarn }: Omit<FileUser, "notify">,
) {
  const lock = takeLock(driver, path);
  let connection: Connection | undefined;
  let isClosed = false;
  let hasWarned = false;
  const intact = (): Connection => {
    if (isClosed || connection?.hasDatabase() === false) throw databaseGone(path);
    lock.renew();
    connection ??= connect(driver, path);
    if (connection.hasLog()) return connection;
    if (!canWarn()) {
      connection.saveLog();
      const reason = `the write-ahead log of ${path} was deleted while in use`;
      throw new StoreError("failed", reason, "stop and start again");
    }
    connection = reconnect(connection, driver, path, warn);
    return connection;
  };
  return {
    verify(): void {
      if (connection !== undefined) intact();
    },
    writable(): Connection {
      const current = intact();
      const secondCopy = current.secondCopy();
      if (secondCopy !== "absent" && !hasWarned) {
        hasWarned = true;
        const message = `a second copy of SQLite in this process has ${path} open: ${ONE_DRIVER}`;
        warn({ code: "sqliteSecondCopy", message });
      }
      if (secondCopy === "absent" && canWarn() && current.hasLostLock()) {
        const message = `this process read or copied ${path}, which released SQLite's locks`;
        warn({ code: "sqliteLocksReleased", message: `${message}: back it up with VACUUM INTO` });
        current.close();
        connection = connect(driver, path);
        return connection;
      }
      if (secondCopy !== "writing") return current;
      // SQLite would let both copies write, and the later commit would overwrite the earlier one.
      throw Object.assign(new Error("database is locked"), { code: "SQLITE_BUSY" });
    },
    isDeleted: () => connection?.hasDatabase() === false && !connection.hasLog(),
    close(): void {
      isClosed = true;
      try {
        connection?.close();
      } finally {
        lock.close();
      }
    },
  };
}

/** Replaces a connection whose log was deleted, once nobody in this process uses that log. */
function reconnect(
  old: Connection,
  driver: SqliteDriver,
  path: string,
  warn: FileUser["warn"],
): Connection {
  // While others still commit to the deleted log, only the old connection can save their commits.
  if (old.isLogShared()) old.saveLog();
  else old.close();
  if (old.isLogShared()) throw logStillInUse(path);
  const connection = connect(driver, path);
  const message =
    `the write-ahead log of ${path} was deleted while in use, and the store has reconnected: ` +
    `do not read, copy or delete the database's files while it is open, and ${ONE_DRIVER}`;
  warn({ code: "sqliteLogDeleted", message });
  return connection;
}

function databaseGone(path: string): StoreError {
  return new StoreError(
    "damaged",
    `${path} was deleted, moved, replaced or overwritten while it was open`,
    "move it back, or stop every scheduler on it, remove its -wal and -shm files and start again",
  );
}
