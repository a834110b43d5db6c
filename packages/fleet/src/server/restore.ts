import {
  createReadStream,
  createWriteStream,
  existsSync,
  mkdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { open } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { isStoreError, type Store } from "@mesh/scheduler";
import { type ControlPlane, createControlPlane } from "@mesh/scheduler/control-plane";
import { lockSqlite, sqliteStore } from "@mesh/scheduler/sqlite";
import { systemZones } from "@mesh/zones";
import { databaseFileOf, earlierCopyOf, protectDataFolder } from "../db/data-dir.ts";
import { openSqlite } from "../db/open-sqlite.ts";
import { isStartError, StartError } from "../errors/start-error.ts";
import { holdRestoredNodes } from "../nodes/hold.ts";
import { holdRestoredJobs } from "../nodes/restored-jobs.ts";
import { createPrivateFile, format1FileOf, lockFormat1 } from "../upgrade/format1-file.ts";
import type { ServerConfig } from "./config.ts";
import { openFleet } from "./open-fleet.ts";
import { cannotOpen, openStore, SERVER_NAME } from "./start.ts";

export interface Restored {
  readonly schedules: number;
  /** The path to which the previous database was moved. */
  readonly before?: string | undefined;
}

/**
 * Replaces a stopped server's database with a backup. Work that may have run since is not started
 * unless `catchUp` is set. After `pg_restore`, call it without `backup` for that last step.
 */
export async function restoreState(
  config: Pick<ServerConfig, "dataDir" | "databaseUrl" | "now">,
  { backup, catchUp = false }: { backup?: string | undefined; catchUp?: boolean | undefined },
): Promise<Restored> {
  const { dataDir, databaseUrl, now } = config;
  if ((dataDir === undefined) === (databaseUrl === undefined)) {
    const help = "set MESH_DATA_DIR for a file, or MESH_DATABASE_URL for PostgreSQL";
    throw new StartError("config.invalid", "no storage is configured", help);
  }
  if (dataDir === undefined) {
    if (backup !== undefined) {
      const text = "the state is kept in PostgreSQL, and this restores files only";
      const help = "restore it with pg_restore, and then run this without a file";
      throw new StartError("config.invalid", text, help);
    }
    const { store, close } = await openStore({ databaseUrl, now }, "mesh-server restore");
    try {
      const scheduler = createControlPlane({ store });
      await scheduler.open().catch((error: unknown) => {
        throw cannotOpen(error, config);
      });
      await refuseWhileServersRun(scheduler).finally(scheduler.close);
      return { schedules: await settle(store, catchUp, config) };
    } finally {
      await close();
    }
  }
  if (backup === undefined) {
    throw new StartError("config.invalid", "no backup file specified", "specify the backup file");
  }
  return restoreFile(dataDir, backup, { catchUp, now });
}

/** A running server would keep using what it cached before the restore. */
async function refuseWhileServersRun({ connection }: ControlPlane): Promise<void> {
  const query = `select 1 as found from pg_stat_activity
    where application_name = $1 and datname = current_database() limit 1`;
  if ((await connection.exec(query, [SERVER_NAME])).length === 0) return;
  const text = "a server uses the database";
  throw new StartError("database.in-use", text, "stop all servers, and run this again");
}

/** The backup replaces the database only after every other step has succeeded. */
async function restoreFile(
  dataDir: string,
  backup: string,
  { catchUp, now }: { readonly catchUp: boolean; readonly now?: (() => number) | undefined },
): Promise<Restored> {
  const file = databaseFileOf(dataDir);
  const lock = await lockFolder(dataDir);
  const fresh = `${file}-restored`;
  try {
    await copyPrivately(backup, fresh).catch((error: Error) => {
      const text = `cannot copy ${backup}: ${error.message}`;
      throw new StartError("restore.unusable", text, "specify a backup file", error);
    });
    await check(fresh, backup);
    const schedules = await settle(sqliteStore(fresh, { now }), catchUp, { dataDir });
    const handle = await open(fresh, "r+");
    await handle.sync();
    await handle.close();
    const before = setAside(file, now?.() ?? Date.now());
    renameSync(fresh, file);
    return { schedules, before };
  } finally {
    for (const end of ["", "-wal", "-shm", "-lock"]) rmSync(fresh + end, { force: true });
    lock.close();
  }
}

/** `copyFile` would give the copy, and so its log, the mode of the backup. */
async function copyPrivately(from: string, to: string): Promise<void> {
  createPrivateFile(to);
  await pipeline(createReadStream(from), createWriteStream(to, { flags: "r+" }));
}

async function lockFolder(dataDir: string) {
  try {
    mkdirSync(dataDir, { recursive: true, mode: 0o700 });
    protectDataFolder(dataDir);
    if (existsSync(format1FileOf(dataDir))) lockFormat1(dataDir).close();
    const file = databaseFileOf(dataDir);
    if (!existsSync(`${file}-lock`)) writeFileSync(`${file}-lock`, "", { flag: "a", mode: 0o600 });
    return await lockSqlite(file);
  } catch (error) {
    if (isStartError(error)) throw error;
    if (isStoreError(error)) throw cannotOpen(error, { dataDir });
    const text = `cannot write to the data folder ${dataDir}: ${(error as Error).message}`;
    const help = "run this as the server's user";
    throw new StartError("data-dir.not-writable", text, help, error);
  }
}

/** Refuses a copy that is damaged, or not a server's. */
async function check(copy: string, backup: string): Promise<void> {
  const scheduler = createControlPlane({ store: sqliteStore(copy) });
  const findDamage = async (): Promise<string | undefined> => {
    const { exec } = scheduler.connection;
    const [health] = await exec("select quick_check as found from pragma_quick_check limit 1", []);
    if (health?.found !== "ok") return `: ${health?.found}`;
    const migrations = "select name from sqlite_master where name = 'kysely_migration'";
    const steps = "select name from sqlite_master where name = 'mesh_fleet_steps'";
    if ((await exec(steps, [])).length > 0) return undefined;
    if ((await exec(migrations, [])).length === 0) return "";
    const source = "a server.db of preview 1 (docs/upgrade.md)";
    return `: if it is ${source}, put it in an empty data folder as server.db`;
  };
  const damage = await scheduler
    .open()
    .then(() => findDamage().finally(scheduler.close))
    .catch((error: Error) => `: ${isStoreError(error) ? error.reason : error.message}`);
  if (damage === undefined) return;
  const text = `${backup} is not a valid server backup${damage}`;
  throw new StartError("restore.unusable", text, "use a file created by mesh backup");
}

/**
 * Holds the nodes' modules. Unless `catchUp` is set, it also holds the active Jobs and skips every
 * occurrence up to now. Returns the number of schedules.
 */
async function settle(
  store: Store,
  catchUp: boolean,
  storage: Parameters<typeof cannotOpen>[1],
): Promise<number> {
  const zones = systemZones();
  const settings = { leaseSeconds: 30, ceilings: {} };
  const fleet = await openFleet({ store, settings, zones }).catch((error: unknown) => {
    throw cannotOpen(error, storage);
  });
  try {
    await holdRestoredNodes(fleet);
    if (catchUp) return 0;
    await holdRestoredJobs(fleet);
    return await fleet.scheduler.schedules.skipToNow();
  } finally {
    await fleet.stop();
  }
}

/** Renames the previous database, and returns its new path. */
function setAside(file: string, now: number): string | undefined {
  if (!existsSync(file) || statSync(file).size === 0) return undefined;
  try {
    // Merge the write-ahead log of a killed server, so that the file is complete by itself.
    const database = openSqlite(file);
    database.exec("pragma wal_checkpoint(truncate)");
    database.close();
  } catch {
    // A damaged file is kept unchanged.
  }
  rmSync(`${file}-shm`, { force: true });
  const before = earlierCopyOf(file, now);
  if (existsSync(`${file}-wal`)) renameSync(`${file}-wal`, `${before}-wal`);
  renameSync(file, before);
  return before;
}
