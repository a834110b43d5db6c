import type { PostgresMigration } from "./script.ts";

/**
 * A number for the list of handlers in `turns.only_for`: 0 without one, and otherwise a positive
 * hash. The list itself can be too long for an index.
 */
export const TURN_LIST = "coalesce(hash_array_extended(only_for, 0) & 9223372036854775807 | 1, 0)";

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
    // False keeps the turns of other queues out of the index. The previous release leaves it true.
    `alter table ${schema}.turns add column may_be_shared boolean not null default true`,
    // With `seq + 0`, no statement fits both this index and `turns_in_order`.
    `create index turns_by_handlers on ${schema}.turns (work, (${TURN_LIST}), (seq + 0))
      where ready_at = 0 and may_be_shared`,
  ],
});
