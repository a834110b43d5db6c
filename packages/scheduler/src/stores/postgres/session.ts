import { StoreError } from "../../model/errors.ts";
import type { Row, Run, Statement } from "../database.ts";
import { INDEX_ORDER } from "../sql/builder.ts";
import { PINNED_PLAN } from "../sql/postgres-dialect.ts";
import { type Encode, withAsciiFallback } from "./encoding.ts";
import { noResponse, OWN_TRANSACTION, READ_ONLY, sqlStateOf } from "./errors.ts";
import { type Pipeline, pipelineOf, type Result, sendPipeline } from "./pipeline.ts";
import type { PostgresClient, Timeouts } from "./pool.ts";
import { WARNINGS, withConfirmedCommit } from "./replication.ts";
import { asParameter } from "./transaction.ts";
import { runUntimed } from "./untimed-command.ts";
import { withTimeout } from "./waiting.ts";

/** Transactions on one client, one at a time. No setting outlives its call. */
export interface Session {
  /** Commits one statement, in three round trips. */
  readonly run: Run;
  /** The same in one round trip, for a statement that needs no transaction block or settings. */
  readonly runBare: Run;
  readonly timeouts: Timeouts;
  /** Commits everything that `work` sends, or nothing. `work` may be called again. */
  transact<T>(work: (run: Run) => Promise<T>): Promise<T>;
  /** Runs a command that allows no transaction, without the session's timeouts if possible. */
  runOutsideTransaction(text: string): Promise<void>;
  /** Whether the client must be discarded. */
  isBroken(): boolean;
}

/** A process that freezes or loses its network must not keep its locks. */
const IDLE_TIMEOUT = { idle_in_transaction_session_timeout: 10_000 };
/** The SQLSTATEs of errors that end only their statement. */
const KEEPS_CONNECTION = /^([2-4]....|55...|57014|MSH..)$/;
const ROLLBACK_MS = 1_000;
/** Our statements rely on row locks and on seeing what was committed while they waited. */
const BEGIN = "begin isolation level read committed";
const MARK = `pg_advisory_xact_lock_shared(${OWN_TRANSACTION})`;

/** One statement without rows that makes all these settings, until the end of the transaction. */
function setLocal(settings: Readonly<Record<string, string | number>>, ...more: string[]): string {
  const calls = Object.entries(settings).map(
    ([name, value]) => `set_config('${name}', '${value}', true)`,
  );
  return `select where concat(${[...calls, ...more].join(", ")}) is null`;
}

const planOf = (text: string) => (text.endsWith(INDEX_ORDER) ? PINNED_PLAN : undefined);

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
  const send = (pipeline: Pipeline, timeoutMs = timeouts.responseMs): Promise<Result> =>
    withConfirmedCommit(client, () =>
      withTimeout(sendPipeline(client, pipeline), timeoutMs, () => {
        isBroken = true;
        return noResponse(timeoutMs);
      }),
    );
  const sendBetween = async (
    before: readonly string[],
    [text, values]: Statement,
    after: readonly string[],
    encode: Encode,
  ): Promise<readonly Row[]> => {
    const statement = [text, values.map((value) => asParameter(encode(value)))] as const;
    return (await send({ before, statement, after, isPrepared })).rows;
  };
  const rollBack = async (error: unknown): Promise<never> => {
    // Closing a client in mid-transaction makes a pooler discard its server connection, too.
    isBroken ||= sqlStateOf(error) === READ_ONLY;
    if (!isBroken) {
      await send(pipelineOf("rollback"), ROLLBACK_MS).catch(() => {
        isBroken = true;
      });
    }
    throw error;
  };
  const run: Run = (text, values) => {
    const before = [begin(planOf(text))];
    return withAsciiFallback((encode) =>
      sendBetween(before, [text, values], ["commit"], encode).catch(rollBack),
    );
  };
  const runBare: Run = (...statement) =>
    withAsciiFallback((encode) => sendBetween([], statement, [], encode)).catch((error) => {
      isBroken ||= sqlStateOf(error) === READ_ONLY || !KEEPS_CONNECTION.test(sqlStateOf(error));
      throw error;
    });
  const transact = async <T>(work: (run: Run) => Promise<T>, encode: Encode): Promise<T> => {
    await send(pipelineOf(begin()));
    const result = await work((text, values) => {
      const plan = planOf(text);
      return sendBetween(plan ? [setLocal(plan)] : [], [text, values], [], encode);
    });
    // This is the response to a commit after `work` has swallowed an error.
    if ((await send(pipelineOf("commit"))).command === "ROLLBACK") {
      const help = "look for the failed statement in the server's log";
      throw new StoreError("failed", "PostgreSQL rolled back the transaction", help);
    }
    return result;
  };
  const runOutsideTransaction = async (text: string): Promise<void> => {
    // A client that is released before the end may have no timeouts.
    isBroken = true;
    await runUntimed(client, text);
    isBroken = false;
  };
  return {
    run,
    runBare,
    timeouts,
    transact: (work) => withAsciiFallback((encode) => transact(work, encode).catch(rollBack)),
    runOutsideTransaction,
    isBroken: () => isBroken,
  };
}
