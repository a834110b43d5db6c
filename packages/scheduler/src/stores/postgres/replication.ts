// With synchronous replication, a commit is first stored on the primary, and then waits for a
// standby. A cancellation ends that wait but cannot undo the commit, so the server reports success
// with a warning, and others see rows that a failover would lose.

import { randomInt } from "node:crypto";
import { StoreError } from "../../model/errors.ts";
import type { Run } from "../database.ts";
import { noRowsIfDenied, unconfirmedCommit, WAITS_SINCE } from "./errors.ts";
import { IS_OWN_LOCK } from "./migrations/table-lock.ts";
import type { PostgresClient } from "./pool.ts";

/** Without this setting, the defaults of a role or database could suppress that warning. */
export const WARNINGS = { client_min_messages: "warning" };

/** Settles like `send`, but rejects if its commit has stopped waiting for a standby. */
export async function withConfirmedCommit<T>(
  client: PostgresClient,
  send: () => Promise<T>,
): Promise<T> {
  const events = client as unknown as NodeJS.EventEmitter;
  let warning: unknown;
  // The message depends on the server's language, and its SQLSTATE is that of any warning.
  const onNotice = (notice: { readonly routine?: string }): void => {
    if (notice.routine === "SyncRepWaitForLSN") warning = notice;
  };
  events.on("notice", onNotice);
  try {
    const result = await send();
    if (warning === undefined) return result;
    throw unconfirmedCommit("its wait for a synchronous standby was cancelled", warning);
  } finally {
    events.off("notice", onNotice);
  }
}

/** What is needed of a session. */
interface Sender {
  readonly runBare: Run;
  transact(work: (run: Run) => Promise<void>): Promise<void>;
}

const HAS_STANDBY = "select current_setting('synchronous_standby_names') <> '' as has_standby";

/**
 * Resolves once the synchronous standbys have every commit that is visible now. Only a transaction
 * that writes waits for them, so this inserts a row and deletes it again.
 */
export async function awaitStandby({ runBare, transact }: Sender, prefix: string): Promise<void> {
  if (!(await runBare(HAS_STANDBY, []))[0]?.has_standby) return;
  const hash = randomInt(2 ** 47, 2 ** 48);
  await transact(async (run) => {
    await run(`insert into ${prefix}.key_locks (hash) values ($1)`, [hash]);
    await run(`delete from ${prefix}.key_locks where hash = $1`, [hash]);
  });
}

/**
 * $1 is a duration in milliseconds. A role sees only the waits of its own sessions. Those of the
 * application do not count, because a long statement looks old as soon as it commits.
 */
const STALLED_COMMIT = `select exists (select from pg_stat_activity a
  where wait_event = 'SyncRep' and ${WAITS_SINCE} < clock_timestamp() - $1::float8 * interval '1 ms'
    and pid in (select pid from pg_locks where ${IS_OWN_LOCK})
  ) as is_stalled`;

/**
 * Rejects while a commit has waited for a standby for `stalledMs`. Its backend outlives a call that
 * times out, so each further write would use up one of the server's connections.
 */
export async function checkStandby({ runBare }: Sender, stalledMs: number): Promise<void> {
  const [row] = await runBare(STALLED_COMMIT, [stalledMs]).catch(noRowsIfDenied);
  if (!row?.is_stalled) return;
  const reason = "PostgreSQL cannot commit: an earlier call still waits for a synchronous standby";
  throw new StoreError("unreachable", reason, "check the standbys in pg_stat_replication");
}
