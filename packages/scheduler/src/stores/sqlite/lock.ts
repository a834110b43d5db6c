import {
  type BigIntStats,
  existsSync,
  fstatSync,
  readdirSync,
  readFileSync,
  readSync,
  realpathSync,
  statSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { StoreError } from "../../model/errors.ts";
import type { SqliteDriver } from "./driver.ts";
import { explained, isBusy } from "./errors.ts";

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

// What the operating system knows about SQLite's files. Nothing here opens one of them: closing
// any descriptor of a file releases every POSIX lock that the process holds on it.

export type Inode = BigIntStats;

/** The absolute path without symbolic links, also of a file that does not exist yet. */
export function realPath(file: string): string {
  if (existsSync(file)) return realpathSync.native(file);
  const folder = dirname(file);
  return existsSync(folder) ? join(realpathSync.native(folder), basename(file)) : file;
}

export const inodeAt = (path: string): Inode | undefined =>
  unlessFailing(() => statSync(path, { bigint: true }));

export const isSameInode = (a: Inode | undefined, b: Inode | undefined): boolean =>
  a?.ino === b?.ino && a?.dev === b?.dev;

/** This process's descriptors of a file, deleted or not. Costs one call per open descriptor. */
export function descriptorsOf(inode: Inode | undefined): readonly number[] {
  if (inode === undefined) return [];
  const folder = process.platform === "linux" ? "/proc/self/fd" : "/dev/fd";
  const all = unlessFailing(() => readdirSync(folder).map(Number)) ?? [];
  return all.filter((descriptor) => isSameInode(inodeOf(descriptor), inode));
}

export const inodeOf = (descriptor: number): Inode | undefined =>
  unlessFailing(() => fstatSync(descriptor, { bigint: true }));

const HEADER = "SQLite format 3\0";

/** Whether the file can be read through the descriptor, and does not begin like a database. */
export function lacksHeader(descriptor: number): boolean {
  const start = Buffer.alloc(HEADER.length);
  const bytes = unlessFailing(() => readSync(descriptor, start, 0, start.length, 0));
  return bytes !== undefined && start.toString() !== HEADER;
}

export const holdsLock = (descriptor: number): boolean => /^lock:/m.test(infoOf(descriptor));

export const holdsWriteLock = (descriptor: number): boolean =>
  /^lock:.* WRITE /m.test(infoOf(descriptor));

/** Lists the locks held through a descriptor. Only Linux has this; elsewhere it is empty. */
const infoOf = (descriptor: number): string =>
  unlessFailing(() => readFileSync(`/proc/self/fdinfo/${descriptor}`, "utf8")) ?? "";

function unlessFailing<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
