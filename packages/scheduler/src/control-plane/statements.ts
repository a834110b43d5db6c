import type { Columns, Database, Exec } from "../stores/database.ts";
import { EVIDENCE, insert, LEDGER, SCHEDULE, select } from "../stores/sql/base/builder.ts";
import type { SqlDialect } from "../stores/sql/base/dialect.ts";
import { latestRunConditions } from "../stores/sql/latest-runs.ts";
import { postgresDialect } from "../stores/sql/postgres-dialect.ts";
import { SQLITE_DIALECT } from "../stores/sqlite/dialect.ts";

// The statements of `@mesh/scheduler/control-plane` that `Store` does not cover.

const VALUE: Columns = [["value", "value", "text"]];

/** A list of strings as parameter `$1`; a statement reads each as `i."value"`. */
export const valueRows = (values: readonly string[]) => ({
  columns: VALUE,
  items: values.map((value) => ({ value })),
});

export type ControlPlaneSql = ReturnType<typeof controlPlaneSql>;

export function controlPlaneSql(database: Database) {
  const { isPostgres, table, rows } = database;
  const dialect = { ...(isPostgres ? postgresDialect(table) : SQLITE_DIALECT), table, rows };
  return {
    ...jobStatements(dialect),
    ...scheduleStatements(dialect),
    ...historyStatements(dialect),
    query: <T>(text: string, values: readonly unknown[], exec: Exec = database.exec) =>
      select<T>(exec, text, values),
  };
}

function jobStatements({ table, rows, bytewise }: SqlDialect) {
  const jobs = table("jobs");
  return {
    /** $1 namespace, $2 id, $3 limit. */
    jobIdsFrom: `select id from ${jobs}
      where namespace = $1 and id >= $2
      order by id limit $3`,

    /** $1 namespace, $2 id, $3 limit. */
    jobIdsBefore: `select id from ${jobs}
      where namespace = $1 and id < $2
      order by id desc limit $3`,

    /** $1 namespace, $2 and $3 exclusive bounds. The pattern matches a partial index. */
    renamedJobKeys: `select namespace, id from ${jobs}
      where namespace = $1 and id like '%.%' and id ${bytewise} > $2 and id ${bytewise} < $3`,

    /** $1 namespace, $2 id, $3 the facts as read, $4 the new ones. No transition writes them. */
    setJobFacts: `update ${jobs} set run = $4
      where namespace = $1 and id = $2 and coalesce(run, '') = $3`,

    unfinishedJobKeys: `select namespace, id from ${jobs} where status in ('pending', 'running')`,

    /** $1 workers. */
    anyJobOfWorkers: `select i."value" as worker,
        (select j.id from ${jobs} j
          where j.worker = i."value" and j.remote_state is not null limit 1) as id
      from ${rows(VALUE)} i`,

    /** $1 namespace. One statement, so that a Job that changes its phase is not missed. */
    unfinishedJobs: `select work, min(id) as id from ${jobs}
      where status in ('pending', 'running') and namespace = $1
      group by work
      union
      select work, id from ${jobs}
      where worker is not null and remote_state is not null and namespace = $1`,

    /** $1 work, $2 due by, $3 limit. */
    dueJobs: `select j.namespace, j.id, j.due_at as since, s.name as schedule
      from ${jobs} j
      left join ${table("schedules")} s on s.uid = j.schedule_uid and s.deleted_at is null
      where j.work = $1 and j.lane = 'fifo' and j.due_at <= $2 and j.worker is null
      order by j.due_at limit $3`,

    /** $1 works, $2 due by, $3 limit for each work. */
    countDueJobs: `select i."value" as work,
        (select count(*) from (
          select 1 from ${jobs} j
          where j.work = i."value" and j.lane = 'fifo' and j.due_at <= $2 and j.worker is null
          limit $3) w) as count
      from ${rows(VALUE)} i`,
  };
}

function scheduleStatements(database: SqlDialect) {
  const { indexedBy, table, rows } = database;
  const schedules = table("schedules");
  const pausedUntil = `(select max(until_at) from ${table("pauses")}) as "pausedUntil"`;
  return {
    scheduleOwners: `select namespace, name, owner from ${table("schedules")}
      where owner is not null and deleted_at is null
      order by namespace, name`,

    scheduleKeys: `select uid, namespace, name from ${schedules} where deleted_at is null`,

    /** $1 uids. */
    schedulesByUid: `select s.uid, s.namespace, s.name, s.state, s.wake_at as "wakeAt", s.problem,
        s.deleted_at as "deletedAt"
      from ${rows(VALUE)} i
      join ${schedules} s on s.uid = i."value"`,

    /**
     * $1 uids. A run's status is in its Job while that is retained, and then in the ledger. Under
     * `missed: Latest`, a later run stands for the missed occurrences.
     */
    lastOutcomes: `select s.uid, (
        select case when l.outcome = 'create' then coalesce(j.status, l.final_status)
          else 'missed' end
        from ${table("ledger")} l
        left join ${table("jobs")} j
          on j.namespace = s.namespace and j.id = l.job_id and j.schedule_uid = s.uid
        where l.schedule_uid = s.uid and case when l.outcome = 'create'
          then coalesce(j.status, l.final_status) in ('succeeded', 'failed', 'cancelled')
          else l.outcome = 'expire' and (l.reason = 'deadline'
            or l.reason = 'missed' and s.state not like '%"missed":"Latest"%') end
        order by l.last_at desc, l.decided_at desc limit 1) as outcome
      from ${rows(VALUE)} i
      join ${schedules} s on s.uid = i."value"`,

    /** $1 namespace, $2 name, $3 limit. */
    scheduleNames: {
      from: `select name from ${schedules}
        where namespace = $1 and name >= $2 and deleted_at is null
        order by name limit $3`,
      before: `select name from ${schedules}
        where namespace = $1 and name < $2 and deleted_at is null
        order by name desc limit $3`,
      like: `select name from ${schedules}
        where namespace = $1 and replace(name, '-', '') like $2 and deleted_at is null
        order by name limit $3`,
    },

    /** $1 namespaces, $2 name. */
    namespacesWithSchedule: `select s.namespace
      from ${rows(VALUE)} i
      join ${schedules} s on s.namespace = i."value" and s.name = $2 and s.deleted_at is null`,

    earliestWake: `select min(wake_at) as "wakeAt", ${pausedUntil}
      from ${schedules} where wake_at is not null`,

    /** $1 due by, $2 limit. */
    overdueSchedules: `select uid, namespace, name, wake_at as "wakeAt", ${pausedUntil}
      from ${schedules}
      where wake_at <= $1 and deleted_at is null and problem is null
      order by wake_at limit $2`,

    /** $1 due by, $2 limit for each half. */
    stalledSchedules: (except: string) => `select w.*, ${pausedUntil} from (
        select uid, wake_at as "wakeAt", problem from ${schedules} s
        where wake_at <= $1 and deleted_at is null
          and not exists (select 1 from (${except}) a where a.schedule_uid = s.uid)
        order by wake_at limit $2) w
      union
      select p.*, ${pausedUntil} from (
        select uid, wake_at as "wakeAt", problem from ${schedules} s
        where problem is not null and deleted_at is null
          and not exists (select 1 from (${except}) a where a.schedule_uid = s.uid)
        order by uid limit $2) p`,

    /** $1 limit. Patterns, because parsing one damaged state would fail the whole query. */
    blockedSchedules: `select uid, namespace, name, state, runs, notes, base_at as "baseAt",
        waits_for_run as "waitsForRun"
      from ${schedules} s
      where deleted_at is null and problem is null and state not like '%"suspended":true%'
        and (state like '%"concurrencyPolicy":"Forbid"%'
          or state like '%"concurrencyPolicy":"Queue"%'
          or state like '%"concurrencyPolicy":"Skip"%'
          or state like '%"concurrencyPolicy":"Supersede"%')
        and (waits_for_run or exists (
          select 1 from ${table("ledger")} l
          where l.schedule_uid = s.uid and l.last_at = s.base_at and l.outcome <> 'create'))
      order by base_at limit $1`,

    /** $1 created by, $2 limit. It reads only Jobs that are on a worker or were requeued. */
    oldestRuns: `select s.uid, s.namespace, s.name, s.state, s.blocked_by as "blockedBy",
        picked.id as "jobId"
      from (
        select schedule_uid, id, created_at,
          row_number() over (partition by schedule_uid order by created_at, id) as position
        from (
          select schedule_uid, id, created_at from ${table("jobs")} ${indexedBy("jobs_remote")}
          where remote_state is not null
          union all
          select schedule_uid, id, created_at from ${table("jobs")} ${indexedBy("jobs_requeued")}
          where history is not null and due_at is not null and worker is null) a
        where schedule_uid is not null and created_at <= $1) picked
      cross join ${schedules} s
      where picked.position = 1 and s.uid = picked.schedule_uid and s.deleted_at is null
      order by picked.created_at limit $2`,

    importSchedules: insert(database, schedules, SCHEDULE),
  };
}

function historyStatements(database: SqlDialect) {
  const { indexedBy, table } = database;
  const ledger = table("ledger");
  return {
    /** $1 schedule uid, $2 after, $3 limit. */
    missedOccurrences: `select first_at as "firstAt", last_at as "lastAt", count, outcome
      from ${ledger}
      where schedule_uid = $1 and last_at > $2 and reason <> 'excluded'
        and (outcome in ('skip', 'supersede') or reason in ('missed', 'deadline'))
      order by last_at limit $3`,

    /** $1 since, $2 limit, $3 offset and $4 creation time of the oldest listed failed Job. */
    unlistedFailures: (lastSuccesses: string) => `select s.uid as "scheduleUid", s.namespace,
        s.name as schedule, l.job_id as "jobId", l.last_at as at, l.final_exit_code as "exitCode"
      from ${table("schedules")} s cross join ${ledger} l
      where s.deleted_at is null and l.schedule_uid = s.uid and l.final_status = 'failed'
        and l.last_at = (
          select max(f.last_at) from ${ledger} f
          where f.schedule_uid = s.uid and f.final_status = 'failed' and f.last_at >= $1)
        and not exists (
          select 1 from ${ledger} f
          where f.schedule_uid = s.uid and f.final_status = 'failed' and f.last_at = l.last_at
            and f.decided_at > l.decided_at)
        and not exists (
          select 1 from ${table("jobs")} j
          where j.namespace = s.namespace and j.id = l.job_id and j.created_at >= $4
            and j.created_at >= coalesce((
            select created_at from ${table("jobs")} ${indexedBy("jobs_failed")}
            where status = 'failed'
            order by created_at desc limit 1 offset $3), 0))
        and not (exists (
            select 1 from (${lastSuccesses}) ok
            where ok.schedule_uid = s.uid and ok.at > l.decided_at)
          and ${latestRunConditions(database).isFollowedBySuccess("l")})
      order by l.decided_at limit $2`,

    /** $1 schedule uid, $2 through, $3 limit. */
    newestEvidence: `select at, evidence from ${table("decisions")}
      where schedule_uid = $1 and at <= $2
      order by at desc limit $3`,

    importLedger: `${insert(database, ledger, LEDGER)} on conflict do nothing returning origin`,

    importEvidence: insert(database, table("decisions"), EVIDENCE),
  };
}
