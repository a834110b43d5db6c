import type { Migration } from "./upgrade.ts";

/** Indexes the deadlines of unfinished Jobs apart from the expiries of finished ones. */
export const deadlines: Migration = {
  statements: [
    `create index mesh_jobs_deadlines on mesh_jobs (wake_at, created_at)
      where wake_at is not null
        and status <> 'succeeded' and status <> 'failed' and status <> 'cancelled'`,
    // The finished runs of each schedule, for its history limits.
    `create index mesh_jobs_history on mesh_jobs
      (schedule_uid, (case when status = 'succeeded' then 1 else 0 end), created_at, id)
      where schedule_uid is not null and status in ('succeeded', 'failed', 'cancelled')`,
  ],
};
