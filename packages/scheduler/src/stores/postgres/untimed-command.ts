// Runs a command that allows no transaction, such as a concurrent index build. `set local` cannot
// lift the timeouts for it, so they are lifted for the session. A pooler must not give that server
// connection to another client until they are restored.

import { type Driver, pipelineOf, sendPipeline, type Wire } from "./pipeline.ts";
import { leavePipelineMode, type PostgresClient } from "./pool.ts";
import { UNLIMITED_MS } from "./waiting.ts";

/** `transaction_timeout` exists from PostgreSQL 17 on. */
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
const RESTORE = forEachTimeout("set_config(name, current_setting('mesh.saved_' || name), false)");

/**
 * Resolves once the command has run. Until then, and after a failure, the client must not be
 * reused. A wrapper that hides the connection of `pg` keeps the session's timeouts.
 */
export async function runUntimed(client: PostgresClient, text: string): Promise<void> {
  const exposesConnection = (client as Driver).connection?.parse !== undefined;
  if (!exposesConnection || !(await hasTimeouts(client))) {
    await sendPipeline(client, pipelineOf(text));
    return;
  }
  // In pipeline mode, pg refuses custom queries. No other query is pending on this client.
  const restoreMode = leavePipelineMode(client);
  await sendOnOneConnection(client, [...LIFT, text, RESTORE]);
  restoreMode();
}

async function hasTimeouts(client: PostgresClient): Promise<boolean> {
  const { results } = await sendPipeline(client, pipelineOf(LIST_ACTIVE));
  return results.flat().length > 0;
}

/**
 * A pooler keeps a server connection until the Sync message, and discards it if the client leaves
 * earlier. So the Sync is sent only when every command has succeeded.
 */
function sendOnOneConnection(client: PostgresClient, commands: readonly string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    let remaining = commands.length;
    const query = {
      text: commands.join(";\n"),
      query_timeout: UNLIMITED_MS,
      callback: (error?: unknown): void => (error ? reject(error) : resolve()),
      submit(wire: Wire): void {
        for (const text of commands) {
          wire.parse({ text });
          wire.bind({});
          wire.execute({});
        }
        wire.flush();
      },
      handleCommandComplete(_: unknown, wire: Wire): void {
        remaining -= 1;
        if (remaining === 0) wire.sync();
      },
      handleError(error: unknown, wire: Wire): void {
        // Without a Sync, the server would never answer another query on this client.
        wire.stream.destroy();
        this.callback(error);
      },
      handleReadyForQuery(): void {
        this.callback();
      },
    };
    Promise.resolve(client.query(query)).catch(reject);
  });
}
