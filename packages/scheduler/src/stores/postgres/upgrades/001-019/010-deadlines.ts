import type { PostgresMigration } from "../base/upgrade.ts";

/** Indexes the deadlines of unfinished Jobs apart from the expiries of finished ones. */
export const deadlines = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "jobs_deadlines",
  locks: ["jobs"],
  statements: [
    // `created_at` gives this index an order that `jobs_wake` lacks, so a query can force its use.
    `create index jobs_deadlines on ${schema}.jobs (wake_at, created_at)
      where wake_at is not null
        and status <> 'succeeded' and status <> 'failed' and status <> 'cancelled'`,
    // The finished runs of each schedule, for its history limits.
    `create index jobs_history on ${schema}.jobs
      (schedule_uid, (case when status = 'succeeded' then 1 else 0 end), created_at, id)
      where schedule_uid is not null and status in ('succeeded', 'failed', 'cancelled')`,
  ],
});
