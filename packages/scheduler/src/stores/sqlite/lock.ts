// Schedulers hold a shared lock on the file `FILE-lock`. A program that needs the database to
// itself holds that lock exclusively: a fleet's server, `lockSqlite`, a process with a
// `SharingHazard`, and releases that allowed only one process.

import { statSync, utimesSync } from "node:fs";
import { StoreError } from "../../errors/errors.ts";
import type { SqliteDriver } from "./driver.ts";
import { explained, isBusy } from "./errors.ts";
import { descriptorsOf, holdsLock, inodeAt, isSameInode, realPath } from "./inodes.ts";
import { type SharingHazard, sharingHazard } from "./sharing.ts";
import { execEach } from "./statement.ts";

export type LockMode = "shared" | "exclusive";

interface LockRequest {
  readonly mode: LockMode;
  /** Why the lock is exclusive although the store asked for a shared one. */
  readonly hazard?: SharingHazard | undefined;
}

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
  close(): void;
}

export const IN_MEMORY = ":memory:";

const NO_LOCK: Lock = {
  renew() {},
  isAlone: () => true,
  touch() {},
  wasTouched: () => false,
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
  const hazard = mode === "shared" ? sharingHazard(Driver, path) : undefined;
  const request: LockRequest = { mode: hazard ? "exclusive" : mode, hazard };
  let current: ReturnType<typeof acquire> | undefined = acquire(Driver, path, request);
  const close = (): void => {
    current?.connection.close();
    current = undefined;
  };
  const renew = (): void => {
    if (current?.isIntact()) return;
    close();
    current = acquire(Driver, path, request);
  };
  return {
    renew,
    isAlone() {
      if (request.mode === "exclusive") return true;
      close();
      try {
        acquire(Driver, path, { mode: "exclusive" }).connection.close();
        return true;
      } catch {
        return false;
      } finally {
        renew();
      }
    },
    touch() {
      try {
        utimesSync(file, Date.now() / 1000, Date.now() / 1000);
      } catch {
        // Only the file's owner may set its time. Without the signal, this process still gets the
        // write lock whenever that is free.
      }
    },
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

const STATEMENTS: Readonly<Record<LockMode, readonly string[]>> = {
  shared: ["begin", "select 1 from sqlite_master"],
  exclusive: ["pragma locking_mode = exclusive", "begin exclusive"],
};

function acquire(Driver: SqliteDriver, path: string, request: LockRequest) {
  const file = lockFileOf(path);
  let connection: InstanceType<SqliteDriver> | undefined;
  try {
    connection = new Driver(file);
    execEach(connection, ["pragma busy_timeout = 0", ...STATEMENTS[request.mode]]);
  } catch (error) {
    connection?.close();
    throw isBusy(error) ? usedByAnotherProcess(path, request, error) : explained(error);
  }
  const inode = inodeAt(file);
  const descriptors = descriptorsOf(inode).filter(holdsLock);
  // Deleting the file ends the lock, and so does reading it anywhere in this process.
  const isIntact = () => isSameInode(inodeAt(file), inode) && descriptors.every(holdsLock);
  return { connection, isIntact };
}

function usedByAnotherProcess(
  path: string,
  { mode, hazard }: LockRequest,
  cause: unknown,
): StoreError {
  const reason = `another process uses ${path}`;
  if (hazard) return new StoreError("inUse", `${reason}, and ${hazard.reason}`, hazard.help, cause);
  if (mode === "exclusive") {
    return new StoreError("inUse", reason, "stop every other process that has it open", cause);
  }
  const help =
    "stop that process: it is an earlier release of @mesh/scheduler, a fleet server, " +
    "or one that uses lockSqlite, { exclusive: true } or a SQLite with the WAL-reset bug";
  return new StoreError("inUse", `${reason} exclusively`, help, cause);
}
