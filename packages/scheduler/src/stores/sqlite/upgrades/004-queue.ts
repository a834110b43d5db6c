import { CREATE_JOB_VIEW } from "./004-job-view.ts";
import type { Migration } from "./upgrade.ts";

/**
 * Gives leases, remote assignments and reservations columns of their own, and indexes waiting Jobs
 * in the order in which they are claimed. It rewrites only the rows that a worker holds.
 */
export const queue: Migration = {
  statements: [
    "alter table mesh_jobs add column lane text not null default 'fifo'",
    "alter table mesh_jobs add column group_key text not null default ''",
    "alter table mesh_jobs add column priority int not null default 0",
    "alter table mesh_jobs add column lease_expires_at int",
    "alter table mesh_jobs add column remote_state text",
    "alter table mesh_jobs add column reserved_until int",
    "alter table mesh_jobs add column was_abandoned int not null default 0",
    `update mesh_jobs
      set lease_expires_at = case when due_at < 8639999999999999 then due_at end,
        remote_state = case due_at
          when 8640000000000000 then 'run' when 8639999999999999 then 'stop' end,
        due_at = null
      where due_at is not null and worker is not null`,
    "drop index mesh_jobs_due",
    "drop index mesh_jobs_leased",
    `create index mesh_jobs_queue on mesh_jobs (work, lane, due_at)
      where due_at is not null and worker is null`,
    `create index mesh_jobs_leases on mesh_jobs (work, lease_expires_at)
      where lease_expires_at is not null`,
    `create index mesh_jobs_reserved on mesh_jobs (reserved_until)
      where reserved_until is not null`,
    "create index mesh_jobs_remote on mesh_jobs (worker) where remote_state is not null",
    CREATE_JOB_VIEW,
  ],
};
