import { createRequire } from "node:module";
import { resolve } from "node:path";
import { StoreError } from "../../errors/errors.ts";
import { query, type SqliteDatabase } from "./statement.ts";

/**
 * `DatabaseSync` of `node:sqlite` or `@photostructure/sqlite`, `Database` of `bun:sqlite`, or
 * `better-sqlite3` itself.
 */
export type SqliteDriver = new (file: string) => SqliteDatabase;

const BUILTIN = "Bun" in globalThis ? "bun:sqlite" : "node:sqlite";
/** The first patch release without the WAL-reset bug, by minor version, up to 3.51. */
const FIXED_PATCH: Readonly<Record<number, number>> = { 44: 6, 50: 7, 51: 3 };
/**
 * The drivers to try. The built-in one comes first, because a package may be built for another
 * Node.js, unless it has the WAL-reset bug.
 */
const DRIVERS =
  BUILTIN === "node:sqlite" && hasWalResetBug(process.versions.sqlite ?? "")
    ? ["@photostructure/sqlite", BUILTIN, "better-sqlite3"]
    : [BUILTIN, "@photostructure/sqlite", "better-sqlite3"];

/**
 * Whether this version of SQLite can corrupt a database if one process starts a checkpoint while
 * another resets the write-ahead log: https://sqlite.org/wal.html#walresetbug
 */
export function hasWalResetBug(version: string): boolean {
  const [major, minor = 0, patch = 0] = version.split(".").map(Number);
  return major === 3 && minor <= 51 && patch < (FIXED_PATCH[minor] ?? Infinity);
}

/**
 * Returns the driver that the process has already loaded, or else the first one that is installed.
 * Each driver contains its own copy of SQLite, and copies in one process ignore each other's locks.
 */
export async function defaultDriver(): Promise<SqliteDriver> {
  const errors: unknown[] = [];
  const loaded = firstDriver(alreadyLoaded, errors);
  if (loaded !== undefined) return loaded;
  for (const name of DRIVERS) {
    try {
      return driverIn(await load(name));
    } catch (error) {
      errors.push(error);
    }
  }
  throw noDriver(errors);
}

/**
 * The synchronous `defaultDriver`, for a caller that has a connection and so has loaded a driver.
 */
export function defaultDriverSync(): SqliteDriver {
  const errors: unknown[] = [];
  const driver = firstDriver(alreadyLoaded, errors) ?? firstDriver(loadSync, errors);
  if (driver === undefined) throw noDriver(errors);
  return driver;
}

function firstDriver(find: (name: string) => unknown, errors: unknown[]): SqliteDriver | undefined {
  for (const name of DRIVERS) {
    try {
      const found = find(name);
      if (found !== undefined) return driverIn(found);
    } catch (error) {
      errors.push(error);
    }
  }
  return undefined;
}

function driverIn(module: unknown): SqliteDriver {
  const found = module as { DatabaseSync?: unknown; default?: unknown };
  return checkedDriver((found.DatabaseSync ?? found.default ?? found) as SqliteDriver);
}

function noDriver(errors: readonly unknown[]): StoreError {
  return new StoreError(
    "noDriver",
    "no SQLite driver is installed, or none can be loaded",
    "run npm install @photostructure/sqlite@2, use Node.js 22.13 or newer, or pass { driver }",
    new AggregateError(errors, "loading each driver failed"),
  );
}

/** Checks the driver with a test query and returns it. Some load their native code only then. */
export function checkedDriver(Driver: SqliteDriver): SqliteDriver {
  try {
    withScratch(Driver, (scratch) => query(scratch, "select 1"));
    return Driver;
  } catch (error) {
    const reason = `the SQLite driver does not work: ${(error as Error).message}`;
    const help = `pass the database class of one of ${DRIVERS.join(", ")}, built for this Node.js`;
    throw new StoreError("noDriver", reason, help, error);
  }
}

/** Calls `work` with an empty in-memory database. */
export function withScratch<T>(Driver: SqliteDriver, work: (scratch: SqliteDatabase) => T): T {
  const scratch = new Driver(":memory:");
  try {
    return work(scratch);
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

function alreadyLoaded(name: string): unknown {
  if (name === BUILTIN) {
    const { moduleLoadList } = process as { moduleLoadList?: readonly string[] };
    return moduleLoadList?.includes("NativeModule sqlite") ? loadSync(name) : undefined;
  }
  const loaded = Object.keys(programRequire().cache).find((path) =>
    path.replaceAll("\\", "/").includes(`/node_modules/${name}/`),
  );
  // Resolved from the loaded file, because several versions may be installed.
  return loaded === undefined ? undefined : createRequire(loaded)(name);
}

async function load(name: string): Promise<unknown> {
  if (name === BUILTIN) return loadSync(name);
  try {
    return await import(/* webpackIgnore: true */ /* @vite-ignore */ name);
  } catch {
    // Some bundles and test sandboxes have no dynamic import.
    return loadSync(name);
  }
}

function loadSync(name: string): unknown {
  // Jest and bundlers cannot resolve a built-in module that exists only with a prefix.
  return name === BUILTIN ? process.getBuiltinModule(name) : programRequire()(name);
}

const programRequire = () => createRequire(resolve(process.argv[1] ?? "index.js"));
