import { performance } from "node:perf_hooks";
import type { Instant } from "@mesh/input";
import type { JobKey, JobRecord, KeptJobs } from "../../model/records.ts";
import type { Database, Row, Statement } from "../database.ts";
import type { IdHolder } from "../flow.ts";
import { keptValues } from "../sql/base/builder.ts";
import type { ExpiryDriver } from "../sql/base/dialect.ts";
import { IS_CLAIMED, IS_FINISHED, JOB_COLUMNS, jobOf } from "../sql/base/job-rows.ts";
import { isHeld, streamBytes } from "../sql/job-data-statements.ts";
import { latestRunConditions } from "../sql/latest-runs.ts";
import { HOLD_MS } from "../waits.ts";

/**
 * Statements block the event loop, so one deletion runs in small batches and stops after this time.
 */
const PAGE_MS = 10;
const BATCH = 100;
/** A batch ends with the Job whose stream passes this total. */
const BATCH_STREAM_BYTES = 1_000_000;

/** Deletes a page of expired Jobs in one transaction. */
export function sqliteExpiry({ transact }: Database): ExpiryDriver {
  return ({ limit, ...kept }, now) =>
    transact(async (exec) => {
      const endAt = performance.now() + PAGE_MS;
      const listDue = dueStatement(kept.keepsLatestRuns ? `${IS_HELD} or ${IS_LATEST}` : IS_HELD);
      let undecided: readonly JobRecord[] = [];
      let hasMore = true;
      let left = limit;
      do {
        const size = Math.min(BATCH, left);
        const listed = await exec(listDue, [now, size, ...keptValues(kept)]);
        const due = withinStreamBytes(listed);
        const known = due.filter((row) => row.expires_at !== null);
        const expired = known.filter((row) => (row.expires_at as number) <= now);
        const postponed = known.filter((row) => (row.expires_at as number) > now);
        for (const row of postponed) await exec(POSTPONE, [row.expires_at, row.rowid]);
        if (expired.length > 0) for (const text of DELETE) await exec(text, [rowids(expired)]);
        if (known.length < due.length) {
          const others = due.filter((row) => row.expires_at === null);
          undecided = (await exec(LOAD, [rowids(others)])).map(jobOf);
        }
        const isCut = due.length < listed.length;
        hasMore = isCut || due.length === size;
        left = isCut ? 0 : left - size;
      } while (hasMore && left > 0 && undecided.length === 0 && performance.now() < endAt);
      return { isBusy: false, hasMore, undecided };
    });
}

function withinStreamBytes(rows: readonly Row[]): readonly Row[] {
  let bytes = 0;
  return rows.filter((row) => {
    const fits = bytes < BATCH_STREAM_BYTES;
    bytes += row.stream_bytes as number;
    return fits;
  });
}

const rowids = (rows: readonly Row[]): string => JSON.stringify(rows.map(({ rowid }) => rowid));

/**
 * Synchronously deletes the Jobs with these keys that have expired and are not needed any more, and
 * returns the others.
 */
export function deleteIfExpired(
  send: (...statement: Statement) => readonly Row[],
  keys: readonly JobKey[],
  kept: KeptJobs,
  now: Instant,
): readonly IdHolder[] {
  const pairs = JSON.stringify(keys.map(({ namespace, id }) => [namespace, id]));
  const found = send(LIST_HOLDERS, [now, pairs, ...keptValues(kept)]);
  const due = found.filter((row) => row.expires_at !== null);
  const held = due.filter((row) => (row.expires_at as number) > now);
  for (const row of held) send(POSTPONE, [row.expires_at, row.rowid]);
  const expired = due.filter((row) => (row.expires_at as number) <= now);
  if (expired.length > 0) for (const text of DELETE) send(text, [rowids(expired)]);
  return [...new Set(found).difference(new Set(expired))] as IdHolder[];
}

const ENDED_AT = "coalesce(ended_at, json_extract(history, '$.job.completedAt'))";

const TTL_MS = `1000 * coalesce(
  json_extract(spec, case status
    when 'succeeded' then '$.ttlSecondsAfterSucceeded'
    when 'failed' then '$.ttlSecondsAfterFailed' end),
  json_extract(spec, '$.ttlSecondsAfterFinished'))`;

/**
 * When a Job's retention ends: `expiryOf` of model/writes.ts in SQL. It is null if a worker has the
 * Job or its JSON is invalid. $3 to $5 are the `keptValues`.
 */
const EXPIRES_AT = `case when not ${IS_CLAIMED} and json_valid(spec)
      and (history is null or json_valid(history)) and (run is null or json_valid(run))
    then ${ENDED_AT}
      + coalesce(${TTL_MS},
        case status when 'succeeded' then $3 when 'failed' then $4 else $5 end) end`;

const IS_HELD = isHeld("mesh_jobs", "mesh_job_data");

/** True for one of a schedule's latest runs, which outlasts retention unless it has its own TTL. */
const IS_LATEST = `case when json_valid(spec) then ${TTL_MS} is null
  and ${latestRunConditions({ table: (name) => `mesh_${name}` }).job("j")} end`;

/**
 * When a Job may be deleted. That is `EXPIRES_AT`, but a Job that meets the condition is still
 * needed, and is kept at least until its next check (`heldUntil`). $1 is now.
 */
const keptUntil = (condition: string): string => `case when ${condition}
    then max(${EXPIRES_AT}, $1 + min(max($1 - ${ENDED_AT}, ${HOLD_MS.min}), ${HOLD_MS.max}))
    else ${EXPIRES_AT} end`;

/**
 * Lists the Jobs with the keys in $2, a JSON array of `[namespace, id]`. Only one whose retention
 * has ended has `expires_at`. $1 is now.
 */
const LIST_HOLDERS = `select j.rowid as rowid, j.namespace, j.id, j.work,
    case when wake_at <= $1 and ${IS_FINISHED} and ${EXPIRES_AT} <= $1
      then ${keptUntil(IS_HELD)} end as expires_at
  from json_each($2) pair cross join mesh_jobs j
    on j.namespace = json_extract(pair.value, '$[0]') and j.id = json_extract(pair.value, '$[1]')`;

/** Lists up to $2 finished Jobs whose `wake_at` has passed, each with its expiry. $1 is now. */
const dueStatement = (held: string): string => `select rowid as rowid,
    ${keptUntil(held)} as expires_at, ${streamBytes("mesh_job_data")} as stream_bytes
  from mesh_jobs j indexed by mesh_jobs_wake
  where wake_at <= $1 and ${IS_FINISHED}
  order by wake_at
  limit $2`;

const POSTPONE = "update mesh_jobs set wake_at = $1, version = version + 1 where rowid = $2";

/** The Jobs whose rowids are in the JSON array $1. A cross join fixes the order of the tables. */
const JOBS = "json_each($1) page cross join mesh_jobs j on j.rowid = page.value";

const LOAD = `select ${JOB_COLUMNS} from ${JOBS}`;

/**
 * The statements that delete the Jobs whose rowids are in $1, as `removal` in model/writes.ts does.
 * They also delete the Jobs' data and dependency edges, and record each Job's final status for its
 * dependents and in the ledger.
 */
export const DELETE = [
  `delete from mesh_job_data where rowid in (
    select d.rowid from ${JOBS}
    cross join mesh_job_data d on d.namespace = j.namespace and d.id = j.id)`,

  `delete from mesh_dependencies where rowid in (
    select e.rowid from ${JOBS}
    cross join mesh_dependencies e on e.namespace = j.namespace and e.id = j.id)`,

  `update mesh_dependencies as e
    set state = (select case status when 'failed' then 'expired' else status end
      from mesh_jobs where namespace = e.namespace and id = e.after_id)
    where rowid in (
      select o.rowid from ${JOBS}
      cross join mesh_dependencies o on o.namespace = j.namespace and o.after_id = j.id
      where o.state in ('new', 'watched'))`,

  // Without `materialized`, SQLite would read the whole ledger for each page.
  `with r as materialized (
      select j.schedule_uid, j.status, json_extract(j.run, '$.origin') as origin,
        coalesce(json_extract(j.run, '$.scheduledAt'),
          json_extract(j.history, '$.job.createdAt'), j.created_at) as last_at,
        case when j.ended_at is null
          then json_extract(j.history, '$.job.lastExitCode') else 0 end as exit_code
      from ${JOBS}
      where j.schedule_uid is not null)
    update mesh_ledger as l
    set final_status = r.status, final_exit_code = r.exit_code
    from r
    where l.schedule_uid = r.schedule_uid and l.last_at = r.last_at and l.origin = r.origin`,

  "delete from mesh_jobs where rowid in (select value from json_each($1))",
];
