import { StoreError } from "../../errors/errors.ts";
import { realTimers } from "../../model/real-timers.ts";
import type { NewsListener, StoreWarning } from "../notifications.ts";
import type { Commits, Contended } from "./commits.ts";
import { groupCommits, hasTimedOut, untilFree } from "./commits.ts";
import { type Connection, connect, logStillInUse } from "./connection.ts";
import type { SqliteDriver } from "./driver.ts";
import { IN_MEMORY, type Lock, type LockMode, takeLock } from "./lock.ts";
import { checkMigrated, migrateSqlite } from "./migrate.ts";
import type { SqliteDatabase } from "./statement.ts";
import { execEach, query } from "./statement.ts";

/** A store that has a file open. */
export interface FileUser {
  readonly notify: NewsListener;
  warn(warning: StoreWarning): void;
  /** Whether anybody receives the warnings. If not, the store fails instead of warning. */
  canWarn(): boolean;
}

/** How a store opens its file. */
export interface OpenMode {
  readonly lock: LockMode;
  /** Whether opening may create or migrate the tables. If false, opening writes nothing. */
  readonly mayMigrate: boolean;
  /** Resolves when the next group of statements may run; by default after pending I/O. */
  readonly pause?: (() => Promise<void>) | undefined;
}

/** The lock, connection and commit queue that all stores of a process share for one file. */
export interface OpenFile {
  readonly driver: SqliteDriver;
  readonly lock: LockMode;
  readonly users: Set<FileUser>;
  /** Resolves when the tables are up to date. */
  readonly ready: Promise<void>;
  readonly commits: Commits;
  readonly isAlone: Lock["isAlone"];
  /**
   * A number that changes with each commit of another connection. Undefined if it is unreadable.
   */
  dataVersion(): number | undefined;
  /** Throws unless a write on another connection of the same driver would reach the disk. */
  verify(): void;
  /**
   * Closes the file if it was deleted, so that a new database can be opened at the same path. Calls
   * of the stores that had it open keep failing.
   */
  closeIfDeleted(): void;
  /** Removes a store from `users`, and closes the file if that store was the last. */
  leave(user: FileUser): void;
}

/**
 * The global key of the open files. Raise its number when `OpenFile` or the schema changes, because
 * another release in the same process must not share them.
 */
const REGISTRY = /* @__PURE__ */ Symbol.for("@mesh/scheduler/sqlite-files/5");
/** How often an idle store checks its lock and its log. */
const CHECK_MS = 1_000;
const FIND_CLAIMED = `select 1 from mesh_jobs where lease_expires_at > 0
  union all select 1 from mesh_jobs where reserved_until > 0 limit 1`;
/** Expires all leases and reservations, whose processes are dead. Remote assignments stay valid. */
const FREE_CLAIMED = [
  "update mesh_jobs set lease_expires_at = 0 where lease_expires_at is not null",
  "update mesh_jobs set reserved_until = 0 where reserved_until is not null",
];
const ONE_DRIVER = "pass the driver that your service uses: sqliteStore(file, { driver })";

/** The open files by real path. They are global, so that they survive a reload of this module. */
export function openFiles(): Map<string, OpenFile> {
  const global = globalThis as { [REGISTRY]?: Map<string, OpenFile> };
  global[REGISTRY] ??= new Map();
  return global[REGISTRY];
}

export function openFile(
  driver: SqliteDriver,
  path: string,
  mode: OpenMode,
  first: FileUser,
): OpenFile {
  const users = new Set([first]);
  const lock = takeLock(driver, path, mode.lock);
  const warn = (warning: StoreWarning): void => {
    for (const user of users) user.warn(warning);
  };
  const canWarn = () => [...users].some((user) => user.canWarn());
  const guarded = guardedConnection(driver, path, lock, { warn, canWarn });
  const contended: Contended = {
    connection: guarded.writable,
    isLockedHere: () => guarded.current()?.isLockedHere() === true,
    announceWait: lock.touch,
    hasWaiter: lock.wasTouched,
  };
  const commits = groupCommits(contended, mode.pause);
  const prepareTables = (): void => {
    const { database } = guarded.writable();
    const finish = (): void => freeClaimed(database, lock);
    if (mode.mayMigrate) migrateSqlite(database, path, { isAlone: lock.isAlone, finish });
    else checkMigrated(database, path);
  };
  const check = (): void => {
    try {
      if (commits.isIdle()) contended.connection();
    } catch {
      // The next call meets the same error and reports it.
    }
  };
  // A timer would keep a database in memory from being collected, which a test never closes.
  const timer = path === IN_MEMORY ? undefined : realTimers.setInterval(check, CHECK_MS).unref();
  const close = (): void => {
    if (openFiles().get(path) === file) openFiles().delete(path);
    realTimers.clearInterval(timer);
    guarded.close();
  };
  const file: OpenFile = {
    driver,
    lock: mode.lock,
    users,
    ready: untilFree(prepareTables, (since) => {
      contended.announceWait();
      return hasTimedOut(contended, since);
    }),
    commits,
    isAlone: lock.isAlone,
    dataVersion() {
      try {
        return guarded.current()?.dataVersion();
      } catch {
        return undefined;
      }
    },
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

/**
 * Expires all leases and reservations if no other process has the file open, because their holders
 * must be dead. Call it in a write transaction, so that a process that starts now cannot claim yet.
 */
function freeClaimed(database: SqliteDatabase, lock: Lock): void {
  if (query(database, FIND_CLAIMED).length > 0 && lock.isAlone()) execEach(database, FREE_CLAIMED);
}

/** Holds the lock and a connection, and restores either when it is lost. */
function guardedConnection(
  driver: SqliteDriver,
  path: string,
  lock: Lock,
  { warn, canWarn }: Omit<FileUser, "notify">,
) {
  let connection: Connection | undefined;
  let isClosed = false;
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
    current: () => connection,
    verify(): void {
      if (connection !== undefined) intact();
    },
    writable(): Connection {
      const current = intact();
      if (current.hasSecondCopy()) {
        const reason = `a second copy of SQLite in this process has ${path} open`;
        throw new StoreError("inUse", reason, `${ONE_DRIVER}, or give the store a file of its own`);
      }
      if (!canWarn() || !current.hasLostLock()) return current;
      const message = `this process read or copied ${path}, which released SQLite's locks`;
      warn({ code: "sqliteLocksReleased", message: `${message}: back it up with VACUUM INTO` });
      current.close();
      connection = connect(driver, path);
      return connection;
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
