import type { Migration } from "./upgrade.ts";

/**
 * Lets the runs of a schedule take turns: `mesh_jobs_blocked_runs` has those that wait, in their
 * order, and `run_id` ties a child Job to its run.
 */
export const runTurns: Migration = {
  statements: [
    "alter table mesh_schedules add column blocked_by text",
    "alter table mesh_jobs add column run_id text",
    `create index mesh_jobs_blocked_runs on mesh_jobs (schedule_uid,
        (case when history is null and run like '{"origin":"schedule"%' then 0 else 1 end),
        created_at)
      where schedule_uid is not null and due_at is null and worker is null and status = 'pending'`,
    `create index mesh_jobs_of_runs on mesh_jobs (run_id, namespace)
      where run_id is not null and (status = 'pending' or lease_expires_at is not null)`,
    // A wake time that follows `dst: "Literal"` may lie after a run that `Once` adds. A future
    // `base_at` makes the next scheduler decide the schedule, which then corrects both columns.
    `update mesh_schedules set base_at = wake_at
      where wake_at > base_at and deleted_at is null
        and state like '%"dst":"Literal"%' and state not like '%"timezone":"UTC"%'`,
  ],
};
