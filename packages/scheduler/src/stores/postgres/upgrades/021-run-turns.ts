import type { PostgresMigration } from "./base/upgrade.ts";

/**
 * Lets the runs of a schedule take turns: `jobs_blocked_runs` has those that wait, in their order,
 * and `run_id` ties a child Job to its run. It rewrites no row of `jobs`.
 */
export const runTurns = (schema: string): PostgresMigration => ({
  marker: "has_run_turns",
  locks: ["schedules", "jobs"],
  statements: [
    `alter table ${schema}.schedules add column blocked_by text`,
    `alter table ${schema}.jobs add column run_id text`,
    `create index jobs_blocked_runs on ${schema}.jobs (schedule_uid,
        (case when history is null and run like '{"origin":"schedule"%' then 0 else 1 end),
        created_at, seq)
      where schedule_uid is not null and due_at is null and worker is null and status = 'pending'`,
    `create index jobs_of_runs on ${schema}.jobs (run_id, namespace)
      where run_id is not null and (status = 'pending' or lease_expires_at is not null)`,
    // A wake time that follows `dst: "Literal"` may lie after a run that `Once` adds. A future
    // `base_at` makes the next scheduler decide the schedule, which then corrects both columns.
    `update ${schema}.schedules set base_at = wake_at
      where wake_at > base_at and deleted_at is null
        and state like '%"dst":"Literal"%' and state not like '%"timezone":"UTC"%'`,
    // An empty type whose existence shows that this migration was applied.
    `create type ${schema}.has_run_turns as ()`,
  ],
});
