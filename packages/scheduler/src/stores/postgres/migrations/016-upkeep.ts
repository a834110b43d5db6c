import type { PostgresMigration } from "./script.ts";

/** Adds what lets background work read only what has changed. Indexes of Jobs are deferred. */
export const upkeep = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "sweeps",
  locks: ["schedules", "jobs", "work_pauses", "job_counts", "turns"],
  tables: ["sweeps"],
  statements: [
    `create table ${schema}.sweeps (
      settings text not null,
      subject text not null,
      started_at bigint not null,
      through_at bigint not null,
      primary key (settings, subject))`,
    `create index schedules_decided on ${schema}.schedules (base_at)`,
    `create index work_pauses_expiry on ${schema}.work_pauses (until_at)`,
    `create index job_counts_merged on ${schema}.job_counts (namespace, work, status)
      where written_at = '-infinity'`,
    // `jobs_failed` has no id, so a page of it sorts all Jobs that were enqueued together.
    `create index jobs_failed_newest on ${schema}.jobs (created_at, id, work, namespace)
      where status = 'failed'`,
    `create index jobs_failure_groups on ${schema}.jobs
      ((coalesce(schedule_uid, '~' || namespace || ' ' || work)) collate "C", created_at, id)
      where status = 'failed'`,
  ],
});
