import { isStoreError, StoreError } from "../../errors/errors.ts";
import type { Exec, Row, Statement } from "../database.ts";
import { isEncodingError, unstorableArgument } from "../encoding-errors.ts";
import { INDEX_ORDER } from "../sql/builder.ts";
import { PINNED_PLAN } from "../sql/postgres-dialect.ts";
import { disconnectionError } from "./connection-errors.ts";
import { noResponse, READ_ONLY, severityOf, sqlStateOf } from "./errors.ts";
import { OWN_TRANSACTION } from "./migrator/table-lock.ts";
import type { PostgresClient, Timeouts } from "./pool.ts";
import { type Result, sendCommands, sendStatement } from "./query.ts";
import { WARNINGS, withConfirmedCommit } from "./replication.ts";
import { asParameter } from "./transaction.ts";
import { runUntimed } from "./untimed-command.ts";
import { withTimeout } from "./waiting.ts";

/** Transactions on one client, one at a time. No setting outlives its call. */
export interface Session {
  /** Commits one statement, in three round trips. */
  readonly exec: Exec;
  /** Commits one statement in one round trip, without a transaction block or settings. */
  readonly execBare: Exec;
  readonly timeouts: Timeouts;
  /** Commits everything that `body` sends, or nothing. `body` may be called again. */
  transact<T>(body: (exec: Exec) => Promise<T>): Promise<T>;
  /**
   * Runs a command that cannot run in a transaction, such as a concurrent index build. The
   * session's timeouts are lifted if possible.
   */
  runOutsideTransaction(text: string): Promise<void>;
  /** Whether the client must be discarded. */
  isBroken(): boolean;
}

/**
 * Makes the server end an idle transaction, so that a process which freezes or loses its network
 * does not keep its locks.
 */
const IDLE_TIMEOUT = { idle_in_transaction_session_timeout: 10_000 };
/** The timeout of the ping or rollback that follows an error. */
const RECOVERY_MS = 1_000;
/** An empty query, which is allowed also in a transaction that has failed. */
const PING = "-- ping";
/** Our statements rely on row locks and on seeing what was committed while they waited. */
const BEGIN = "begin isolation level read committed";
const MARK = `pg_advisory_xact_lock_shared(${OWN_TRANSACTION})`;

/**
 * Builds one statement that applies all these settings until the end of the transaction, and
 * returns no rows.
 */
function setLocal(settings: Readonly<Record<string, string | number>>, ...more: string[]): string {
  const calls = Object.entries(settings).map(
    ([name, value]) => `set_config('${name}', '${value}', true)`,
  );
  return `select where concat(${[...calls, ...more].join(", ")}) is null`;
}

const planOf = (text: string) => (text.endsWith(INDEX_ORDER) ? PINNED_PLAN : undefined);

const isFatal = (error: unknown): boolean => /^(FATAL|PANIC)$/.test(severityOf(error) ?? "");

export function sessionOn(client: PostgresClient, timeouts: Timeouts, isPrepared = false): Session {
  const limits = {
    lock_timeout: timeouts.lockMs,
    statement_timeout: timeouts.statementMs,
    ...IDLE_TIMEOUT,
    ...WARNINGS,
  };
  const begin = (plan?: typeof PINNED_PLAN): string =>
    `${BEGIN}; ${setLocal({ ...limits, ...plan }, MARK)}`;
  let isBroken = false;
  /**
   * Whether the connection is gone after this error. Only a ping can tell in general: the severity
   * is localized, and a pooler can hang up after an error of any severity.
   */
  const isLostAfter = async (error: unknown): Promise<boolean> => {
    if (isFatal(error)) return true;
    try {
      await withTimeout(sendCommands(client, PING), RECOVERY_MS, () => error);
      return false;
    } catch (failure) {
      isBroken = true;
      // If the ping itself gets a non-fatal server error, such as a cancellation, the connection is
      // not lost, and the original error stands.
      return severityOf(failure) === undefined || isFatal(failure);
    }
  };
  const classify = async (error: unknown): Promise<never> => {
    if (isStoreError(error)) throw error;
    if (!(await isLostAfter(error)))
      throw isEncodingError(error) ? unstorableArgument(error) : error;
    isBroken = true;
    throw disconnectionError(error);
  };
  /**
   * Runs one round trip with its own response timeout. A timeout for the whole transaction would
   * also count the time in which the event loop is blocked.
   */
  const timed = <T>(send: () => Promise<T>, timeoutMs = timeouts.responseMs): Promise<T> =>
    withConfirmedCommit(client, () =>
      withTimeout(send(), timeoutMs, () => {
        isBroken = true;
        return noResponse(timeoutMs);
      }),
    ).catch(classify);
  const command = (text: string, timeoutMs?: number): Promise<Result> =>
    timed(() => sendCommands(client, text), timeoutMs);
  const send = ([text, values]: Statement): Promise<readonly Row[]> => {
    const encoded = values.map(asParameter);
    return timed(() => sendStatement(client, [text, encoded], isPrepared));
  };
  const rollBack = async (error: unknown): Promise<never> => {
    // Discard a read-only client without a rollback. Closing it in mid-transaction makes a pooler
    // discard its server connection too.
    isBroken ||= sqlStateOf(error) === READ_ONLY;
    if (!isBroken) {
      await command("rollback", RECOVERY_MS).catch(() => {
        isBroken = true;
      });
    }
    throw error;
  };
  const commitOne = async (statement: Statement): Promise<readonly Row[]> => {
    // Set the timeouts in an earlier round trip, because a statement already waits for table locks
    // while it is parsed.
    await command(begin(planOf(statement[0])));
    const rows = await send(statement);
    await command("commit");
    return rows;
  };
  const exec: Exec = (...statement) => commitOne(statement).catch(rollBack);
  const execBare: Exec = async (...statement) =>
    send(statement).catch((error) => {
      isBroken ||= sqlStateOf(error) === READ_ONLY;
      throw error;
    });
  const transact = async <T>(body: (exec: Exec) => Promise<T>): Promise<T> => {
    await command(begin());
    const result = await body(async (text, values) => {
      const plan = planOf(text);
      if (plan) await command(setLocal(plan));
      return send([text, values]);
    });
    // PostgreSQL answers a commit with ROLLBACK if `body` has swallowed a statement's error.
    if ((await command("commit")).command === "ROLLBACK") {
      const help = "look for the failed statement in the server's log";
      throw new StoreError("failed", "PostgreSQL rolled back the transaction", help);
    }
    return result;
  };
  const runOutsideTransaction = async (text: string): Promise<void> => {
    // Count the client as broken until the command ends. If it is released earlier, its timeouts
    // may still be lifted, so it must not be reused.
    isBroken = true;
    await runUntimed(client, text).catch((error: unknown) => {
      // Classify the error without a ping, because `runUntimed` may have closed the client itself.
      const isLost = !isStoreError(error) && (isFatal(error) || severityOf(error) === undefined);
      throw isLost ? disconnectionError(error) : error;
    });
    isBroken = false;
  };
  return {
    exec,
    execBare,
    timeouts,
    transact: (body) => transact(body).catch(rollBack),
    runOutsideTransaction,
    isBroken: () => isBroken,
  };
}
