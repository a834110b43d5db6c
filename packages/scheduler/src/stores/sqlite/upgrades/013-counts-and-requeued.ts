import type { Migration } from "./upgrade.ts";

/** Pending and running Jobs are counted together, so that a claim need not update the counts. */
const isUnfinished = (of: string): string => `(${of}.status in ('pending', 'running'))`;

const OLD_KEY = "namespace = old.namespace and work = old.work";
const HAS_SAME_KEY = "(new.namespace = old.namespace and new.work = old.work)";

const ADD_NEW = `insert into mesh_job_counts
    values (new.namespace, new.work, ${isUnfinished("new")},
      new.status = 'succeeded', new.status = 'failed', new.status = 'cancelled')
    on conflict (namespace, work) do update
    set unfinished = unfinished + excluded.unfinished,
      succeeded = succeeded + excluded.succeeded,
      failed = failed + excluded.failed,
      cancelled = cancelled + excluded.cancelled;`;

const SUBTRACT_OLD = `update mesh_job_counts
    set unfinished = unfinished - ${isUnfinished("old")},
      succeeded = succeeded - (old.status = 'succeeded'),
      failed = failed - (old.status = 'failed'),
      cancelled = cancelled - (old.status = 'cancelled')
    where ${OLD_KEY};
  delete from mesh_job_counts
    where ${OLD_KEY} and max(unfinished, succeeded, failed, cancelled) <= 0;`;

const CHANGE_STATUS = `update mesh_job_counts
    set unfinished = unfinished + ${isUnfinished("new")} - ${isUnfinished("old")},
      succeeded = succeeded + (new.status = 'succeeded') - (old.status = 'succeeded'),
      failed = failed + (new.status = 'failed') - (old.status = 'failed'),
      cancelled = cancelled + (new.status = 'cancelled') - (old.status = 'cancelled')
    where ${OLD_KEY};`;

const countWhere = (condition: string): string => `insert into mesh_job_counts
    select namespace, work,
      sum(count * ${isUnfinished("j")}),
      sum(count * (status = 'succeeded')),
      sum(count * (status = 'failed')),
      sum(count * (status = 'cancelled'))
    from (
      select status, work, namespace, count(*) as count from mesh_jobs
      where status in ('pending', 'running', 'succeeded', 'failed', 'cancelled') and ${condition}
      group by 1, 2, 3) j
    group by namespace, work`;

/** The triggers that keep `mesh_job_counts` up to date, by name. */
const COUNT_TRIGGERS: Readonly<Record<string, string>> = {
  mesh_count_insert: `after insert on mesh_jobs begin ${ADD_NEW} end`,
  mesh_count_delete: `after delete on mesh_jobs begin ${SUBTRACT_OLD} end`,
  mesh_count_status: `after update of status on mesh_jobs
    when new.status <> old.status and ${HAS_SAME_KEY}
      and not (${isUnfinished("new")} and ${isUnfinished("old")})
    begin ${CHANGE_STATUS} end`,
  // Only an operator changes these columns, for example to rename a handler.
  mesh_count_move: `after update of namespace, work on mesh_jobs
    when not ${HAS_SAME_KEY}
    begin ${SUBTRACT_OLD} ${ADD_NEW} end`,
  // Recounts when a count is deleted while its Jobs remain, as by a test cleanup that empties this
  // table first.
  mesh_count_again: `after delete on mesh_job_counts
    when max(old.unfinished, old.succeeded, old.failed, old.cancelled) > 0
    begin ${countWhere(OLD_KEY)}; end`,
};

/** Creates and fills `mesh_job_counts`, and adds its triggers. The statements can be repeated. */
const START_COUNTING: readonly string[] = [
  ...Object.keys(COUNT_TRIGGERS).map((name) => `drop trigger if exists ${name}`),
  "drop table if exists mesh_job_counts",
  `create table mesh_job_counts (
    namespace text not null,
    work text not null,
    unfinished int not null,
    succeeded int not null,
    failed int not null,
    cancelled int not null,
    primary key (namespace, work)) without rowid`,
  countWhere("true"),
  ...Object.entries(COUNT_TRIGGERS).map(([name, body]) => `create trigger ${name} ${body}`),
];

/** Counts the Jobs of each handler and namespace, and indexes requeued and failed ones. */
export const countsAndRequeued: Migration = {
  statements: [
    ...START_COUNTING,
    // Indexes the Jobs that are queued again. A Job that succeeds at once never enters this index.
    `create index mesh_jobs_requeued on mesh_jobs (work, due_at)
      where history is not null and due_at is not null and worker is null`,
    // With these extra columns, a search skips a handler's or schedule's failures in the index
    // alone.
    "drop index if exists mesh_jobs_failed",
    `create index mesh_jobs_failed on mesh_jobs (created_at, id, schedule_uid, namespace, work)
      where status = 'failed'`,
  ],
};
