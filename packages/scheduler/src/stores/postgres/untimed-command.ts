// Runs a command that cannot run in a transaction, such as a concurrent index build, without
// timeouts. `set local` cannot lift them for such a command, so they are lifted for the session. A
// pooler must not give that server connection to another client until they are restored.

import { StoreError } from "../../errors/errors.ts";
import { sqlStateOf } from "./errors.ts";
import { leavePipelineMode, type PostgresClient } from "./pool.ts";
import { sendCommand, type Wire } from "./query.ts";
import { clearTimer, setTimer, UNLIMITED_MS } from "./waiting.ts";

/**
 * A query fragment for the rows of the timeout settings. It reads `pg_settings`, because
 * `transaction_timeout` exists only from PostgreSQL 17 on.
 */
const TIMEOUTS = `pg_settings
  where name in ('statement_timeout', 'lock_timeout', 'transaction_timeout')`;
const LIST_ACTIVE = `select name from ${TIMEOUTS} and setting <> '0'`;
const forEachTimeout = (call: string): string =>
  `select where (select count(${call}) from ${TIMEOUTS}) is null`;
const LIFT = [
  "begin",
  forEachTimeout("set_config('mesh.saved_' || name, setting, false)"),
  forEachTimeout("set_config(name, '0', false)"),
  "commit",
];
/**
 * Restores the saved timeouts. It commits explicitly, or the session would hold a snapshot for as
 * long as a frozen client fails to send Sync.
 */
const RESTORE = [
  "begin",
  forEachTimeout("set_config(name, current_setting('mesh.saved_' || name), false)"),
  "commit",
];
/** The SQLSTATEs of a statement timeout and a transaction timeout. */
const TIMED_OUT = /^(57014|25P04)$/;
/** The wait for the first response, which never comes from a pooler that ignores Flush. */
const FLUSH_MS = 15_000;

/**
 * Runs the command with the server's timeouts lifted, unless a wrapper of the client prevents that.
 * The client must not be used until the result resolves, nor after it rejects.
 */
export async function runUntimed(client: PostgresClient, text: string): Promise<void> {
  // In pipeline mode, pg refuses custom queries. No other query is pending on this client.
  const restoreMode = leavePipelineMode(client);
  const send = (sql: string) => sendCommand(client, sql);
  const hasTimeouts = (await send(LIST_ACTIVE)).rows.length > 0;
  // An ordinary round trip works with every pooler, so it is used wherever it is enough.
  if (!hasTimeouts) await send(text);
  else if (takesCustomQueries(client)) await sendWithDeferredSync(client, text);
  else await send(text).catch(explainWrapper);
  restoreMode();
}

/** False in pipeline mode, and for a wrapper that hides the client's `connection`. */
function takesCustomQueries(client: PostgresClient): boolean {
  const driver = client as { readonly connection?: Partial<Wire>; readonly pipeline?: boolean };
  return driver.connection?.parse !== undefined && !driver.pipeline;
}

/**
 * Lifts the timeouts, runs the command and restores them, before a single Sync message. A pooler
 * keeps a server connection until the Sync, and discards it if the client leaves earlier, so no
 * other client gets a connection without timeouts.
 */
function sendWithDeferredSync(client: PostgresClient, text: string): Promise<void> {
  const batches = [LIFT, [text, ...RESTORE]];
  let remaining = batches.flat().length;
  let timer: NodeJS.Timeout | undefined;
  return new Promise<void>((resolve, reject) => {
    const query = {
      text,
      query_timeout: UNLIMITED_MS,
      callback: (error?: unknown): void => (error ? reject(error) : resolve()),
      submit(wire: Wire): void {
        timer = setTimer(() => this.handleError(flushIgnored(), wire), FLUSH_MS);
        for (const commands of batches) writeAndFlush(wire, commands);
      },
      handleCommandComplete(_: unknown, wire: Wire): void {
        clearTimer(timer);
        remaining -= 1;
        if (remaining === 0) wire.sync();
      },
      handleError(error: unknown, wire: Wire): void {
        // Close the socket. No Sync was sent, so the server would never answer another query on it.
        wire.stream.destroy();
        this.callback(error);
      },
      handleReadyForQuery(): void {
        this.callback();
      },
    };
    Promise.resolve(client.query(query)).catch(reject);
  }).finally(() => clearTimer(timer));
}

function writeAndFlush(wire: Wire, commands: readonly string[]): void {
  for (const text of commands) {
    wire.parse({ text });
    wire.bind({});
    wire.execute({});
  }
  wire.flush();
}

function flushIgnored(): StoreError {
  const reason = `an index build got no response from PostgreSQL within ${FLUSH_MS} ms`;
  const help = "check the server; behind a pooler, run migrate(pool) with a direct connection";
  return new StoreError("unreachable", reason, help);
}

function explainWrapper(error: Error): never {
  if (!TIMED_OUT.test(sqlStateOf(error))) throw error;
  const reason = "the timeouts of a wrapped client cannot be lifted for an index build";
  const help = "run migrate(pool) with a plain pg.Pool";
  throw new StoreError("failed", `${reason}: ${error.message}`, help, error);
}
