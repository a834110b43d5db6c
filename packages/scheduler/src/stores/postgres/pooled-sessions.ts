import { performance } from "node:perf_hooks";
import { LostRaceError } from "../../errors/errors.ts";
import type { Exec } from "../database.ts";
import {
  IDLE_TIMEOUT,
  LOCK_TIMEOUT,
  lockError,
  noResponse,
  READ_ONLY,
  sqlStateOf,
  translate,
} from "./errors.ts";
import type { PostgresPool, Timeouts } from "./pool.ts";
import {
  checkoutsOn,
  connect,
  fullPoolError,
  ignore,
  release,
  sharedOn,
  sizeOf,
  timeoutsOf,
} from "./pool.ts";
import { checkStandby } from "./replication.ts";
import { type Session, sessionOn } from "./session.ts";
import { type Limiter, limiter, sleep } from "./waiting.ts";

/**
 * Runs database calls on clients of the pool. A call is retried only after an error that proves
 * that it had no effect.
 */
export interface PooledSessions {
  readonly exec: Exec;
  withSession<T>(body: (session: Session) => Promise<T>, options?: SessionOptions): Promise<T>;
}

interface SessionOptions {
  readonly timeouts?: Timeouts;
  /** False to reject at the first lock timeout. */
  readonly retriesLocks?: boolean;
  /**
   * What an enqueue does when it meets a lock, which a caller's transaction can hold for long. With
   * `waitOrPoll`, it waits on a connection if few other calls do, and polls otherwise. With
   * `split`, it soon rejects with the driver's error, so that the batch is split and retried; a
   * `StoreError` would fail the whole batch.
   */
  readonly onLock?: "waitOrPoll" | "split";
  /** True for a heartbeat, which must not queue behind other calls. */
  readonly isUrgent?: boolean;
}

/** The state that all stores on one pool share. */
interface Usage {
  readonly limit: Limiter;
  /** One extra slot for urgent calls, such as heartbeats while the listen connection is down. */
  readonly urgentLimit: Limiter;
  /** False once a pooler has lost a prepared statement. */
  canPrepare: boolean;
  /** The last lock timeout, which explains the timeout of calls that were queued behind it. */
  lastLock?: { readonly error: unknown; readonly at: number };
  /** When a check last found that no commit is stuck waiting for a synchronous standby. */
  standbyCheckedAt?: number;
  /** Until this time the server is assumed to be read-only, so new connections would not help. */
  readOnlyUntil: number;
}

/** A lock timeout so short that the waiting call does not hold up the calls queued behind it. */
const SHORT_LOCK_MS = 50;
const LOCK_POLL_MS = 1_000;
const RACE_ATTEMPTS = 10;
const READ_ONLY_MS = 10_000;

/** How many calls run at the same time, apart from an urgent one. */
export const sessionLimit = (pool: PostgresPool): number =>
  Math.max(1, Math.floor(sizeOf(pool) / 2));

/** How long a call keeps retrying after lock timeouts. */
export const lockRetryMs = (pool: PostgresPool): number => (timeoutsOf(pool).responseMs * 2) / 3;

/**
 * Builds the `PooledSessions` of a pool. The calls of all stores together use at most half of its
 * clients, plus one for urgent calls. A call that waits on a lock returns its client after each
 * short lock timeout and queues again, so that the application and other calls get a turn.
 */
export function pooledSessions(
  pool: PostgresPool,
  schema: string,
  onReadOnly = ignore,
): PooledSessions {
  const usage = sharedOn<Usage>(pool, "usage.1", () => ({
    limit: limiter(sessionLimit(pool)),
    urgentLimit: limiter(1),
    canPrepare: true,
    readOnlyUntil: 0,
  }));
  const defaults = timeoutsOf(pool);
  const short = { ...defaults, lockMs: Math.min(defaults.lockMs, SHORT_LOCK_MS) };
  const lockWaits = sharedOn(pool, "lockWaits.1", () => ({ free: Math.floor(sizeOf(pool) / 4) }));
  const checkouts = checkoutsOn(pool);
  /**
   * The error for a call that has waited since `queuedAt` without getting a slot. A recent lock
   * timeout is reported as the cause, since calls that wait for a lock occupy the slots.
   */
  const queueError = (queuedAt: number): unknown => {
    const full = fullPoolError(pool, queuedAt, defaults.responseMs);
    if (full?.code === "poolExhausted") return full;
    const { error, at = -Infinity } = usage.lastLock ?? {};
    if (performance.now() - at < lockRetryMs(pool)) return error;
    return full ?? noResponse(defaults.responseMs);
  };
  const attempt = async <T>(body: (session: Session) => Promise<T>, timeouts: Timeouts) => {
    const client = await connect(pool);
    const session = sessionOn(client, timeouts, usage.canPrepare);
    // If the server ends an idle transaction between two statements, `pg` reports the reason only
    // as an event. Keep it, to throw it in place of the next statement's error.
    let idleTimeout: unknown;
    const onError = (error?: unknown): void => {
      if (sqlStateOf(error) === IDLE_TIMEOUT) idleTimeout = error;
    };
    client.on("error", onError);
    checkouts.inSessions += 1;
    try {
      const startedAt = performance.now();
      // A timeout discards its client, and may mean a lost standby. So check for a stuck commit
      // after each discarded client.
      if (checkouts.discardedAt >= (usage.standbyCheckedAt ?? 0)) {
        await checkStandby(session, defaults.responseMs / 2);
        usage.standbyCheckedAt = startedAt;
      }
      return await body(session);
    } catch (error) {
      if (sqlStateOf(error) !== LOCK_TIMEOUT) throw idleTimeout ?? error;
      const locked = await lockError(session.exec, { schema, retryMs: lockRetryMs(pool) }, error);
      usage.lastLock = { error: locked, at: performance.now() };
      throw locked;
    } finally {
      checkouts.inSessions -= 1;
      release(pool, client, session.isBroken());
      client.off("error", onError);
      client.off("error", ignore);
    }
  };
  const withSession: PooledSessions["withSession"] = async (body, options = {}) => {
    const { onLock, retriesLocks = true } = options;
    const { timeouts = onLock === undefined ? defaults : short } = options;
    const limit = options.isUrgent ? usage.urgentLimit : usage.limit;
    const mayRetry = retryPolicy(pool, usage, retriesLocks);
    let isBlocked = false;
    for (;;) {
      const waitsLong = isBlocked && lockWaits.free > 0;
      if (isBlocked && !waitsLong) await sleep(LOCK_POLL_MS * Math.random());
      lockWaits.free -= Number(waitsLong);
      try {
        const send = () => attempt(body, waitsLong ? defaults : timeouts);
        const queuedAt = performance.now();
        return await limit(send, defaults.responseMs, () => queueError(queuedAt));
      } catch (thrown) {
        const error = translate(thrown);
        const isLocked = sqlStateOf(error) === LOCK_TIMEOUT;
        if (isLocked && onLock === "split") throw (error as Error).cause;
        if (sqlStateOf(error) === READ_ONLY) onReadOnly();
        if (!mayRetry(error)) throw error;
        isBlocked = isLocked && onLock === "waitOrPoll";
      } finally {
        lockWaits.free += Number(waitsLong);
      }
    }
  };
  return {
    withSession,
    exec: (text, values) => withSession((session) => session.exec(text, values)),
  };
}

/** Decides, for each error of one call, whether to try again. */
function retryPolicy(pool: PostgresPool, usage: Usage, retriesLocks: boolean) {
  const startedAt = performance.now();
  let races = 0;
  let discarded = 0;
  let idleTimeouts = 0;
  return (error: unknown): boolean => {
    const sqlState = sqlStateOf(error);
    const now = performance.now();
    if (sqlState === LOCK_TIMEOUT) return retriesLocks && now - startedAt < lockRetryMs(pool);
    // Retry an idle-transaction timeout once. It usually means that a handler has blocked the event
    // loop, not that the database is down.
    if (sqlState === IDLE_TIMEOUT) return ++idleTimeouts === 1;
    if (sqlState === READ_ONLY) {
      discarded += 1;
      // Avoid a storm of connections while there is no primary at all.
      if (now < usage.readOnlyUntil) return discarded === 1;
      // After a failover, every pooled client may still be connected to the former primary, so
      // retry until all have been replaced.
      if (discarded <= sizeOf(pool)) return true;
      usage.readOnlyUntil = now + READ_ONLY_MS;
      return false;
    }
    // A prepared statement is unknown or exists already, as behind a transaction pooler.
    const isLostStatement = /^(26000|42P05)$/.test(sqlState);
    if (isLostStatement) usage.canPrepare = false;
    // A deadlock, a serialization failure, or a unique violation from a concurrent insert.
    const isRace = error instanceof LostRaceError || /^(40P01|40001|23505)$/.test(sqlState);
    races += 1;
    return (isRace || isLostStatement) && races < RACE_ATTEMPTS;
  };
}
