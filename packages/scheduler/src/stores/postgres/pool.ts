import { performance } from "node:perf_hooks";
import { StoreError, typeError } from "../../model/errors.ts";
import { configurationError, connectionError } from "./connection-errors.ts";
import { noResponse, poolExhausted, silentAttempts } from "./errors.ts";
import { nextTick, UNLIMITED_MS, withTimeout } from "./waiting.ts";

/** What is needed of a client of the package `pg`. */
export interface PostgresClient {
  query(query: object): Promise<{
    readonly rows: readonly unknown[];
    readonly command?: string | undefined;
  }>;
  release(error?: Error | boolean): void;
  on(
    event: string,
    listener: (message: { readonly payload?: string | undefined }) => void,
  ): unknown;
  off(event: "error", listener: () => void): unknown;
}

/** What is needed of a `Pool` of the package `pg`. */
export interface PostgresPool {
  query(query: object): Promise<{ readonly rows: readonly unknown[] }>;
  connect(callback: (error: unknown, client?: PostgresClient) => void): void;
  on(event: "error", listener: () => void): unknown;
  readonly options?:
    | { readonly max?: number | undefined; readonly query_timeout?: number | false | undefined }
    | undefined;
}

/** Options of `pg` that are used where a pool has them. */
interface PoolOptions {
  max?: number | undefined;
  query_timeout?: number | false | undefined;
  statement_timeout?: number | false | undefined;
  connectionTimeoutMillis?: number | undefined;
  allowExitOnIdle?: boolean | undefined;
}

/** What a pool of `pg` reports about itself. */
interface PoolState {
  readonly totalCount?: number;
  readonly idleCount?: number;
  readonly waitingCount?: number;
  readonly ending?: boolean;
}

/** The server's limits are shorter than the client's, so no abandoned statement keeps running. */
export interface Timeouts {
  /** For one wait on a lock, on the server. */
  readonly lockMs: number;
  /** For one statement, on the server; 0 is unlimited. */
  readonly statementMs: number;
  /** For one response, after which the connection counts as lost. */
  readonly responseMs: number;
}

export function timeoutsOf(pool: PostgresPool, atMostMs = UNLIMITED_MS): Timeouts {
  const options: PoolOptions = pool.options ?? {};
  const responseMs = Math.min(options.query_timeout || 15_000, atMostMs);
  const marginMs = Math.min(responseMs / 5, 1_000);
  const statementMs = Math.ceil(
    Math.min(responseMs - marginMs, options.statement_timeout || UNLIMITED_MS),
  );
  return { lockMs: Math.min(Math.ceil(statementMs / 2), 1_000), statementMs, responseMs };
}

export const sizeOf = (pool: PostgresPool): number => pool.options?.max ?? 10;

/**
 * A broken connection is reported twice: to the call that uses it, and as an event. Node.js ends
 * the process where nobody listens for the event.
 */
export const ignore = (): void => undefined;

/** Refuses anything but a pool, and keeps errors of its idle clients from ending the process. */
export function adoptPool(name: string, pool: PostgresPool): void {
  const given = pool as
    | { connect?: unknown; connectionParameters?: unknown; Client?: { prototype?: unknown } }
    | undefined;
  const isClient = given?.connectionParameters !== undefined;
  if (typeof given?.connect !== "function" || isClient) {
    const message = `${name} must be a pool of pg: new pg.Pool({ connectionString })`;
    throw typeError("invalidArgument", message);
  }
  // Only the native client has this method. It ignores the type parsers of a query.
  if ("_hasActiveQuery" in Object(given.Client?.prototype)) {
    const fix = "pass a new pg.Pool(), not pg.native.Pool(), and unset NODE_PG_FORCE_NATIVE";
    throw typeError("invalidArgument", `${name} uses pg-native, which is not supported: ${fix}`);
  }
  sharedOn(pool, "errorListener", () => pool.on("error", ignore));
  holdersOn(pool);
  sharedOn(pool, "releaseListener", () => {
    const events = pool as unknown as NodeJS.EventEmitter;
    events.on("acquire", (client) => Reflect.set(Object(client), IS_RELEASED, false));
    events.on("release", (_, client) => Reflect.set(Object(client), IS_RELEASED, true));
  });
}

const IS_RELEASED = Symbol.for("@mesh/scheduler/postgres/isReleased");

/** Whether a client is back in its pool. This is known only for the pools of stores. */
export const isReleased = (client: object): boolean => Reflect.get(client, IS_RELEASED) === true;

/**
 * One value per pool and key. It is kept on the pool, where a reloaded module or another copy of
 * this package finds it, so a value that changes its shape needs a new key.
 */
export function sharedOn<T>(pool: PostgresPool, key: string, create: () => T): T {
  const symbol = Symbol.for(`@mesh/scheduler/postgres/${key}`);
  if (!(symbol in pool)) Object.defineProperty(pool, symbol, { value: create() });
  return Reflect.get(pool, symbol) as T;
}

/** What the stores on one pool have done with its clients. */
interface Checkouts {
  /** The clients that calls hold now. The reserved client is not counted. */
  inCalls: number;
  /** When a client was last discarded. */
  discardedAt: number;
}

export const checkoutsOn = (pool: PostgresPool): Checkouts =>
  sharedOn(pool, "checkouts.1", () => ({ inCalls: 0, discardedAt: -Infinity }));

/** The clients of a pool that anybody has checked out, as its events report them. */
interface Holders {
  readonly clients: Set<unknown>;
  /** At most this many slots are in use since before the first store: by clients or attempts. */
  unknown: number;
}

function holdersOn(pool: PostgresPool): Holders {
  return sharedOn(pool, "holders.1", () => {
    const holders: Holders = { clients: new Set(), unknown: slotsInUse(pool) };
    const events = pool as unknown as NodeJS.EventEmitter;
    events.on("acquire", (client) => {
      holders.clients.add(client);
      holders.unknown = Math.min(holders.unknown, slotsInUse(pool) - holders.clients.size);
    });
    events.on("release", (_, client) => {
      if (!holders.clients.delete(client)) holders.unknown = Math.max(holders.unknown - 1, 0);
    });
    return holders;
  });
}

function slotsInUse(pool: PostgresPool): number {
  const { totalCount = 0, idleCount = 0 } = pool as PoolState;
  return totalCount - idleCount;
}

/**
 * The error for a wait that began at `since`, if a full pool explains it. The service is blamed
 * only if it holds the clients. In an outage, the pool is full too: of unanswered calls, connection
 * attempts, or clients that have lost their server.
 */
export function fullPoolError(
  pool: PostgresPool,
  since: number,
  waitMs: number,
): StoreError | undefined {
  if (slotsInUse(pool) < sizeOf(pool)) return undefined;
  const { connectionTimeoutMillis }: PoolOptions = pool.options ?? {};
  const { clients, unknown } = holdersOn(pool);
  const hasAttempts = slotsInUse(pool) > clients.size + unknown;
  if (hasAttempts) return connectionTimeoutMillis ? undefined : silentAttempts(waitMs);
  const { inCalls, discardedAt } = checkoutsOn(pool);
  if (inCalls > 0 || discardedAt >= since) return undefined;
  return poolExhausted(waitMs, unknown > 0 && !connectionTimeoutMillis);
}

/** Checks out a client within a time limit, or rejects with a `StoreError`. */
export function connect(pool: PostgresPool): Promise<PostgresClient> {
  const { idleCount = 0, waitingCount = 0 } = pool as PoolState;
  // The pool hands out its idle clients on the next tick. A request behind those that get them
  // would be queued, and could become a connection attempt without our timeout.
  const areIdlePromised = idleCount > 0 && idleCount <= waitingCount;
  return areIdlePromised ? nextTick().then(() => checkOut(pool)) : checkOut(pool);
}

function checkOut(pool: PostgresPool): Promise<PostgresClient> {
  const options: PoolOptions = pool.options ?? {};
  const configuredMs = options.connectionTimeoutMillis;
  const waitMs = configuredMs || timeoutsOf(pool).responseMs;
  const { totalCount = 0, idleCount = 0, waitingCount = 0 } = pool as PoolState;
  const isQueued = idleCount > 0 || totalCount >= sizeOf(pool);
  const startedAt = performance.now();
  let isAbandoned = false;
  const timedOut = (cause?: unknown): unknown => {
    isAbandoned = true;
    const error = isQueued ? fullPoolError(pool, startedAt, waitMs) : undefined;
    if (error === undefined) return noResponse(waitMs, cause);
    // Callers know the expiry of the pool's own timeout by the code `unreachable`.
    return configuredMs ? new StoreError("unreachable", error.reason, error.help, error) : error;
  };
  const queued = queuedOn(pool);
  const connected = new Promise<PostgresClient>((resolve, reject) => {
    // Only the pool can close a socket that never answers, or drop a queued request. It reads
    // this option synchronously, so the service's own requests are unaffected. An idle client
    // needs no such timer, which in pg 8.11 keeps the process alive after the pool has ended.
    if (idleCount <= waitingCount) options.connectionTimeoutMillis = waitMs;
    if (isQueued) queued.add(reject);
    try {
      requestClient(pool, (error, client) => {
        queued.delete(reject);
        if (client === undefined) {
          const isLate = performance.now() - startedAt >= waitMs * 0.9;
          reject(isLate ? timedOut(error) : connectionError(error));
        } else if (isAbandoned) release(pool, client);
        else {
          client.on("error", ignore);
          resolve(client);
        }
      });
    } catch (error) {
      queued.delete(reject);
      reject(configurationError(error));
    } finally {
      options.connectionTimeoutMillis = configuredMs;
    }
  });
  return withTimeout(connected, waitMs, timedOut);
}

/**
 * With the pool's promise, a client could break before it has an error listener. So the promise
 * counts only for a wrapper that ignores the callback.
 */
function requestClient(pool: PostgresPool, callback: Parameters<PostgresPool["connect"]>[0]): void {
  let isAnswered = false;
  const answer: typeof callback = (error, client) => {
    if (isAnswered) return;
    isAnswered = true;
    callback(error, client);
  };
  const returned: unknown = pool.connect(answer);
  if (returned instanceof Promise)
    returned.then((client) => client && answer(null, client), answer);
}

/**
 * Returns a client to the pool, where it keeps no process alive until it is checked out again.
 * Otherwise the periodic reading of the clock would renew its idle timeout forever.
 */
export function release(pool: PostgresPool, client: PostgresClient, isBroken = false): void {
  const options: PoolOptions = pool.options ?? {};
  const configured = options.allowExitOnIdle;
  // The pool reads this option synchronously, so the service's own clients are unaffected.
  options.allowExitOnIdle = true;
  // In pipeline mode, pg would close the client only after its last response, which may never come.
  if (isBroken) leavePipelineMode(client);
  if (isBroken) checkoutsOn(pool).discardedAt = performance.now();
  try {
    client.release(isBroken);
  } finally {
    options.allowExitOnIdle = configured;
  }
}

/** Takes a client out of the pipeline mode of `pg`, and returns a function that undoes this. */
export function leavePipelineMode(client: PostgresClient): () => void {
  if (!Reflect.get(client, "pipeline")) return ignore;
  // An assignment would throw on a wrapper that has only a getter.
  Reflect.set(client, "pipeline", false);
  return () => void Reflect.set(client, "pipeline", true);
}

/**
 * Rejects the queued requests of a pool that ends, which `pg` never answers. It has no event for
 * its end, but requests queue only while it has clients, and it removes each of them.
 */
function queuedOn(pool: PostgresPool): Set<(error: unknown) => void> {
  return sharedOn(pool, "queued.1", () => {
    const queued = new Set<(error: unknown) => void>();
    pool.on("remove" as "error", () => {
      if (!(pool as PoolState).ending) return;
      for (const reject of queued) reject(poolEnded());
      queued.clear();
    });
    return queued;
  });
}

function poolEnded(): StoreError {
  const help = "await the scheduler's calls, and its stop(), before you end the pool";
  return new StoreError("failed", "cannot connect to PostgreSQL: the pool was ended", help);
}
