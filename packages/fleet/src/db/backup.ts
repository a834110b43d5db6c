import { execFile } from "node:child_process";
import { createReadStream, rmSync } from "node:fs";
import { open, statfs } from "node:fs/promises";
import { dirname } from "node:path";
import type { Readable } from "node:stream";
import { promisify } from "node:util";
import { StoreError } from "@mesh/scheduler";
import { dialectOf } from "./dialect.ts";
import type { Database } from "./tables.ts";

/**
 * Copies a snapshot of a database. It runs in a child process, because a large copy would block the
 * event loop.
 */
const COPY = `const [from, to] = process.argv.slice(1);
const { DatabaseSync } = require("node:sqlite");
const database = new DatabaseSync(from);
database.exec("pragma busy_timeout = 10000");
database.prepare("vacuum into ?").run(to);
database.close();`;

const copyOf = (file: string): string => `${file}-copy`;

/**
 * Removes the copy, including one left by a killed server. The caller must hold the file's lock.
 */
export function removeCopy(file: string): void {
  for (const end of ["", "-journal"]) rmSync(copyOf(file) + end, { force: true });
}

const last = new WeakMap<Database, Promise<unknown>>();

/** Returns a copy of the whole database, secrets included, without blocking writers. */
export async function backUp(
  database: Database,
): Promise<{ readonly bytes: number; readonly content: Readable }> {
  dialectOf(database).requireBackupSupport();
  // Backups run one at a time and share a file name, so a crash leaves at most one file behind.
  const copy = Promise.resolve(last.get(database))
    .catch(() => undefined)
    .then(() => makeCopy(database));
  last.set(database, copy);
  return copy;
}

/** The disk space that a copy must leave free, because a full disk would stop the server. */
const LEFT_BYTES = 16 * 1024 ** 2;

async function makeCopy(database: Database) {
  const text = `select file, (page_count - freelist_count) * page_size as bytes
    from pragma_database_list, pragma_page_count, pragma_freelist_count, pragma_page_size
    where seq = 0`;
  const [row] = await database.exec(text, []);
  const { file, bytes } = row as { file: string; bytes: number };
  const copy = copyOf(file);
  removeCopy(file);
  const { bavail, bsize } = await statfs(dirname(file));
  if (bavail * bsize < bytes + LEFT_BYTES) {
    const needed = `${Math.ceil((bytes + LEFT_BYTES) / 1024 ** 2)} MiB`;
    const reason = "not enough disk space in the data folder";
    throw new StoreError("full", reason, `free ${needed}`);
  }
  await (await open(copy, "w", 0o600)).close();
  try {
    await promisify(execFile)(process.execPath, ["-e", COPY, file, copy]);
    const handle = await open(copy);
    const { size } = await handle.stat();
    return { bytes: size, content: createReadStream(copy, { fd: handle }) };
  } finally {
    // The open handle stays readable.
    removeCopy(file);
  }
}
