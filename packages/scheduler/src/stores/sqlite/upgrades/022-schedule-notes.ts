/**
 * Adds what a schedule remembers between decisions, and the lists that a worker has synced. Triggers
 * and reruns join the occurrences in `mesh_jobs_blocked_runs`.
 */
export const SCHEDULE_NOTES: readonly string[] = [
  "alter table mesh_schedules add column notes text",
  "alter table mesh_workers add column lists text",
  "create index mesh_schedules_noted on mesh_schedules (uid) where notes is not null",
  // It exists if a tool has run `migrationSql()` on the older tables, and ignored the errors.
  "drop index if exists mesh_schedules_predecessors",
  `create index mesh_schedules_predecessors on mesh_schedules (namespace, name, deleted_at)
    where deleted_at is not null`,
  "drop index mesh_jobs_blocked_runs",
  `create index mesh_jobs_blocked_runs on mesh_jobs (schedule_uid,
      (case when history is null and run not like '{"origin":"backfill:%' then 0 else 1 end),
      created_at)
    where schedule_uid is not null and due_at is null and worker is null and status = 'pending'`,
];
