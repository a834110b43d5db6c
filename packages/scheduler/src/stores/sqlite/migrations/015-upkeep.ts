import type { CompatibleMigration } from "../compatible-migrations.ts";

const NOW = "((julianday('now') - 2440587.5) * 86400000)";

/**
 * No step refuses release 2726143 but not c91b7496, and its retention ignores parents. So this
 * skips the deletion of an awaited child, but only of an expired one while a worker is listed,
 * which leaves an operator's `delete` alone. Release c91b7496 creates its own under a free name.
 */
const KEEP_EXPIRED_CHILD: readonly string[] = [
  "drop trigger if exists mesh_keep_child",
  `create trigger mesh_keep_child before delete on mesh_jobs
    when old.parent_id is not null and old.status not in ('pending', 'running')
      and old.wake_at <= ${NOW} + 1000
      and exists (select 1 from mesh_workers where expires_at > ${NOW})
      and (select status in ('pending', 'running') and created_at <= old.created_at from mesh_jobs
        where namespace = old.namespace and id = old.parent_id)
    begin
      update mesh_jobs set wake_at = wake_at + max(wake_at - created_at, 60000)
      where rowid = old.rowid;
      select raise(ignore);
    end`,
];

/** Adds what lets background work read only what has changed. */
export const upkeep: CompatibleMigration = {
  marker: "mesh_sweeps",
  statements: [
    ...KEEP_EXPIRED_CHILD,
    `create table mesh_sweeps (
      settings text not null,
      subject text not null,
      started_at int not null,
      through_at int not null,
      primary key (settings, subject))`,
    "create index mesh_jobs_cancelled on mesh_jobs (created_at) where status = 'cancelled'",
    "create index mesh_schedules_decided on mesh_schedules (base_at)",
    "create index mesh_work_pauses_expiry on mesh_work_pauses (until_at)",
    `create index mesh_jobs_failure_groups on mesh_jobs
      (coalesce(schedule_uid, '~' || namespace || ' ' || work), created_at, id)
      where status = 'failed'`,
  ],
};
