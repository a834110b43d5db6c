// What the operating system knows about SQLite's files. Nothing here opens one of them: closing
// any descriptor of a file releases every POSIX lock that the process holds on it.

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

/**
 * This process's descriptors of a file, deleted or not. It costs one `fstat` per open descriptor.
 */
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

/** The kernel's text about a descriptor, which lists its locks. It is empty except on Linux. */
const infoOf = (descriptor: number): string =>
  unlessFailing(() => readFileSync(`/proc/self/fdinfo/${descriptor}`, "utf8")) ?? "";

function unlessFailing<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
