/**
 * Adds what a schedule remembers between decisions, and the lists that a worker has synced. Triggers
 * and reruns join the occurrences in `jobs_blocked_runs`, so it scans `jobs` once.
 */
export const scheduleNotes = (schema: string): readonly string[] => [
  `alter table ${schema}.schedules add column notes text`,
  `alter table ${schema}.workers add column lists text`,
  `create index schedules_noted on ${schema}.schedules (uid) where notes is not null`,
  `create index schedules_predecessors on ${schema}.schedules (namespace, name, deleted_at)
    where deleted_at is not null`,
  `drop index ${schema}.jobs_blocked_runs`,
  `create index jobs_blocked_runs on ${schema}.jobs (schedule_uid,
      (case when history is null and run not like '{"origin":"backfill:%' then 0 else 1 end),
      created_at, seq)
    where schedule_uid is not null and due_at is null and worker is null and status = 'pending'`,
];
