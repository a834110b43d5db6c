import type { MigrationContext } from "@mesh/scheduler/control-plane";
import { dialectOf } from "./dialect.ts";
import { trigger } from "./notification-triggers.ts";

/** The migration step for notified problems, and for results that outlive a Job's record. */
export function problemTables(names: MigrationContext): readonly string[] {
  const { of, index } = names;
  return [
    `create table ${of("open_problems")} (
      key text primary key,
      seen_at bigint not null)`,
    index("open_problems_seen", "open_problems", "(seen_at)"),
    index(
      "ledger_failed",
      "ledger",
      "(schedule_uid, final_status, last_at) where final_status = 'failed'",
    ),
    `insert into ${of("open_problems")}
      select 'blocked:' || schedule_uid, 0 from ${of("alerts")} where kind = 'overdue'`,
    `alter table ${of("happenings")} add column notice text`,
    `alter table ${of("happenings")} add column namespace text`,
    ...trigger(
      names,
      "job_failed",
      `update of status on ${of("jobs")}`,
      "new.status = 'failed' and old.status <> 'failed' and new.schedule_uid is null",
      [
        `insert into ${of("happenings")} (schedule_uid, kind, job_id, namespace)
          select 'jobs-' || new.namespace, 'job-failed', new.id, new.namespace
          where exists (select 1 from ${of("receivers")})`,
      ],
    ),
    `update ${of("container_runs")} set outcome = 'succeeded'
      where outcome is null and record like '%"outcome":"succeeded"%'`,
    index("container_runs_outcome", "container_runs", "(node, module, container, outcome, at)"),
    index(
      "container_runs_active",
      "container_runs",
      "(node, module, container) where not is_ended",
    ),
    index(
      "container_runs_failed",
      "container_runs",
      "(node, module, container, at) where outcome = 'failed'",
    ),
    ...lastSuccesses(names),
    ...failureReasons(names),
  ];
}

function lastSuccesses(names: MigrationContext): readonly string[] {
  const { of } = names;
  const table = of("last_successes");
  const endOf = (job: string): string => {
    const completedAt = dialectOf(names).completedAt(job);
    return `coalesce(${job}.ended_at, ${completedAt}, ${job}.created_at)`;
  };
  const isSuccess = "new.status = 'succeeded' and new.schedule_uid is not null";
  const record = [
    `insert into ${table} values (new.schedule_uid, ${endOf("new")}) on conflict do nothing`,
    `update ${table} set at = ${endOf("new")}
      where schedule_uid = new.schedule_uid and at < ${endOf("new")}`,
  ];
  return [
    `create table ${table} (
      schedule_uid text primary key,
      at bigint not null)`,
    `insert into ${table} select schedule_uid, max(at) from (
        select schedule_uid, ${endOf("j")} as at from ${of("jobs")} j
          where status = 'succeeded' and schedule_uid is not null
        union all
        select schedule_uid, decided_at from ${of("ledger")} where final_status = 'succeeded'
      ) successes group by schedule_uid`,
    ...trigger(names, "success_recorded", `update of status on ${of("jobs")}`, isSuccess, record),
    ...trigger(names, "success_imported", `insert on ${of("jobs")}`, isSuccess, record),
    ...trigger(names, "schedule_purged", `delete on ${of("schedules")}`, "true", [
      `delete from ${table} where schedule_uid = old.uid`,
    ]),
  ];
}

/** The ledger keeps only a run's exit code, which is 1 for a timeout or a lost node. */
function failureReasons(names: MigrationContext): readonly string[] {
  const { of } = names;
  const table = of("failure_reasons");
  const reasonOf = (job: string): string => {
    const ofLastTask = dialectOf(names).lastFailureReason(job);
    return `case when ${job}.history like '%"reason":"deadlineExceeded"%'
      then 'deadlineExceeded' else ${ofLastTask} end`;
  };
  const isFailure = (job: string): string =>
    `${job}.status = 'failed' and ${job}.schedule_uid is not null`;
  return [
    `create table ${table} (
      schedule_uid text not null,
      job_id text not null,
      reason text not null,
      primary key (schedule_uid, job_id))`,
    ...trigger(names, "failure_expired", `delete on ${of("jobs")}`, isFailure("old"), [
      `insert into ${table} select old.schedule_uid, old.id, ${reasonOf("old")}
        where ${reasonOf("old")} is not null on conflict do nothing`,
    ]),
    ...trigger(
      names,
      "failure_purged",
      `delete on ${of("ledger")}`,
      "old.final_status = 'failed'",
      [`delete from ${table} where schedule_uid = old.schedule_uid and job_id = old.job_id`],
    ),
  ];
}
