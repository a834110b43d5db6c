import { performance } from "node:perf_hooks";
import { StoreError } from "../../errors/errors.ts";
import type { Row } from "../database.ts";
import { openReadOnly, type SqliteDriver } from "./driver.ts";
import {
  descriptorsOf,
  holdsLock,
  holdsWriteLock,
  type Inode,
  inodeAt,
  inodeOf,
  isSameInode,
  lacksHeader,
} from "./inodes.ts";
import { execEach, prepare, query, type Send, type SqliteDatabase } from "./statement.ts";

// This file detects a deleted write-ahead log. A connection that believes it is the last one
// deletes the log when it closes. It can be wrong if it runs on a second copy of SQLite in this
// process, or if this process has lost its POSIX locks. The other connections then keep committing
// to the deleted log without an error.

/** A connection in WAL mode that knows which files it has opened. */
export interface Connection {
  readonly database: SqliteDatabase;
  all(text: string, values: readonly unknown[]): readonly Row[];
  /** Whether the path still leads to the database that was opened. */
  hasDatabase(): boolean;
  /** Whether the paths of the write-ahead log and its index still lead to the opened files. */
  hasLog(): boolean;
  /** Whether the lock that keeps other processes from deleting the log has been released. */
  hasLostLock(): boolean;
  /** Copies a deleted log into the database. Returns whether every commit is now on disk. */
  saveLog(): boolean;
  /** Whether other connections of this process use the deleted log. Also works after `close`. */
  isLogShared(): boolean;
  /** Empties a log that has grown too large, unless another connection is using it. */
  limitLog(): void;
  /** A number that changes with each commit of another connection. */
  dataVersion(): number;
  /** Whether a connection of this process holds the write lock. Only Linux can tell. */
  isLockedHere(): boolean;
  /** Whether another copy of the SQLite library in this process has the file open. */
  hasSecondCopy(): boolean;
  close(): void;
}

/**
 * The length of the write-ahead log, about 12 MB, at which SQLite checkpoints it. It is three times
 * SQLite's default: commits keep changing the same index pages, so rarer checkpoints copy far fewer
 * pages.
 */
const CHECKPOINT_PAGES = 3_000;
/** A log beyond this size has missed its checkpoints. */
const MAX_LOG_BYTES = 16 * 2 ** 20;
/** Changes to a file within this time may get the same timestamp. */
const TIMESTAMP_RESOLUTION_MS = 20;

export function connect(Driver: SqliteDriver, path: string): Connection {
  const database = new Driver(path);
  let reader: SqliteDatabase | undefined;
  try {
    // SQLite's own wait for a lock would block the event loop.
    execEach(database, [
      "pragma busy_timeout = 0",
      "pragma journal_mode = wal",
      "pragma synchronous = full",
      "pragma cache_size = -16000",
      `pragma wal_autocheckpoint = ${CHECKPOINT_PAGES}`,
      "pragma schema_version",
    ]);
    // The file name is empty for an in-memory database.
    const file = String(query(database, "pragma database_list")[0]?.file);
    if (file !== "") {
      reader = openReadOnly(Driver, file);
      execEach(reader, ["pragma busy_timeout = 0", "pragma schema_version"]);
      // If the log's index is missing, it was deleted while another connection of this process has
      // it open. SQLite has then given that deleted index to the new connection too.
      if (inodeAt(`${file}-wal`) && !inodeAt(`${file}-shm`)) throw logStillInUse(file);
    }
    return connectionOver(database, reader, file);
  } catch (error) {
    database.close();
    reader?.close();
    throw error;
  }
}

export function logStillInUse(file: string): StoreError {
  return new StoreError(
    "inUse",
    `the write-ahead log of ${file} was deleted, and a connection of this process still uses it`,
    "close your own connections to the file, then open them again with the store's driver",
  );
}

/**
 * Wraps an open database as a `Connection`. `reader` is a read-only connection that is never
 * queried. It cannot delete the write-ahead log, so closing it last preserves the log.
 */
function connectionOver(
  database: SqliteDatabase,
  reader: SqliteDatabase | undefined,
  file: string,
): Connection {
  const at = (suffix: string) => (file === "" ? undefined : inodeAt(file + suffix));
  const [main, log, index] = ["", "-wal", "-shm"].map(at);
  const statements = new Map<string, Send>();
  const descriptors = descriptorsOf(main);
  const locked = descriptors.filter(holdsLock);
  const isOverwritten = (one: number) => lacksHeader(one) && isSameInode(inodeOf(one), main);
  const hasDatabase = () => isSameInode(at(""), main) && !descriptors.some(isOverwritten);
  const indexDescriptors = descriptorFinder(() => at("-shm"));
  const hasSecondCopy = () => indexDescriptors().length > 1;
  let isOpen = true;
  let logBytes = 0;
  const hasLog = (): boolean => {
    const current = at("-wal");
    logBytes = Number(current?.size ?? 0);
    return isOpen && isSameInode(current, log) && isSameInode(at("-shm"), index);
  };
  const all: Connection["all"] = (text, values) => {
    const send = statements.get(text) ?? prepare(database, text);
    statements.set(text, send);
    return send(values);
  };
  const saveLog = (): boolean => {
    const current = at("-wal");
    // If a new log has been written, copying pages from the deleted one would corrupt the database.
    const isSuperseded = current !== undefined && current.size > 0 && !isSameInode(current, log);
    if (!isOpen || isSuperseded || !hasDatabase()) return false;
    const [result] = query(database, "pragma wal_checkpoint(passive)");
    return result?.busy === 0 && result.log === result.checkpointed;
  };
  return {
    database,
    all,
    hasDatabase,
    hasLog,
    hasLostLock: () => !locked.every(holdsLock),
    saveLog,
    isLogShared() {
      if (isOpen) return descriptorsOf(log).length > [database, reader].length;
      // A new file may have reused the inode number.
      return [log, index].flatMap(descriptorsOf).some((one) => inodeOf(one)?.nlink === 0n);
    },
    limitLog() {
      // SQLite resets the log only if nobody has written during a checkpoint. Automatic checkpoints
      // do not hold the write lock, so next to a busy process the log would grow without limit.
      if (logBytes > MAX_LOG_BYTES) query(database, "pragma wal_checkpoint(truncate)");
    },
    dataVersion: () => Number(all("pragma data_version", [])[0]?.data_version),
    isLockedHere: () => indexDescriptors().some(holdsWriteLock),
    hasSecondCopy,
    close() {
      if (!isOpen) return;
      const ownsLog = hasDatabase() && hasLog() && !hasSecondCopy();
      if (!hasLog()) saveLog();
      isOpen = false;
      for (const send of statements.values()) send.finalize();
      statements.clear();
      for (const one of ownsLog ? [reader, database] : [database, reader]) one?.close();
    },
  };
}

/**
 * Returns a function that lists this process's descriptors of the log's index (`-shm`): one for
 * each copy of SQLite. A second copy rebuilds the index when it opens it, so the costly search is
 * repeated only when the index has a new timestamp.
 */
function descriptorFinder(currentIndex: () => Inode | undefined): () => readonly number[] {
  let descriptors: readonly number[] = [];
  let timestamp: bigint | undefined;
  let changedAt = 0;
  let searchedAt = 0;
  return () => {
    const index = currentIndex();
    if (index?.mtimeNs !== timestamp) {
      timestamp = index?.mtimeNs;
      changedAt = performance.now();
    }
    if (searchedAt < changedAt + TIMESTAMP_RESOLUTION_MS) {
      searchedAt = performance.now();
      descriptors = descriptorsOf(index);
    } else if (descriptors.length > 1) {
      descriptors = descriptors.filter((one) => isSameInode(inodeOf(one), index));
    }
    return descriptors;
  };
}
