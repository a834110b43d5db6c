import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { createSecureContext } from "node:tls";
import { isStoreError, type Store } from "@mesh/scheduler";
import { createControlPlane } from "@mesh/scheduler/control-plane";
import { postgresStore } from "@mesh/scheduler/postgres";
import { sqliteStore } from "@mesh/scheduler/sqlite";
import { decodeText } from "@mesh/text";
import { staleZonesWarning, systemZones } from "@mesh/zones";
import type { FastifyInstance } from "fastify";
import { removeCopy } from "../db/backup.ts";
import { databaseFileOf, openDataFolder, protectDataFolder } from "../db/data-dir.ts";
import { isUpgraded } from "../db/upgraded-database.ts";
import { StartError } from "../errors/start-error.ts";
import { type Disk, openDisk } from "../observability/health.ts";
import { healthWithAlerts, startHeartbeat } from "../observability/heartbeat.ts";
import { bufferLines, createLog, eventLogger, retryLogger } from "../observability/log.ts";
import { upgradeDataFolder } from "../upgrade/upgrade-folder.ts";
import { buildApp, stopServing } from "./app.ts";
import { checkConfig, type ServerConfig } from "./config.ts";
import { openFleet } from "./open-fleet.ts";
import { upgradedRetention } from "./retention.ts";

export interface RunningServer {
  readonly url: string;
  readonly port: number;
  /** The zone data that occurrences are read from. */
  readonly zoneData: string;
  /** What the operator should know about an upgrade of the data folder; also logged. */
  readonly upgradeMessages?: readonly string[];
  /** Finishes open requests and stops. Committed state is always on disk. */
  stop(): Promise<void>;
}

/**
 * Starts a server: state, schedules, placement and HTTP API. Any number of servers can share one
 * PostgreSQL. Throws a `StartError` for a problem with the settings, folder, database or port.
 */
export async function startServer(config: ServerConfig): Promise<RunningServer> {
  const settings = checkConfig(config);
  const { host, port, dev: devMode, tls, dataDir, now = Date.now } = settings;
  const lines = bufferLines(process.stdout);
  const log = createLog(settings.log, lines);
  const zones = systemZones();
  const stale = staleZonesWarning(zones, now());
  if (stale !== undefined) log.warn({ help: stale.help }, stale.message);
  const undo: (() => unknown)[] = [lines.settled];
  const stop = async (): Promise<void> => {
    for (const step of undo.splice(0).reverse()) await step();
  };
  try {
    for (const path of dataDir === undefined ? [] : protectDataFolder(dataDir)) {
      log.warn({ path }, "cannot close this file to other users: make the server's user its owner");
    }
    const upgradeMessages = dataDir === undefined ? [] : await upgradeDataFolder(dataDir, now());
    for (const message of upgradeMessages) log.warn(message);
    const { store, close, disk } = await openStore(settings);
    undo.push(close);
    const keepsHistory = dataDir !== undefined && (await wasUpgraded(store, settings));
    const retention = keepsHistory ? upgradedRetention(config, settings.output) : {};
    if (keepsHistory) log.info(retention, "upgraded data is kept until keepDays limits it");
    const fleet = await openFleet({
      store,
      settings: { ...settings, ...retention },
      receivers: settings.notify,
      zones,
      disk,
      onEvent: eventLogger(log),
      onError: retryLogger(log, "events cannot be stored"),
    }).catch((error: unknown) => {
      throw cannotOpen(error, settings);
    });
    undo.push(fleet.stop);
    if (settings.dataDir !== undefined) removeCopy(databaseFileOf(settings.dataDir));
    const parts = { fleet, devMode, zoneData: zones.version };
    const auth = { ...settings, devMode };
    const app = buildApp(parts, auth, log, tls && readTls(tls));
    const bound = await listen(app, host, port);
    undo.push(() => stopServing(app));
    undo.push(() => fleet.waits.close());
    fleet.start();
    const { heartbeatUrl } = settings;
    if (heartbeatUrl !== undefined) {
      undo.push(startHeartbeat(heartbeatUrl, healthWithAlerts(fleet), log));
    }
    const scheme = tls === undefined ? "http" : "https";
    const url = `${scheme}://${host.includes(":") ? `[${host}]` : host}:${bound}`;
    log.info(
      { url, dataDir: settings.dataDir, zoneData: zones.version, dev: devMode },
      "listening",
    );
    return { url, port: bound, zoneData: zones.version, upgradeMessages, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function wasUpgraded(store: Store, storage: StorageConfig): Promise<boolean> {
  try {
    const scheduler = createControlPlane({ store });
    await scheduler.open();
    return await isUpgraded(scheduler.connection).finally(scheduler.close);
  } catch (error) {
    throw cannotOpen(error, storage);
  }
}

/** Where the state is kept. */
type StorageConfig = Pick<ServerConfig, "dataDir" | "databaseUrl">;

/** Differs from the library's default schema, because a service may share the database. */
const SCHEMA = "mesh_server";
/** The `application_name` of a server's connections. */
export const SERVER_NAME = "mesh-server";

export async function openStore(
  { dataDir, databaseUrl, now }: Pick<ServerConfig, keyof StorageConfig | "now">,
  name = SERVER_NAME,
): Promise<{
  readonly store: Store;
  readonly close: () => unknown;
  readonly disk?: Disk;
}> {
  if (dataDir !== undefined) {
    const file = openDataFolder(dataDir);
    const disk = openDisk(file);
    return { store: sqliteStore(file, { now, exclusive: true }), close: disk.close, disk };
  }
  const { default: pg } = await import("pg");
  const pool = new pg.Pool({
    connectionString: databaseUrl,
    application_name: name,
    // Otherwise a connection that never responds keeps its slot in the pool for good.
    connectionTimeoutMillis: 5_000,
    keepAlive: true,
  });
  return { store: postgresStore(pool, { schema: SCHEMA }), close: () => pool.end() };
}

/** Converts an error from opening the store into a `StartError` with help. */
export function cannotOpen(error: unknown, { dataDir, databaseUrl }: StorageConfig): unknown {
  if (!isStoreError(error)) {
    if (databaseUrl === undefined) return error;
    const { message } = error as Error;
    return new StartError("database.unusable", message, "check MESH_DATABASE_URL", error);
  }
  const { code, reason, help } = error;
  if (code === "newer") {
    const text = `${dataDir ?? "the database"} was written by a newer release of the server`;
    return new StartError("data-dir.newer", text, "start that release, or a newer one", error);
  }
  if (databaseUrl !== undefined) return new StartError("database.unusable", reason, help, error);
  if (code === "inUse") {
    const text = `another server uses the data folder ${dataDir}`;
    const other = "stop that server, or give this one a data folder of its own";
    return new StartError("data-dir.locked", text, other, error);
  }
  const text = `${dataDir}: ${reason}`;
  if (code === "full") return new StartError("data-dir.full", text, help, error);
  if (code === "notWritable") return new StartError("data-dir.not-writable", text, help, error);
  return new StartError("data-dir.damaged", text, help, error);
}

function readTls(files: { readonly certificate: string; readonly key: string }) {
  const readBytes = (file: string): Buffer => {
    try {
      return readFileSync(file);
    } catch (error) {
      const text = `cannot read ${file}: ${(error as Error).message}`;
      throw new StartError("config.invalid", text, "check the path and its permissions", error);
    }
  };
  const refuse = (message: string, help: string) => new StartError("config.invalid", message, help);
  const read = (file: string): Buffer => Buffer.from(decodeText(readBytes(file), file, refuse));
  const tls = { cert: read(files.certificate), key: read(files.key) };
  try {
    createSecureContext(tls);
  } catch (error) {
    const { message } = error as Error;
    const text = `${files.certificate} and ${files.key} cannot be used: ${message}`;
    const help = "give a certificate with its chain, and the key that belongs to it, both as PEM";
    throw new StartError("config.invalid", text, help, error);
  }
  return tls;
}

async function listen(app: FastifyInstance, host: string, port: number): Promise<number> {
  const { server } = app;
  const boundAddress = server.address.bind(server);
  // For 0.0.0.0, Fastify lists the network interfaces, only for a log line that is discarded.
  // Where a sandbox forbids that, it throws from an event listener, which no caller can catch.
  server.address = () => withoutWildcard(boundAddress());
  try {
    await app.listen({ host, port });
  } catch (error) {
    throw listenError(error, host, port);
  } finally {
    server.address = boundAddress;
  }
  const address = server.address();
  return typeof address === "object" && address !== null ? address.port : port;
}

function withoutWildcard(bound: AddressInfo | string | null): AddressInfo | string | null {
  const isWildcard = typeof bound === "object" && bound?.address === "0.0.0.0";
  return isWildcard ? { ...bound, address: "127.0.0.1" } : bound;
}

function listenError(error: unknown, host: string, port: number): unknown {
  const { code, message } = error as { code?: string; message: string };
  if (code === "EADDRINUSE") {
    const help = "stop the process using it, or choose another port";
    return new StartError("listen.in-use", `port ${port} of ${host} is in use`, help, error);
  }
  if (code === "EACCES" || code === "EADDRNOTAVAIL" || code === "ENOTFOUND") {
    const help = "choose an address of this machine, and a port above 1023";
    const text = `cannot listen on ${host}, port ${port}: ${message}`;
    return new StartError("listen.refused", text, help, error);
  }
  return error;
}
