import { linkSync, rmSync, statfsSync } from "node:fs";
import type { DatabaseSync } from "node:sqlite";

// Keeps disk space for the journal, so that an agent can report a full disk and free it. The room
// is inside SQLite's file and log, where a Job that is filling the disk cannot take it.

/** Room for the records of some hours, without much output. */
const ROOM_BYTES = 4 * 1024 * 1024;
const IN_MEMORY = ":memory:";

/** Grows the file and its log as far as the disk allows, and frees the new pages. */
export function reserveRoom(database: DatabaseSync, file: string): void {
  if (file === IN_MEMORY) return;
  const { bavail, bsize } = statfsSync(file);
  // A log whose pages do not fit into the file could never be emptied.
  const canGrow = bavail * bsize > 3 * ROOM_BYTES;
  const bytes = canGrow ? ROOM_BYTES : Math.min(ROOM_BYTES, 0.9 * freeBytes(database));
  try {
    database.exec(`insert or replace into entries
        values ('meta', 'room', hex(zeroblob(${Math.floor(bytes / 2)})));
      delete from entries where kind = 'meta' and key = 'room';
      pragma wal_checkpoint(restart)`);
  } catch {
    // The log keeps what it has got.
  }
}

/** Reserves room again once records have taken half of it. */
export function restoreRoom(database: DatabaseSync, file: string): void {
  if (freeBytes(database) < ROOM_BYTES / 2) reserveRoom(database, file);
}

/** SQLite deletes its log on closing. A second name keeps that space until the next start. */
export function keepRoomOfLog(file: string): void {
  try {
    if (file !== IN_MEMORY) linkSync(`${file}-wal`, `${file}-room`);
  } catch {
    // Some file systems have no hard links.
  }
}

export function releaseRoomOfLog(file: string): void {
  try {
    rmSync(`${file}-room`, { force: true });
  } catch {
    // Opening the journal reports a folder that cannot be written.
  }
}

function freeBytes(database: DatabaseSync): number {
  const text =
    "select freelist_count * page_size as bytes from pragma_freelist_count, pragma_page_size";
  return Number(database.prepare(text).get()?.bytes);
}
