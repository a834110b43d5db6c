// The setups in which a database is safe with one process, but can be corrupted by several.

import { statfsSync } from "node:fs";
import { dirname } from "node:path";
import { type SqliteDriver, withScratch } from "./driver.ts";
import { query } from "./statement.ts";

export interface SharingHazard {
  readonly reason: string;
  readonly help: string;
}

/** Linux's numbers for the file systems NFS, SMB, CIFS and SMB2. */
const NETWORK_TYPES = [0x6969, 0x517b, 0xff534d42, 0xfe534d42];
/** The first patch release without the WAL-reset bug, by minor version, up to 3.51. */
const FIXED_PATCH: Readonly<Record<number, number>> = { 44: 6, 50: 7, 51: 3 };

/** Why this process must not share the database at `path`, or undefined if it may. */
export function sharingHazard(driver: SqliteDriver, path: string): SharingHazard | undefined {
  const [row] = withScratch(driver, (scratch) => query(scratch, "select sqlite_version() as name"));
  return hazardOf(String(row?.name), fileSystemOf(path));
}

/** The hazard of a SQLite version, or of a file system with this `statfs` type. */
export function hazardOf(version: string, fileSystem: number): SharingHazard | undefined {
  if (hasWalResetBug(version)) {
    return {
      reason: `SQLite ${version} has the WAL-reset bug, which can corrupt a shared database`,
      help:
        "give every process SQLite 3.51.3 or later: upgrade the runtime or the store's driver, " +
        "or the system's SQLite if they are built against it",
    };
  }
  if (!NETWORK_TYPES.includes(fileSystem)) return undefined;
  return {
    reason: "machines cannot share a write-ahead log on a network file system",
    help: "move the file to a local disk, or use PostgreSQL",
  };
}

/**
 * Whether this version of SQLite can corrupt a database if one process starts a checkpoint while
 * another resets the write-ahead log: https://sqlite.org/wal.html#walresetbug
 */
export function hasWalResetBug(version: string): boolean {
  const [major, minor = 0, patch = 0] = version.split(".").map(Number);
  return major === 3 && minor <= 51 && patch < (FIXED_PATCH[minor] ?? Infinity);
}

function fileSystemOf(path: string): number {
  try {
    return statfsSync(dirname(path)).type >>> 0;
  } catch {
    // Opening the file reports a missing folder.
    return 0;
  }
}
