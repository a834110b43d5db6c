import type { Migration } from "../../sql/migrate.ts";

/** Indexes the deadlines of unfinished Jobs apart from the expiries of finished ones. */
export const deadlines: Migration = {
  statements: [
    `create index mesh_jobs_deadlines on mesh_jobs (wake_at, created_at)
      where wake_at is not null
        and status <> 'succeeded' and status <> 'failed' and status <> 'cancelled'`,
  ],
};
