import { StoreError } from "../../model/errors.ts";
import type { Row, Run, Statement } from "../database.ts";
import { INDEX_ORDER } from "../sql/builder.ts";
import { type Encode, withAsciiFallback } from "./encoding.ts";
import { noResponse, READ_ONLY, sqlStateOf } from "./errors.ts";
import { type Pipeline, pipelineOf, type Result, sendPipeline } from "./pipeline.ts";
import type { PostgresClient, Timeouts } from "./pool.ts";
import { asParameter } from "./transaction.ts";
import { runUntimed } from "./untimed-command.ts";
import { withTimeout } from "./waiting.ts";

/** Transactions on one client, one at a time. No setting outlives its call. */
export interface Session {
  /** Commits one statement. */
  readonly run: Run;
  /** Commits statements that return rows in one round trip, optionally with a shorter lock wait. */
  runAll(statements: readonly Statement[], lockMs?: number): Promise<(readonly Row[])[]>;
  /** Commits everything that `work` sends, or nothing. `work` may be called again. */
  transact<T>(work: (run: Run) => Promise<T>): Promise<T>;
  /** Runs a command that allows no transaction, without the session's timeouts if possible. */
  runOutsideTransaction(text: string): Promise<void>;
  /** Whether the client must be discarded. */
  isBroken(): boolean;
}

/** A process that freezes or loses its network must not keep its locks. */
const IDLE_TIMEOUT = "set local idle_in_transaction_session_timeout = 10000";
const ROLLBACK_MS = 1_000;
const PIN_PLAN = `select where concat(
  set_config('enable_seqscan', 'off', true),
  set_config('enable_bitmapscan', 'off', true),
  set_config('enable_sort', 'off', true),
  set_config('enable_incremental_sort', 'off', true),
  set_config('enable_mergejoin', 'off', true),
  set_config('enable_hashjoin', 'off', true),
  set_config('jit', 'off', true),
  set_config('plan_cache_mode', 'force_generic_plan', true)) is null`;

export function sessionOn(client: PostgresClient, timeouts: Timeouts, isPrepared = false): Session {
  const begin = (lockMs = timeouts.lockMs): readonly string[] => [
    // Our statements rely on row locks and on seeing what was committed while they waited.
    "begin isolation level read committed",
    `set local lock_timeout = ${Math.min(lockMs, timeouts.lockMs)}`,
    `set local statement_timeout = ${timeouts.statementMs}`,
  ];
  let isBroken = false;
  const send = (pipeline: Pipeline, timeoutMs = timeouts.responseMs): Promise<Result> =>
    withTimeout(sendPipeline(client, pipeline), timeoutMs, () => {
      isBroken = true;
      return noResponse(timeoutMs);
    });
  const sendBetween = async (
    first: readonly string[],
    given: readonly Statement[],
    after: readonly string[],
    encode: Encode,
  ): Promise<(readonly Row[])[]> => {
    const before = given.some(([text]) => text.endsWith(INDEX_ORDER))
      ? [...first, PIN_PLAN]
      : first;
    const statements = given.map(
      ([text, values]): Statement => [text, values.map((value) => asParameter(encode(value)))],
    );
    return [...(await send({ before, statements, after, isPrepared })).results];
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
  const runAll: Session["runAll"] = (statements, lockMs) =>
    withAsciiFallback((encode) =>
      sendBetween(begin(lockMs), statements, ["commit"], encode).catch(rollBack),
    );
  const transact = async <T>(work: (run: Run) => Promise<T>, encode: Encode): Promise<T> => {
    await send(pipelineOf(IDLE_TIMEOUT, begin()));
    const result = await work((...statement) =>
      sendBetween([], [statement], [], encode).then(firstOf),
    );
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
    run: (...statement) => runAll([statement]).then(firstOf),
    runAll,
    transact: (work) => withAsciiFallback((encode) => transact(work, encode).catch(rollBack)),
    runOutsideTransaction,
    isBroken: () => isBroken,
  };
}

const firstOf = ([rows = []]: readonly (readonly Row[])[]): readonly Row[] => rows;
