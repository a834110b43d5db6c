import type { PostgresMigration } from "../base/upgrade.ts";

/**
 * An SQL expression that indexes the list of handlers in `turns.only_for`: 0 without a list, and
 * otherwise a positive hash. The list itself can be too long for an index entry.
 */
const TURN_LIST = "coalesce(hash_array_extended(only_for, 0) & 9223372036854775807 | 1, 0)";

/**
 * Adds the table and indexes with which background work reads only what has changed. The indexes on
 * `jobs` are built after the last step.
 */
export const upkeep = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "sweeps",
  locks: ["schedules", "jobs", "work_pauses", "job_counts", "turns"],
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
    // `jobs_failed` lacks `id`, so reading a page from it sorts all Jobs with the same creation
    // time.
    `create index jobs_failed_newest on ${schema}.jobs (created_at, id, work, namespace)
      where status = 'failed'`,
    `create index jobs_failure_groups on ${schema}.jobs
      ((coalesce(schedule_uid, '~' || namespace || ' ' || work)) collate "C", created_at, id)
      where status = 'failed'`,
    // `may_be_shared` is set to false in a queue that is not shared, which keeps its rows out of
    // the index `turns_by_handlers`. The previous release does not know the column, and leaves it
    // true.
    `alter table ${schema}.turns add column may_be_shared boolean not null default true`,
    // `seq + 0` makes this index differ from `turns_in_order`, so that each statement fits only
    // one.
    `create index turns_by_handlers on ${schema}.turns (work, (${TURN_LIST}), (seq + 0))
      where ready_at = 0 and may_be_shared`,
  ],
});
