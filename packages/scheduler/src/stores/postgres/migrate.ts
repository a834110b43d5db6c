import { performance } from "node:perf_hooks";
import { isCallError, isStoreError, migrationError, StoreError } from "../../errors/errors.ts";
import type { Exec, Row } from "../database.ts";
import type { StoreWarning } from "../notifications.ts";
import { migrate, needsMigration } from "../sql/base/migrate.ts";
import { LOCK_TIMEOUT, PERMISSION_DENIED, sqlStateOf } from "./errors.ts";
import { advance, type BuildDecision, findBlocker } from "./index-builds.ts";
import { canFinish } from "./migrator/deferred.ts";
import {
  OLDER_WORKER,
  STOP_OLDER_WORKERS,
  schedulerMigrations,
} from "./migrator/scheduler-migrations.ts";
import { migrationLock, postgresTarget } from "./migrator/script.ts";
import type { Timeouts } from "./pool.ts";
import type { PooledSessions } from "./pooled-sessions.ts";
import { explainUnsupported } from "./server-kind.ts";
import type { Session } from "./session.ts";
import { sleep, UNLIMITED_MS } from "./waiting.ts";

/**
 * The timeouts of a migration session. `lockMs` bounds the wait for another process's migration;
 * table locks get a shorter timeout.
 */
const TIMEOUTS: Timeouts = { lockMs: 5_000, statementMs: 0, responseMs: UNLIMITED_MS };
/** The SQLSTATEs of a cancelled statement and a terminated session. */
const INTERRUPTED = /^(57014|57P01)$/;
const RETRY_MS = 1_000;
const CANCEL_CHECK_MS = 100;
const WARN_MS = 60_000;
const STILL_RUNNING: StoreWarning = {
  code: "migrationWaiting",
  message:
    "the migration is still running\n" +
    "help: look for it in pg_stat_activity; if an index build waits, end the older transaction " +
    "that pg_blocking_pids() names, and if the migration is not listed, restart this process",
};
const waitsFor = (pid: number): StoreWarning => ({
  code: "migrationWaiting",
  message:
    `an index build of the migration waits for the older transaction of process ${pid}\n` +
    "help: wait for that transaction, or end it; see pg_stat_activity",
});
/** Disables `transaction_timeout` for this transaction, if it exists (PostgreSQL 17 and later). */
const NO_TRANSACTION_TIMEOUT =
  "select set_config(name, '0', true) from pg_settings where name = 'transaction_timeout'";

type Warn = (warning: StoreWarning) => void;

interface MigrationOptions {
  readonly warn: Warn;
  readonly isCancelled?: () => boolean;
}

/** Brings the schema up to date. It retries after lock timeouts until `isCancelled` is true. */
export async function migrateWithRetries(
  sessions: PooledSessions,
  schema: string,
  { warn, isCancelled = () => false }: MigrationOptions,
): Promise<void> {
  let hasConnected = false;
  const check = (session: Session): Promise<SchemaState> => {
    hasConnected = true;
    return readState(session.exec, schema);
  };
  let warnAt = 0;
  for (;;) {
    try {
      const state = await sessions.withSession(check, { retriesLocks: false });
      if (state === "outdated" || state === "unfinished") {
        await withReminder(warn, () => upgrade(sessions, schema, { warn, isCancelled })).catch(
          (error) => explainDenial(schema, error),
        );
      } else if (state === "needsRepair") await repair(sessions, schema);
      return;
    } catch (error) {
      if (sqlStateOf(error) !== LOCK_TIMEOUT) {
        const failed = failure(schema, error);
        throw hasConnected ? await explainUnsupported(sessions, failed) : failed;
      }
      if (performance.now() >= warnAt) {
        warnAt = performance.now() + WARN_MS;
        const message = `the migration is retried after a ${(error as Error).message}`;
        warn({ code: "migrationWaiting", message });
      }
      await sleep(RETRY_MS * (1 + Math.random()));
      if (isCancelled()) throw error;
    }
  }
}

/**
 * Commits a migration of other tables in the schema, such as the fleet's, with the timeouts and
 * retries of the scheduler's own migrations.
 */
export async function runMigration<T>(
  sessions: PooledSessions,
  body: (exec: Exec) => Promise<T>,
  warn: Warn,
): Promise<T> {
  return withReminder(warn, async () => {
    for (;;) {
      try {
        return await withMigrationSession(sessions, (session) => commit(session, body));
      } catch (error) {
        if (sqlStateOf(error) !== LOCK_TIMEOUT) throw error;
        await sleep(RETRY_MS * (1 + Math.random()));
      }
    }
  });
}

/**
 * Applies the missing steps in a caller's transaction, where a failure cannot be retried. Deferred
 * work is left to `migrateWithRetries`, whose index builds wait for that transaction.
 */
export async function migrateWithin(
  exec: Exec,
  sessions: PooledSessions,
  schema: string,
): Promise<void> {
  try {
    if (!(await needsMigration(targetOf(schema), exec))) return;
    await migrate(targetOf(schema), exec).catch((error) => explainDenial(schema, error));
  } catch (error) {
    // The caller's transaction has failed, so read the server's version through the pool.
    throw await explainUnsupported(sessions, failure(schema, error));
  }
}

/** Rejects unless the schema is up to date. It only reads. */
export async function checkMigrated(exec: Exec, schema: string): Promise<void> {
  const found = await readState(exec, schema);
  if (found === "current" || found === "needsRepair") return;
  const state =
    found === "unfinished"
      ? "has a migration that is still running or was interrupted"
      : "is missing, was renamed or needs a migration";
  const reason = `the schema ${schema} ${state}, and migrate is false`;
  const help = "check the database and schema, or run migrate(pool, { schema }) or migrationSql()";
  throw new StoreError("missingTables", reason, help);
}

/**
 * Applies the missing steps, and then builds their deferred indexes one at a time, in coordination
 * with other migrating processes.
 */
async function upgrade(
  sessions: PooledSessions,
  schema: string,
  { warn, isCancelled }: Required<MigrationOptions>,
): Promise<void> {
  const set = schedulerMigrations(schema);
  const applyMigrations = (exec: Exec) => migrate(postgresTarget(set), exec);
  await withMigrationSession(sessions, (session) => commit(session, applyMigrations));
  const checkCancelled = (): void => {
    if (!isCancelled()) return;
    const reason = `the migration of the schema ${schema} was stopped before its last index`;
    throw new StoreError("failed", reason, "start again, or run migrate(pool), to finish it");
  };
  let lastBlocker: number | undefined;
  const buildNext = async (session: Session): Promise<BuildDecision> => {
    const decision = await commit(session, (exec) => advance(exec, set));
    if (decision.kind !== "done") checkCancelled();
    if (decision.kind === "build") {
      const blocker = await findBlocker(session.exec);
      if (blocker !== undefined && blocker !== lastBlocker) warn(waitsFor(blocker));
      lastBlocker = blocker;
      await abandonable(session.runOutsideTransaction(decision.statement), checkCancelled);
    }
    return decision;
  };
  for (;;) {
    const { kind } = await withMigrationSession(sessions, buildNext);
    if (kind === "done") return;
    if (kind === "wait") await sleep(RETRY_MS);
  }
}

/** Runs the schema's `Repair` when no migration is pending. An upgrade includes it. */
async function repair(sessions: PooledSessions, schema: string): Promise<void> {
  const set = schedulerMigrations(schema);
  if (set.repair === undefined) return;
  const text = `do $$ begin perform ${migrationLock(set)}; ${set.repair.statement}; end $$`;
  await withMigrationSession(sessions, ({ exec }) => exec(text, []));
}

/** Stops waiting for a build once `check` throws. The server may still complete that build. */
async function abandonable(build: Promise<void>, check: () => void): Promise<void> {
  const built = build.then(() => true);
  while (!(await Promise.race([built, sleep(CANCEL_CHECK_MS)]))) check();
}

const withMigrationSession = <T>(
  sessions: PooledSessions,
  body: (session: Session) => Promise<T>,
): Promise<T> =>
  sessions
    .withSession(body, { timeouts: TIMEOUTS, retriesLocks: false })
    .catch(explainInterruption);

const commit = <T>(session: Session, body: (exec: Exec) => Promise<T>): Promise<T> =>
  session.transact((exec) => exec(NO_TRANSACTION_TIMEOUT, []).then(() => body(exec)));

/**
 * Runs `body`, and warns every minute until it ends. A migration has no timeout, so a dead
 * connection would otherwise go unnoticed.
 */
function withReminder<T>(warn: Warn, body: () => Promise<T>): Promise<T> {
  const reminder = setInterval(() => warn(STILL_RUNNING), WARN_MS);
  return body().finally(() => clearInterval(reminder));
}

const targetOf = (schema: string) => postgresTarget(schedulerMigrations(schema));

type SchemaState = "current" | "needsRepair" | "outdated" | "unfinished";

/** Finds what the schema needs. It takes two statements, because the tables may not exist. */
async function readState(exec: Exec, schema: string): Promise<SchemaState> {
  const set = schedulerMigrations(schema);
  const columns = [
    `${canFinish(set)} as is_unfinished`,
    `${set.repair?.isNeeded ?? false} as needs_repair`,
  ];
  let facts: Row = {};
  const target = postgresTarget(set, columns);
  const isOutdated = await needsMigration(target, async (...statement) => {
    const rows = await exec(...statement);
    facts = { ...facts, ...rows[0] };
    return rows;
  });
  if (facts.is_unfinished) return "unfinished";
  if (isOutdated) return "outdated";
  return facts.needs_repair ? "needsRepair" : "current";
}

/**
 * Rethrows the error, with its own help text if the server interrupted the migration. The usual
 * help, to raise `query_timeout` or check the address, does not apply then.
 */
function explainInterruption(error: unknown): never {
  if (!isStoreError(error) || error.code !== "unreachable") throw error;
  if (!INTERRUPTED.test(sqlStateOf(error))) throw error;
  const cause = error.cause as Error;
  const reason = `PostgreSQL interrupted the migration: ${cause.message}`;
  throw new StoreError("unreachable", reason, "run it again to continue", cause);
}

function explainDenial(schema: string, error: Error): never {
  if (sqlStateOf(error) !== PERMISSION_DENIED) throw error;
  const denial = (isStoreError(error) ? error.cause : error) as Error;
  const reason =
    `the schema ${schema} is new, older or renamed, ` +
    `and needs a migration that this role may not run: ${denial.message}`;
  const help = "run migrate(pool) or migrationSql() as the owner, and then grantsSql({ role })";
  throw new StoreError("failed", reason, help, denial);
}

/**
 * Converts an error of a migration for the caller. Whatever the server refuses while a store opens
 * gets the code `failed`.
 */
function failure(schema: string, error: unknown): unknown {
  if (isCallError(error) && error.code === "invalidTransaction") return error;
  if (sqlStateOf(error) === OLDER_WORKER) {
    // Supply the help text here, because not every driver passes on the server's hint.
    return new StoreError("failed", (error as Error).message, STOP_OLDER_WORKERS, error);
  }
  if (!isStoreError(error)) return migrationError(`the schema ${schema}`, error);
  if (["newer", "unreachable", "poolExhausted"].includes(error.code)) return error;
  return new StoreError("failed", error.reason, error.help, error.cause);
}
