import { StoreError } from "../../model/errors.ts";
import type { SqliteDriver } from "./driver.ts";
import { explained, isBusy } from "./errors.ts";
import { descriptorsOf, holdsWriteLock, inodeAt, isSameInode, realPath } from "./inodes.ts";

/** Keeps other processes' schedulers off a database. It ends with the process. */
export interface Lock {
  /** Takes the lock again if it was lost. Throws if another process has taken it meanwhile. */
  renew(): void;
  close(): void;
}

export const IN_MEMORY = ":memory:";

/** Locks the database at a real path, through a separate file so that others can still write. */
export function takeLock(Driver: SqliteDriver, path: string): Lock {
  if (path === IN_MEMORY) return { renew: () => undefined, close: () => undefined };
  // Asking SQLite would release a lock that this process holds through another driver.
  if (descriptorsOf(inodeAt(lockFileOf(path))).some(holdsWriteLock)) throw usedByThisProcess(path);
  let current: ReturnType<typeof acquire> | undefined = acquire(Driver, path);
  const close = (): void => {
    current?.connection.close();
    current = undefined;
  };
  return {
    renew() {
      if (current?.isIntact()) return;
      close();
      current = acquire(Driver, path);
    },
    close,
  };
}

export function usedByThisProcess(path: string): StoreError {
  const help = "stop the scheduler, or close the store or lock, that has it open";
  return new StoreError("inUse", `this process already uses ${path}`, help);
}

const lockFileOf = (path: string) => `${realPath(path)}-lock`;

function acquire(Driver: SqliteDriver, path: string) {
  const file = lockFileOf(path);
  let connection: InstanceType<SqliteDriver> | undefined;
  try {
    connection = new Driver(file);
    connection.exec("pragma busy_timeout = 0; pragma locking_mode = exclusive; begin exclusive");
  } catch (error) {
    connection?.close();
    if (!isBusy(error)) throw explained(error);
    const help = "use PostgreSQL for several processes, or end the other one";
    throw new StoreError("inUse", `another process uses ${path}`, help, error);
  }
  const inode = inodeAt(file);
  const descriptors = descriptorsOf(inode).filter(holdsWriteLock);
  // Deleting the file ends the lock, and so does reading it anywhere in this process.
  const isIntact = () => isSameInode(inodeAt(file), inode) && descriptors.every(holdsWriteLock);
  return { connection, isIntact };
}
