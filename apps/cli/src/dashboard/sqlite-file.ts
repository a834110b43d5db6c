import { statSync } from "node:fs";
import type { DatabaseSync } from "node:sqlite";
import { isStoreError } from "@mesh/scheduler";
import { internalOf } from "@mesh/scheduler/internal";
import { sqliteStore } from "@mesh/scheduler/sqlite";
import { cannot } from "../errors/command-error.ts";
import { type Source, versionError } from "./source.ts";

// tsup would strip the `node:` prefix from an import, and this module exists only with it.
const sqlite = process.getBuiltinModule("node:sqlite");

const CREATE = "check the path, or start your service once to create the tables";
const NOT_A_DATABASE = 26;

/** A SQLite file that a service has created. Opening it writes nothing to the database. */
export function sqliteSource(file: string): Source {
  const store = internalOf(sqliteStore(file, { migrate: false }));
  return {
    label: file,
    async open(isReadOnly) {
      checkTables(file);
      // Opening checks the version of the tables.
      await store.open().catch((error: unknown) => {
        throw explain(error, file);
      });
      await store.close();
      return { store, readOnlyReason: isReadOnly ? "--read-only" : undefined };
    },
    close: async () => undefined,
  };
}

/** A store would create a lock file beside any file, and change the journal mode of a database. */
function checkTables(file: string): void {
  const tables = listTables(file);
  if (!tables.includes("mesh_jobs")) {
    throw cannot("schema.missing", `${file} has no Mesh tables`, CREATE);
  }
  if (tables.includes("mesh_fleet_steps")) {
    const help = "open the server's URL in a browser: it serves its own dashboard";
    throw cannot("schema.fleet", `${file} belongs to a fleet server`, help);
  }
}

function listTables(file: string): readonly unknown[] {
  let database: DatabaseSync | undefined;
  try {
    if (!statSync(file).isFile()) throw new Error("it is not a file");
    database = new sqlite.DatabaseSync(file, { timeout: 5_000 });
    const rows = database.prepare("select name from sqlite_master where type = 'table'").all();
    return rows.map(({ name }) => name);
  } catch (error) {
    const { code, errcode, message } = error as NodeJS.ErrnoException & { errcode?: number };
    if (code === "ENOENT") throw cannot("database.missing", `${file} does not exist`, CREATE);
    const reason = errcode === NOT_A_DATABASE ? "it is not a SQLite database" : message;
    const help = "pass the file that your service gives to sqliteStore, and run as its user";
    throw cannot("database.unusable", `cannot open ${file}: ${reason}`, help);
  } finally {
    database?.close();
  }
}

function explain(error: unknown, file: string): unknown {
  if (!isStoreError(error)) return error;
  return versionError(error.code, file) ?? cannot("database.unusable", error.reason, error.help);
}
