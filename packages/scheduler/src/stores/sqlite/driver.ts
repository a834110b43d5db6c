import { createRequire } from "node:module";
import { resolve } from "node:path";
import { StoreError } from "../../errors/errors.ts";
import { query, type SqliteDatabase } from "./statement.ts";

/**
 * `DatabaseSync` of `node:sqlite` or `@photostructure/sqlite`, `Database` of `bun:sqlite`, or
 * `better-sqlite3` itself.
 */
export type SqliteDriver = new (file: string) => SqliteDatabase;

const PACKAGES = ["@photostructure/sqlite", "better-sqlite3"];

/**
 * Returns the driver that the process has already loaded, or else the runtime's own. Each driver
 * contains its own copy of SQLite, and copies in one process ignore each other's locks.
 */
export function defaultDriver(): SqliteDriver {
  const { moduleLoadList } = process as { moduleLoadList?: readonly string[] };
  if (moduleLoadList?.includes("NativeModule sqlite")) return builtInDriver();
  const files = Object.keys(createRequire(resolve("index.js")).cache);
  for (const name of PACKAGES) {
    const file = files.find((path) =>
      path.replaceAll("\\", "/").includes(`/node_modules/${name}/`),
    );
    if (file === undefined) continue;
    // Resolved from the loaded file, because several versions may be installed.
    const module = createRequire(file)(name);
    return checkedDriver(module.DatabaseSync ?? module);
  }
  return builtInDriver();
}

/** Returns the runtime's own driver: `bun:sqlite` under Bun, and `node:sqlite` elsewhere. */
export function builtInDriver(): SqliteDriver {
  // The built-in driver lets Mesh install without a compiler or a native package.
  const [name, className] =
    "Bun" in globalThis ? ["bun:sqlite", "Database"] : ["node:sqlite", "DatabaseSync"];
  // Jest and bundlers cannot resolve an import of a built-in module that exists only with a prefix.
  const module = process.getBuiltinModule(name) as Record<string, SqliteDriver> | undefined;
  const Driver = module?.[className];
  if (Driver !== undefined) return Driver;
  const help = "run Node.js without --no-experimental-sqlite, or pass { driver }";
  throw new StoreError("noDriver", `this runtime has no ${name}`, help);
}

/** Checks the driver with a test query and returns it. Some load their native code only then. */
export function checkedDriver(Driver: SqliteDriver): SqliteDriver {
  try {
    withScratch(Driver, (scratch) => query(scratch, "select 1"));
    return Driver;
  } catch (error) {
    const reason = `the SQLite driver does not work: ${(error as Error).message}`;
    const help =
      "omit the driver, or pass the database class of better-sqlite3 or @photostructure/sqlite, " +
      "built for this Node.js";
    throw new StoreError("noDriver", reason, help, error);
  }
}

/** Calls `body` with an empty in-memory database. */
export function withScratch<T>(Driver: SqliteDriver, body: (scratch: SqliteDatabase) => T): T {
  const scratch = new Driver(":memory:");
  try {
    return body(scratch);
  } finally {
    scratch.close();
  }
}

/**
 * Whether a connection uses the same copy of the SQLite library as the driver. Comparing classes is
 * unreliable, because they get wrapped and reloaded. The soft heap limit is global to one copy, so
 * this changes it through the driver and checks whether the connection sees the change.
 */
export function isSameCopy(Driver: SqliteDriver, connection: SqliteDatabase): boolean {
  const limitOf = (database: SqliteDatabase) =>
    Number(query(database, "pragma soft_heap_limit")[0]?.soft_heap_limit);
  return withScratch(Driver, (scratch) => {
    const limit = limitOf(scratch);
    if (limitOf(connection) !== limit) return false;
    scratch.exec(`pragma soft_heap_limit = ${limit === 0 ? Number.MAX_SAFE_INTEGER : limit - 1}`);
    try {
      return limitOf(connection) !== limit;
    } finally {
      scratch.exec(`pragma soft_heap_limit = ${limit}`);
    }
  });
}

export function openReadOnly(driver: SqliteDriver, file: string): SqliteDatabase {
  const Driver = driver as new (file: string, options: object) => SqliteDatabase;
  // `better-sqlite3` (which has `table`) and `bun:sqlite` (`fileControl`) spell it `readonly`.
  const isLowerCase = "table" in Driver.prototype || "fileControl" in Driver.prototype;
  return new Driver(file, isLowerCase ? { readonly: true } : { readOnly: true });
}
