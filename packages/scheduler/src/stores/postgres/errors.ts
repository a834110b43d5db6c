import { isStoreError, StoreError, type StoreErrorCode } from "../../errors/errors.ts";
import type { Exec } from "../database.ts";
import type { StoreWarning } from "../notifications.ts";
import { quoteName } from "../sql/base/builder.ts";
import type { Index } from "../sql/base/migrate.ts";
import { OWN_TRANSACTION } from "./migrator/table-lock.ts";
import { RENAMED } from "./routines/maintenance.ts";
import { expectedIndexes } from "./schema/schema.ts";

export const IDLE_TIMEOUT = "25P03";
export const LOCK_TIMEOUT = "55P03";
export const READ_ONLY = "25006";
export const PERMISSION_DENIED = "42501";

const CHECK_SERVER = "check that PostgreSQL runs, and that its address and password are right";
const NOT_REACHED = "PostgreSQL cannot be reached";
export const CHECK_LOGIN = "check the user and password";

type Cause = readonly [sqlState: RegExp, code: StoreErrorCode, reason: string, help: string];

/**
 * Maps the SQLSTATEs of conditions that stop all work, as opposed to errors in the data of one
 * call, to a `StoreError`.
 */
const CAUSES: readonly Cause[] = [
  [/^25006$/, "notWritable", "PostgreSQL is read-only", "connect to the primary server"],
  [/^28/, "authentication", "PostgreSQL authentication failed", CHECK_LOGIN],
  [
    /^42501$/,
    "permissionDenied",
    "the PostgreSQL role lacks a privilege",
    "run the result of grantsSql({ schema, role }) as the owner of the tables",
  ],
  [
    /^(42P01|3F000|3D000)$/,
    "missingTables",
    "the scheduler's tables are missing",
    "check the database and schema; restore the tables, or create them with migrate(pool)",
  ],
  [
    new RegExp(`^${RENAMED}$`),
    "missingTables",
    "the scheduler's functions belong to another schema",
    "run migrate(pool, { schema }) or migrationSql({ schema }) as the owner of the tables",
  ],
  [/^53100$/, "full", "the disk of PostgreSQL is full", "free disk space on the server"],
  [
    /^57014$/,
    "unreachable",
    "PostgreSQL timed out or cancelled the call",
    "check the load of the server, or raise the pool's query_timeout",
  ],
  [
    /^25P03$/,
    "unreachable",
    "PostgreSQL ended an idle transaction",
    "look for a slow link, a blocked event loop or a low idle_in_transaction_session_timeout",
  ],
  [
    /^25P04$/,
    "unreachable",
    "PostgreSQL ended a long transaction",
    "raise the transaction_timeout of the role or database",
  ],
  // These can also arrive on a live connection: a pooler may report that it has no server, and keep
  // its client connected.
  [/^(08\w{3}|57P0\d|53300)$/, "unreachable", NOT_REACHED, CHECK_SERVER],
  [/^XX00[12]$/, "damaged", "PostgreSQL found corrupt data", "reindex, or restore a backup"],
  [/^(53[024]00|58\w{3})$/, "failed", "PostgreSQL lacks a resource", "check the server's log"],
];

/**
 * The errors of connections that were lost during a statement. `sqlStateOf` hides their SQLSTATE,
 * because it does not tell whether the statement took effect.
 */
const unknownOutcomes = /* @__PURE__ */ new WeakSet<StoreError>();

/** The SQLSTATE of a driver error, also of one that a `StoreError` wraps. */
export function sqlStateOf(error: unknown): string {
  const original = isStoreError(error) && !unknownOutcomes.has(error) ? error.cause : error;
  return String((original as { code?: unknown } | undefined)?.code);
}

/**
 * The error's message, or its code if it has none, as after failing to connect to several
 * addresses.
 */
export function messageOf(error: unknown): string {
  const { message, code } = (error ?? {}) as { message?: unknown; code?: unknown };
  return String(message || code || error);
}

/** The severity of an error from the server, in the language of its `lc_messages`. */
export const severityOf = (error: unknown): string | undefined =>
  (error as { severity?: string } | undefined)?.severity;

/**
 * A `catch` handler that turns a permission error into no rows, for reading a system view whose
 * access an operator may have revoked.
 */
export const noRowsIfDenied = (error: unknown): Promise<readonly never[]> =>
  sqlStateOf(error) === PERMISSION_DENIED ? Promise.resolve([]) : Promise.reject(error);

/** A `StoreError` for a condition that stops all work; any other error is returned unchanged. */
export function translate(error: unknown): unknown {
  if (isStoreError(error)) return error;
  // An insert with a unique key names the index `jobs_unique`, so a dropped index arrives as an
  // "undefined table" error.
  const schema = sqlStateOf(error) === "42P01" && /(\w+)\.jobs_unique\b/.exec(String(error))?.[1];
  if (schema) {
    const missing = expectedIndexes(quoteName(schema)).filter(({ name }) => name === "jobs_unique");
    return missingIndexError(schema, missing, error);
  }
  const cause = causeOf(error);
  if (cause === undefined) return error;
  const [, code, reason, help] = cause;
  return new StoreError(code, `${reason}: ${(error as Error).message}`, help, error);
}

const causeOf = (error: unknown): Cause | undefined =>
  CAUSES.find(([sqlState]) => sqlState.test(sqlStateOf(error)));

/**
 * The `unreachable` error for a connection that failed or ended. A known SQLSTATE changes only its
 * text.
 */
export function outage(error: unknown): StoreError {
  const [, , reason = NOT_REACHED, help = CHECK_SERVER] = causeOf(error) ?? [];
  return new StoreError("unreachable", `${reason}: ${messageOf(error)}`, help, error);
}

/** The server has ended the session for a timeout, a recovery conflict or an operator's command. */
const ENDED_BY_SERVER = /^(25P03|40001|57P01)$/;

/** The error for a connection that ended during a statement, which may or may not have run. */
export function lostConnection(error: unknown): StoreError {
  const lost = outage(error);
  if (!ENDED_BY_SERVER.test(sqlStateOf(error))) unknownOutcomes.add(lost);
  return lost;
}

export function noResponse(timeoutMs: number, cause?: unknown): StoreError {
  const reason = `${NOT_REACHED}: no response within ${timeoutMs} ms`;
  return new StoreError("unreachable", reason, CHECK_SERVER, cause);
}

/** The error for a commit that the primary has stored, but that a failover may lose. */
export function unconfirmedCommit(why: string, cause?: unknown): StoreError {
  const reason = `the outcome of a call to PostgreSQL is unknown: ${why}`;
  const help = "check the server's load and its standbys in pg_stat_replication";
  return new StoreError("unreachable", reason, help, cause);
}

const LIMIT_ATTEMPTS =
  "set connectionTimeoutMillis on the pool, or a silent connection attempt keeps its slot";

export function poolExhausted(waitMs: number, mayBeAttempts = false): StoreError {
  const reason = `the PostgreSQL pool is exhausted: no client became free within ${waitMs} ms`;
  const help = "raise the pool's max, or release its clients sooner";
  return new StoreError(
    "poolExhausted",
    reason,
    mayBeAttempts ? `${help}; ${LIMIT_ATTEMPTS}` : help,
  );
}

/** The error for a pool that is full of connection attempts which have no timeout. */
export function silentAttempts(waitMs: number): StoreError {
  const { reason, help } = noResponse(waitMs);
  return new StoreError("unreachable", reason, `${help}; ${LIMIT_ATTEMPTS}`);
}

/**
 * An SQL expression for the earliest time at which the current wait of the session `a` in
 * `pg_stat_activity` can have begun. It includes `xact_start`, because a procedure that commits
 * starts new transactions without updating `state_change`.
 */
export const WAITS_SINCE = "greatest(a.state_change, a.xact_start)";

/**
 * Finds the session that probably caused a lock timeout in the schema $1. The wait is over by now,
 * so this is a guess: it prefers a stalled session, then the strongest lock, then the oldest
 * transaction. A session counts as stalled after $2 milliseconds.
 */
const LOCK_HOLDER = `
  select l.pid, l.mode, c.relname, a.application_name,
    case when ${WAITS_SINCE} < clock_timestamp() - $2::float8 * interval '1 ms' then
      case when a.wait_event = 'SyncRep' then 'a synchronous standby'
        when a.wait_event_type = 'Client' and a.pid in (select pid from pg_locks
          where locktype = 'advisory' and (classid, objid, objsubid) = (0, ${OWN_TRANSACTION}, 1))
        then 'a scheduler that does not respond' end
    end as awaited
  from pg_locks l
  join pg_database d on d.oid = l.database and d.datname = current_database()
  join pg_class c on c.oid = l.relation and c.relkind = 'r'
  join pg_namespace n on n.oid = c.relnamespace and n.nspname = $1
  join pg_stat_activity a on a.pid = l.pid
  where l.granted and a.wait_event_type is distinct from 'Lock'
  order by awaited nulls last,
    l.mode ~ '^(AccessExclusive|Exclusive|ShareRowExclusive|Share)Lock$' desc, a.xact_start
  limit 1`;

interface LockWait {
  readonly schema: string;
  /** The total time for which the call retries after lock timeouts. */
  readonly retryMs: number;
}

/**
 * The error for a lock timeout, naming the session that probably holds the lock. If that session
 * waits for a lost standby or client, the code is `unreachable` instead of `locked`.
 */
export async function lockError(
  exec: Exec,
  { schema, retryMs }: LockWait,
  cause: unknown,
): Promise<StoreError> {
  const [holder] = await exec(LOCK_HOLDER, [schema, retryMs / 2]).catch(() => []);
  let reason = `lock timeout in the PostgreSQL schema ${schema}`;
  if (holder !== undefined) {
    const { pid, mode, relname, application_name: application, awaited } = holder;
    const session = application ? `${pid} (${application})` : pid;
    reason += `: process ${session} holds ${mode} on ${relname}`;
    if (awaited) {
      const help = "check the network and the standbys; see pg_stat_activity";
      return new StoreError("unreachable", `${reason}, and waits for ${awaited}`, help, cause);
    }
  }
  const help = "wait for the transaction that holds the lock, or end it; see pg_stat_activity";
  return new StoreError("locked", reason, help, cause);
}

/** The error for missing indexes of which one or more is unique. */
export function missingIndexError(
  schema: string,
  missing: readonly Index[],
  cause?: unknown,
): StoreError {
  const reason = `${describe(schema, missing)}, so duplicates cannot be detected`;
  return new StoreError("damaged", reason, rebuild(schema, missing), cause);
}

/** The warning for missing indexes of which none is unique. */
export function missingIndexWarning(schema: string, missing: readonly Index[]): StoreWarning {
  const message = `${describe(schema, missing)}, so some statements read whole tables`;
  return { code: "missingIndex", message: `${message}\nhelp: ${rebuild(schema, missing)}` };
}

export const isKey = ({ name }: Index): boolean => name.endsWith("_pkey");

function describe(schema: string, missing: readonly Index[]): string {
  const names = missing.map(({ name }) => name).join(", ");
  return `the schema ${schema} lacks the ${missing.length > 1 ? "indexes" : "index"} ${names}`;
}

/**
 * The help text with the statements that recreate the missing indexes. The store rebuilds them
 * itself only in an upgrade, because on a large table that would delay an ordinary restart.
 */
function rebuild(schema: string, missing: readonly Index[]): string {
  const statements = missing.flatMap((index) =>
    isKey(index)
      ? index.create
      : [
          // An interrupted concurrent build leaves an invalid index, which must be dropped first.
          `drop index concurrently if exists ${quoteName(schema)}.${index.name}`,
          index.create.replace("index", "index concurrently").replaceAll(/\s+/g, " "),
        ],
  );
  return `run as the owner, one statement at a time: ${statements.join("; ")};`;
}
