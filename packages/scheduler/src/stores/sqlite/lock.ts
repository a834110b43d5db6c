// Schedulers hold a shared lock on the file `FILE-lock`. A program that needs the database to
// itself holds that lock exclusively: a fleet's server, `lockSqlite`, and releases that allowed
// only one process.

import { statSync, utimesSync } from "node:fs";
import { StoreError } from "../../model/errors.ts";
import type { SqliteDriver } from "./driver.ts";
import { explained, isBusy } from "./errors.ts";
import { descriptorsOf, holdsLock, type Inode, inodeAt, isSameInode, realPath } from "./inodes.ts";
import { execEach } from "./statement.ts";

export type LockMode = "shared" | "exclusive";

/** A lock on a database. The operating system releases it when the process ends. */
export interface Lock {
  /** Takes the lock again if it was lost. Throws if another process excludes this one now. */
  renew(): void;
  /**
   * Whether no other process holds the lock. The check releases the lock for a moment, so call it
   * only in a write transaction, which keeps other processes from checking at the same time.
   */
  isAlone(): boolean;
  /** Sets the lock file's timestamp, which tells others that a process waits to write. */
  touch(): void;
  wasTouched(withinMs: number): boolean;
  /**
   * Tells other processes that this one has opened the database, by setting the lock file's
   * timestamp. The timestamp is backdated, so that it is not mistaken for a `touch`.
   */
  announceOpen(): void;
  /** Whether another process has set the timestamp since `announceOpen`. */
  hasSeenOthers(): boolean;
  close(): void;
}

export const IN_MEMORY = ":memory:";

const OPEN_BACKDATE_MS = 1_000;

const NO_LOCK: Lock = {
  renew() {},
  isAlone: () => true,
  touch() {},
  wasTouched: () => false,
  announceOpen() {},
  hasSeenOthers: () => false,
  close() {},
};

/**
 * Locks the database at `path`. The lock is on a separate file, so other connections can still
 * write.
 */
export function takeLock(Driver: SqliteDriver, path: string, mode: LockMode): Lock {
  if (path === IN_MEMORY) return NO_LOCK;
  const file = lockFileOf(path);
  // Check descriptors first: opening and closing the lock file would release a lock that this
  // process holds through another driver.
  if (descriptorsOf(inodeAt(file)).some(holdsLock)) throw usedByThisProcess(path);
  let current: ReturnType<typeof acquire> | undefined = acquire(Driver, path, mode);
  const timestamp = timestampOf(file);
  const close = (): void => {
    current?.connection.close();
    current = undefined;
  };
  const renew = (): void => {
    if (current?.isIntact()) return;
    close();
    // A new lock file can get the inode number of the deleted one.
    if (inodeAt(file) === undefined) timestamp.forget();
    current = acquire(Driver, path, mode);
  };
  return {
    renew,
    isAlone() {
      if (mode === "exclusive") return true;
      close();
      try {
        acquire(Driver, path, "exclusive").connection.close();
        return true;
      } catch {
        return false;
      } finally {
        renew();
      }
    },
    touch: () => timestamp.set(Date.now()),
    announceOpen: () => timestamp.set(Date.now() - OPEN_BACKDATE_MS),
    hasSeenOthers: timestamp.wasSetByOthers,
    wasTouched(withinMs) {
      try {
        return Math.abs(Date.now() - statSync(file).mtimeMs) < withinMs;
      } catch {
        return false;
      }
    },
    close,
  };
}

export function usedByThisProcess(path: string): StoreError {
  const help = "stop the scheduler, or close the store or lock, that has it open";
  return new StoreError("inUse", `this process already uses ${path}`, help);
}

const lockFileOf = (path: string) => `${realPath(path)}-lock`;

/** Sets a file's modification time, and detects whether another process has set it. */
function timestampOf(file: string) {
  let known: Inode | undefined;
  let hasChanged = false;
  const wasSetByOthers = (): boolean => {
    if (hasChanged) return true;
    const current = inodeAt(file);
    hasChanged = isSameInode(current, known) && current?.mtimeNs !== known?.mtimeNs;
    known = current;
    return hasChanged;
  };
  return {
    wasSetByOthers,
    set(epochMs: number): void {
      const isTracked = !wasSetByOthers();
      try {
        utimesSync(file, epochMs / 1000, epochMs / 1000);
      } catch {
        // Only the file's owner may set its time. Without the signal, this process still gets the
        // write lock whenever that is free.
      }
      if (isTracked) known = inodeAt(file);
    },
    forget(): void {
      known = undefined;
    },
  };
}

const STATEMENTS: Readonly<Record<LockMode, readonly string[]>> = {
  shared: ["begin", "select 1 from sqlite_master"],
  exclusive: ["pragma locking_mode = exclusive", "begin exclusive"],
};

function acquire(Driver: SqliteDriver, path: string, mode: LockMode) {
  const file = lockFileOf(path);
  let connection: InstanceType<SqliteDriver> | undefined;
  try {
    connection = new Driver(file);
    execEach(connection, ["pragma busy_timeout = 0", ...STATEMENTS[mode]]);
  } catch (error) {
    connection?.close();
    throw isBusy(error) ? usedByAnotherProcess(path, mode, error) : explained(error);
  }
  const inode = inodeAt(file);
  const descriptors = descriptorsOf(inode).filter(holdsLock);
  // Deleting the file ends the lock, and so does reading it anywhere in this process.
  const isIntact = () => isSameInode(inodeAt(file), inode) && descriptors.every(holdsLock);
  return { connection, isIntact };
}

function usedByAnotherProcess(path: string, mode: LockMode, cause: unknown): StoreError {
  if (mode === "exclusive") {
    const help = "stop every other process that has it open";
    return new StoreError("inUse", `another process uses ${path}`, help, cause);
  }
  const help =
    "stop that process: it is an earlier release of @mesh/scheduler, a fleet server, " +
    "or one that uses lockSqlite or { exclusive: true }";
  return new StoreError("inUse", `another process uses ${path} exclusively`, help, cause);
}
