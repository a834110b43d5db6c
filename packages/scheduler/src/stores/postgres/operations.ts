import { randomInt } from "node:crypto";
import type { Row } from "../database.ts";
import { versioned } from "../sql/postgres-dialect.ts";
import { noRowsIfDenied, PERMISSION_DENIED, sqlStateOf, unconfirmedCommit } from "./errors.ts";
import { quoteIfReserved } from "./names.ts";
import { ignore } from "./pool.ts";
import type { PooledSessions } from "./pooled-sessions.ts";
import type { Session } from "./session.ts";
import { setTimerWithGrace } from "./waiting.ts";

/** Calls a function of `routines/operations.sql`, optionally with a shorter wait for locks. */
export type CallOperation = (
  session: Session,
  name: "enqueue" | "enqueue_new" | "exchange",
  values: readonly unknown[],
  lockMs?: number,
) => Promise<readonly Row[]>;

/** The SQLSTATE with which a function asks to be called again in a transaction block. */
const NEEDS_BLOCK = "MSH02";

/**
 * Builds the statement that cancels the call with the id $1, if `condition` holds. The call holds
 * an advisory lock on its id, which identifies its backend even behind a pooler.
 */
const cancelIf = (condition: string): string => `select pg_cancel_backend(pid) from pg_locks
  where locktype = 'advisory' and objsubid = 1 and mode = 'ShareLock'
    and (classid::bigint << 32) + objid::bigint = $1
    and ${condition}`;

/**
 * Cancels a call, unless its commit waits for a synchronous standby. Cancelling that wait would
 * make rows visible that are not replicated.
 */
const CANCEL = cancelIf(
  "pid not in (select pid from pg_stat_activity where wait_event = 'SyncRep')",
);
/**
 * The fallback for a role that may not read `pg_stat_activity`: it cancels a call only if no
 * synchronous standby is configured.
 */
const CANCEL_WITHOUT_STANDBY = cancelIf("current_setting('synchronous_standby_names') = ''");

/**
 * Returns the function that calls the SQL operations. A call takes one round trip, unless the
 * defaults of the database or role must be overridden in a transaction block.
 */
export function operationCaller(sessions: PooledSessions, schema: string): CallOperation {
  const prefix = quoteIfReserved(schema);
  let needsBlock = false;
  return async (session, name, given, lockMs = Infinity) => {
    const { timeouts } = session;
    const id = randomInt(2 ** 47, 2 ** 48);
    const values = [schema, Math.min(lockMs, timeouts.lockMs), timeouts.statementMs, id, ...given];
    const text = `select * from ${prefix}.${versioned(name)}(${values.map((_, i) => `$${i + 1}`)})`;
    if (!needsBlock) {
      try {
        return await withCancellation(
          sessions,
          session.execBare(text, values),
          id,
          timeouts.statementMs,
        );
      } catch (error) {
        if (sqlStateOf(error) !== NEEDS_BLOCK) throw error;
        needsBlock = true;
      }
    }
    return session.exec(text, values);
  };
}

/** Settles like the call with this id, and cancels it on the server after `timeoutMs`. */
async function withCancellation<T>(
  sessions: PooledSessions,
  call: Promise<T>,
  id: number,
  timeoutMs: number,
): Promise<T> {
  let isSettled = false;
  let mayBeCancelled: Promise<boolean> | undefined;
  const cancel = async (session: Session): Promise<void> => {
    if (isSettled) return;
    const found = sendCancellation(session, id);
    mayBeCancelled = found.catch(() => true);
    await found;
  };
  // Send the cancellation as urgent, because slow calls may hold all ordinary slots.
  const onTimeout = () => void sessions.withSession(cancel, { isUrgent: true }).catch(ignore);
  const clear = setTimerWithGrace(onTimeout, timeoutMs);
  const result = await call.finally(() => {
    isSettled = true;
    clear();
  });
  // The call succeeded although it was cancelled. The cancellation may have ended the commit's wait
  // for a standby, so the commit may not be replicated.
  if (await mayBeCancelled) throw unconfirmedCommit("it was cancelled while it committed");
  return result;
}

/** Cancels the call with this id on the server. False if it has ended, or may not be cancelled. */
async function sendCancellation({ exec }: Session, id: number): Promise<boolean> {
  const rows = await exec(CANCEL, [id]).catch((error: unknown) => {
    if (sqlStateOf(error) !== PERMISSION_DENIED) throw error;
    return exec(CANCEL_WITHOUT_STANDBY, [id]).catch(noRowsIfDenied);
  });
  return rows.length > 0;
}
