import type { Database, Dialect } from "../database.ts";
import { INDEX_ORDER, keptValues } from "../sql/base/builder.ts";
import type { ExpiryDriver } from "../sql/base/dialect.ts";
import { IS_CLAIMED, IS_FINISHED, JOB_COLUMNS, jobOf } from "../sql/base/job-rows.ts";
import { isHeld, streamBytes } from "../sql/job-data-statements.ts";
import { latestRunConditions } from "../sql/latest-runs.ts";
import { outcomeHoldOf, postgresDialect } from "../sql/postgres-dialect.ts";
import { HOLD_MS } from "../waits.ts";
import { sqlStateOf } from "./errors.ts";
import { json, TTL_MS } from "./routines/retention.ts";

const START = Number.MIN_SAFE_INTEGER;

/**
 * The most bytes of Jobs and their streams in one page of deletions, so that it stays far below the
 * statement timeout.
 */
const PAGE_BYTES = 32_000_000;
/** The most expired Jobs that a page returns undeleted, for the caller to decide on. */
const UNDECIDED = 200;
/** The SQLSTATEs for JSON that cannot be parsed: a data exception, or too deep a nesting. */
const UNREADABLE = /^(22...|54001)$/;

/** Deletes a page of expired Jobs in one statement, in one process at a time. */
export function postgresExpiry(database: Database, isClockReal: boolean): ExpiryDriver {
  const { oldest } = outcomeHoldOf(database.table("jobs"));
  const lockName = `mesh-retention:${database.table("jobs")}`;
  // The `wake_at` at which the next page of a backlog starts. Without it, each page would skip the
  // deleted rows that an old snapshot keeps in the index. It is reset when the backlog is done.
  let cursor = START;
  return async ({ limit, ...kept }, now) => {
    const from = cursor;
    cursor = START;
    try {
      // Read the oldest retention hold before deleting. If its transaction commits just after the
      // deletion's snapshot, the deletion sees neither the lock nor the new dependencies.
      const [{ hold = null } = {}] = await database.exec(oldest, []);
      const values = [now, from, limit, lockName, ...keptValues(kept), hold];
      const options = { isClockReal, keepsLatest: kept.keepsLatestRuns === true };
      const rows = await database.exec(deleteExpiredStatement(database, options), values);
      const hasMore = rows[0]?.has_more === true;
      if (hasMore) cursor = Number(rows[0]?.next_from ?? START);
      return {
        isBusy: rows[0]?.is_locked === false,
        hasMore,
        undecided: rows.filter(({ id }) => id !== null).map(jobOf),
      };
    } catch (error) {
      // Leave a page with damaged JSON to the generic path. Before PostgreSQL 16, a statement
      // cannot test whether text is JSON.
      if (UNREADABLE.test(sqlStateOf(error))) return undefined;
      throw error;
    }
  };
}

/**
 * Builds the statement that deletes a page of expired Jobs with their related rows, like `expiryOf`
 * and `removal` in model/writes.ts. $1 is now, $2 the cursor, $3 the limit, $4 the name of the
 * lock, $5 to $7 the `keptValues`, and $8 the oldest retention hold. Related rows are found for
 * each deleted Job, in an order that only the intended index has, so that stale statistics cannot
 * change the plan.
 */
function deleteExpiredStatement(
  { table }: Dialect,
  { isClockReal, keepsLatest }: Readonly<Record<"isClockReal" | "keepsLatest", boolean>>,
): string {
  // Cap the time at the server's own, because this process may not have noticed yet that the clock
  // was set back.
  const now = isClockReal
    ? "least($1, (select (date_part('epoch', clock_timestamp()) * 1000)::bigint + 100))"
    : "$1";
  const [jobs, ledger] = [table("jobs"), table("ledger")];
  const [data, edges] = [table("job_data"), table("dependencies")];
  return `with turn as materialized (
      select pg_try_advisory_xact_lock(hashtextextended($4, 0)) as is_locked),
    due as materialized (
      select ctid, status, spec, history, run, schedule_uid, created_at, ended_at, wake_at,
        ${IS_CLAIMED} as is_claimed,
        ${isHeld(jobs, data, postgresDialect(table).asId)} as is_held,
        ${keepsLatest ? latestRunConditions({ table }).job("j") : "false"} as is_latest,
        octet_length(spec) + coalesce(octet_length(history), 0)
          + coalesce(octet_length(result), 0) + ${streamBytes(data)} as bytes
      from ${jobs} j
      where wake_at between $2 and ${now} and ${IS_FINISHED} and (select is_locked from turn)
        and ${outcomeHoldOf(jobs).allows("$8")}
      order by wake_at
      limit $3
      for update skip locked),
    parsed as materialized (
      select ctid, created_at, ended_at, wake_at, is_claimed, is_held, is_latest,
        ${TTL_MS} as ttl_ms,
        case status when 'succeeded' then $5::bigint when 'failed' then $6 else $7 end as keep_ms,
        ${json("history")} -> 'job' as job,
        case when schedule_uid is not null then ${json("run")} end as run
      from (select *, sum(bytes) over (rows unbounded preceding) - bytes as start from due) sized
      where start < ${PAGE_BYTES}),
    page as materialized (
      select *, case when not is_claimed
        then greatest(finished_at + coalesce(ttl_ms, keep_ms),
          case when is_held or is_latest and ttl_ms is null
          then $1 + least(greatest($1 - finished_at, ${HOLD_MS.min}), ${HOLD_MS.max}) end) end
          as expires_at
      from (select *, coalesce(ended_at, (job ->> 'completedAt')::bigint) as finished_at
        from parsed) dated),
    postponed as (
      update ${jobs} j set wake_at = page.expires_at, version = version + 1
      from page
      where j.ctid = page.ctid and page.expires_at > $1),
    deleted as (
      delete from ${jobs} j
      using page
      where j.ctid = page.ctid and page.expires_at <= $1
      returning j.namespace, j.id, j.status, j.schedule_uid, j.created_at, j.ended_at,
        page.job, page.run),
    deleted_data as (
      delete from ${data}
      where ctid = any(array(
        select found.ctid from deleted d, lateral (
          select ctid from ${data} where namespace = d.namespace and id = d.id offset 0) found))),
    deleted_edges as (
      delete from ${edges}
      where ctid = any(array(
        select found.ctid from deleted d, lateral (
          select ctid from ${edges}
          where namespace = d.namespace and id between d.id and d.id
          order by id) found))
      returning 1),
    settled_edges as (
      update ${edges} e
      set state = case d.status when 'failed' then 'expired' else d.status end
      from deleted d, lateral (
        select ctid, state from ${edges}
        where namespace = d.namespace and after_id = d.id
        order by state) found
      where e.ctid = found.ctid and found.state in ('new', 'watched')
        -- A statement changes a row once, so an edge between two deleted Jobs is deleted first.
        and (select count(*) from deleted_edges) >= 0),
    final_results as (
      update ${ledger} l
      set final_status = d.status,
        final_exit_code = case when d.ended_at is null
          then (d.job ->> 'lastExitCode')::bigint else 0 end
      from deleted d, lateral (
        select ctid from ${ledger}
        where schedule_uid = d.schedule_uid
          and last_at = coalesce(
            (d.run ->> 'scheduledAt')::bigint, (d.job ->> 'createdAt')::bigint, d.created_at)
          and origin between d.run ->> 'origin' and d.run ->> 'origin'
        order by origin) found
      where l.ctid = found.ctid and d.schedule_uid is not null)
    select turn.is_locked, ${JOB_COLUMNS},
      (select count(*) = $3 or sum(bytes) > ${PAGE_BYTES} from due)
        or (select count(*) > ${UNDECIDED} from page where expires_at is null) as has_more,
      (select least(min(wake_at) filter (where expires_at is null), max(wake_at)) from page)
        as next_from
    from turn
    left join ${jobs} j
      on j.ctid = any(array(select ctid from page where expires_at is null limit ${UNDECIDED}))
    ${INDEX_ORDER}`;
}
