import { performance } from "node:perf_hooks";
import { StoreError, typeError } from "../../errors/errors.ts";
import { inNeutralContext } from "../../model/neutral-context.ts";
import { configurationError, connectionError } from "./connection-errors.ts";
import { noResponse, poolExhausted, severityOf, silentAttempts } from "./errors.ts";
import { nextTick, type Semaphore, semaphore, UNLIMITED_MS, withTimeout } from "./waiting.ts";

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
  /** The server's `lock_timeout`: the longest wait for one lock. */
  readonly lockMs: number;
  /** The server's `statement_timeout`; 0 is unlimited. */
  readonly statementMs: number;
  /** The client's wait for one response, after which the connection counts as lost. */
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
 * A no-op, mainly used as an error listener. `pg` reports a broken connection both to the call that
 * uses it and as an event, and Node.js ends the process if the event has no listener.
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
  // Detect pg-native by a method that only its client has. It is unsupported because it ignores the
  // type parsers of a query.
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
 * Returns the value that is shared under `key` on this pool, and creates it at first use. It is
 * stored on the pool object, where a reloaded module or another copy of this package finds it, so a
 * value that changes its shape needs a new key.
 */
export function sharedOn<T>(pool: PostgresPool, key: string, create: () => T): T {
  const symbol = Symbol.for(`@mesh/scheduler/postgres/${key}`);
  if (!(symbol in pool)) Object.defineProperty(pool, symbol, { value: create() });
  return Reflect.get(pool, symbol) as T;
}

/** What the stores on one pool have done with its clients. */
interface Checkouts {
  /** The number of clients that calls hold now. The listen connection is not counted. */
  inSessions: number;
  /** When a client was last discarded. */
  discardedAt: number;
}

export const checkoutsOn = (pool: PostgresPool): Checkouts =>
  sharedOn(pool, "checkouts.2", () => ({ inSessions: 0, discardedAt: -Infinity }));

/** The clients of a pool that anybody has checked out, as its events report them. */
interface Holders {
  readonly clients: Set<unknown>;
  /**
   * An upper bound on the pool slots that were already in use, by clients or connection attempts,
   * when the first store began to track the pool.
   */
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

/**
 * One slot for each client of the pool, held from a request until its failure or the client's
 * release. The stores' own requests thus never queue in the pool behind each other: it would open
 * the connection for a queued request without a timeout, and a silent one would stay for ever.
 */
const slotsOf = (pool: PostgresPool): Semaphore =>
  sharedOn(pool, "slots.1", () => semaphore(sizeOf(pool)));

/** Whether a request waits for a client, because all are in use. */
export const hasQueue = (pool: PostgresPool): boolean =>
  slotsOf(pool).hasWaiting() ||
  (slotsInUse(pool) >= sizeOf(pool) && ((pool as PoolState).waitingCount ?? 0) > 0);

export function slotsInUse(pool: PostgresPool): number {
  const { totalCount = 0, idleCount = 0 } = pool as PoolState;
  return totalCount - idleCount;
}

/**
 * The error for a wait that began at `since`, if a full pool explains it; otherwise undefined. It
 * reports an exhausted pool only if the application holds the clients, because an outage also fills
 * the pool: with unanswered calls, connection attempts, or clients that have lost their server.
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
  const { inSessions, discardedAt } = checkoutsOn(pool);
  if (inSessions > 0 || discardedAt >= since) return undefined;
  return poolExhausted(waitMs, unknown > 0 && !connectionTimeoutMillis);
}

/** Checks out a client within a time limit, or rejects with a `StoreError`. */
export function connect(pool: PostgresPool): Promise<PostgresClient> {
  const waitMs = connectMsOf(pool);
  const slot = slotsOf(pool).acquire(waitMs, () => noResponse(waitMs));
  return slot === undefined ? checkOutWithSlot(pool) : slot.then(() => checkOutWithSlot(pool));
}

function connectMsOf(pool: PostgresPool): number {
  const { connectionTimeoutMillis }: PoolOptions = pool.options ?? {};
  return connectionTimeoutMillis || timeoutsOf(pool).responseMs;
}

function checkOutWithSlot(pool: PostgresPool): Promise<PostgresClient> {
  const { idleCount = 0, waitingCount = 0 } = pool as PoolState;
  // If earlier requests will get all idle clients, wait for the tick in which the pool hands them
  // out. Otherwise this request would be queued, and could become a connection attempt without our
  // timeout.
  const areIdlePromised = idleCount > 0 && idleCount <= waitingCount;
  return areIdlePromised ? nextTick().then(() => checkOut(pool)) : checkOut(pool);
}

function checkOut(pool: PostgresPool): Promise<PostgresClient> {
  const options: PoolOptions = pool.options ?? {};
  const configuredMs = options.connectionTimeoutMillis;
  const waitMs = connectMsOf(pool);
  const { totalCount = 0, idleCount = 0, waitingCount = 0 } = pool as PoolState;
  const isQueued = idleCount > 0 || totalCount >= sizeOf(pool);
  const startedAt = performance.now();
  let isAbandoned = false;
  const timedOut = (cause?: unknown): unknown => {
    isAbandoned = true;
    const error = isQueued ? fullPoolError(pool, startedAt, waitMs) : undefined;
    if (error === undefined) return noResponse(waitMs, cause);
    // If the pool has its own `connectionTimeoutMillis`, callers expect the code `unreachable`.
    return configuredMs ? new StoreError("unreachable", error.reason, error.help, error) : error;
  };
  const queued = queuedOn(pool);
  const connected = new Promise<PostgresClient>((resolve, reject) => {
    // Set the pool's connection timeout for this request, because only the pool can close a socket
    // that never answers, or drop a queued request. The pool reads the option synchronously, so the
    // application's own requests are unaffected. Skip it for an idle client: in pg 8.11, the timer
    // keeps the process alive after the pool has ended.
    if (idleCount <= waitingCount) options.connectionTimeoutMillis = waitMs;
    if (isQueued) queued.add(reject);
    try {
      requestClient(pool, (error, client) => {
        queued.delete(reject);
        if (client === undefined) {
          slotsOf(pool).release();
          const isLate = performance.now() - startedAt >= waitMs * 0.9;
          // A pooler can pass on its server's refusal late, after a pause between its logins.
          reject(isLate && !severityOf(error) ? timedOut(error) : connectionError(error));
        } else if (isAbandoned) release(pool, client);
        else {
          client.on("error", ignore);
          resolve(client);
        }
      });
    } catch (error) {
      queued.delete(reject);
      slotsOf(pool).release();
      reject(configurationError(error));
    } finally {
      options.connectionTimeoutMillis = configuredMs;
    }
  });
  return withTimeout(connected, waitMs, timedOut);
}

/**
 * Requests a client with a callback, because with the pool's promise a client could break before it
 * has an error listener. A returned promise is used only for a pool wrapper that ignores the
 * callback.
 */
function requestClient(pool: PostgresPool, callback: Parameters<PostgresPool["connect"]>[0]): void {
  let isAnswered = false;
  const answer: typeof callback = (error, client) => {
    if (isAnswered) return;
    isAnswered = true;
    callback(error, client);
  };
  // A new socket keeps its async context, and passes it to the callbacks of all its later users.
  const returned: unknown = inNeutralContext(() => pool.connect(answer));
  if (returned instanceof Promise)
    returned.then((client) => client && answer(null, client), answer);
}

/**
 * Returns a client to the pool, such that the idle client does not keep the process alive. Its idle
 * timeout would never come, because the periodic clock query keeps using it.
 */
export function release(pool: PostgresPool, client: PostgresClient, isBroken = false): void {
  const options: PoolOptions = pool.options ?? {};
  const configured = options.allowExitOnIdle;
  // The pool reads this option synchronously, so the application's own clients are unaffected.
  options.allowExitOnIdle = true;
  // In pipeline mode, pg would close the client only after its last response, which may never come.
  if (isBroken) leavePipelineMode(client);
  if (isBroken) checkoutsOn(pool).discardedAt = performance.now();
  try {
    // The pool may open a connection here, for a queued request.
    inNeutralContext(() => client.release(isBroken));
  } finally {
    options.allowExitOnIdle = configured;
    slotsOf(pool).release();
  }
}

/** Takes a client out of the pipeline mode of `pg`, and returns a function that undoes this. */
export function leavePipelineMode(client: PostgresClient): () => void {
  if (!Reflect.get(client, "pipeline")) return ignore;
  // Use `Reflect.set`, because an assignment would throw on a wrapper that has only a getter.
  Reflect.set(client, "pipeline", false);
  return () => void Reflect.set(client, "pipeline", true);
}

/**
 * The `reject` functions of the requests that wait for a client. They are called when the pool
 * ends, because `pg` would never answer them. A pool has no event for its end, but requests queue
 * only while it has clients, and it emits `remove` for each of those.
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
