import { randomInt } from "node:crypto";
import type { Row } from "../database.ts";
import type { Calls } from "./calls.ts";
import { sqlStateOf, unconfirmedCommit } from "./errors.ts";
import { versioned } from "./migrations/routines.ts";
import { quoteIfReserved } from "./names.ts";
import { ignore } from "./pool.ts";
import type { Session } from "./session.ts";
import { clearTimer, setTimer } from "./waiting.ts";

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
 * $1 is the id of a call. Its lock finds the backend also behind a pooler. A commit that waits for
 * a standby is left waiting, because a cancellation would make its rows visible without one.
 */
const CANCEL = `select pg_cancel_backend(pid) from pg_locks
  where locktype = 'advisory' and objsubid = 1 and mode = 'ShareLock'
    and (classid::bigint << 32) + objid::bigint = $1
    and pid not in (select pid from pg_stat_activity where wait_event = 'SyncRep')`;

/** A call is one statement, unless the defaults of the database or role need to be overridden. */
export function operationCaller(calls: Calls, schema: string): CallOperation {
  const prefix = quoteIfReserved(schema);
  let needsBlock = false;
  return async (session, name, given, lockMs = Infinity) => {
    const { timeouts } = session;
    const id = randomInt(2 ** 47, 2 ** 48);
    const values = [schema, Math.min(lockMs, timeouts.lockMs), timeouts.statementMs, id, ...given];
    const text = `select * from ${prefix}.${versioned(name)}(${values.map((_, i) => `$${i + 1}`)})`;
    if (!needsBlock) {
      let isCancelSent = false;
      const cancel = ({ run }: Session): Promise<unknown> => {
        isCancelSent = true;
        return run(CANCEL, [id]);
      };
      const timer = setTimer(
        // Slow calls may hold all ordinary slots.
        () => calls.withSession(cancel, { isUrgent: true }).catch(ignore),
        timeouts.statementMs,
      );
      try {
        const rows = await session.runBare(text, values);
        // The commit may have begun to wait just before the cancellation arrived.
        if (isCancelSent) throw unconfirmedCommit("it was cancelled while it committed");
        return rows;
      } catch (error) {
        if (sqlStateOf(error) !== NEEDS_BLOCK) throw error;
        needsBlock = true;
      } finally {
        clearTimer(timer);
      }
    }
    return session.run(text, values);
  };
}
