import type { DatabaseSync } from "node:sqlite";

/** Returns a direct connection to a SQLite file, with the same copy of SQLite as the store's. */
export function openSqlite(file: string): DatabaseSync {
  // tsup would strip the `node:` prefix from an import, and this module exists only with it.
  return new (process.getBuiltinModule("node:sqlite").DatabaseSync)(file);
}
