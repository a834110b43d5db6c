import { WAKE_TRIGGERS } from "./015-upkeep.ts";
import type { Migration } from "./upgrade.ts";

const COLUMNS = "work, limits, defaults, queue, is_queue_only, override, patch";

/**
 * Adds what a schedule remembers between decisions, and the lists that a worker has synced.
 * Triggers and reruns join the occurrences in `mesh_jobs_blocked_runs`.
 */
const SCHEDULE_NOTES: readonly string[] = [
  "alter table mesh_schedules add column notes text",
  "alter table mesh_workers add column lists text",
  "create index mesh_schedules_noted on mesh_schedules (uid) where notes is not null",
  // It exists if a tool has run `migrationSql()` on the older tables, and ignored the errors.
  "drop index if exists mesh_schedules_predecessors",
  `create index mesh_schedules_predecessors on mesh_schedules (namespace, name, deleted_at)
    where deleted_at is not null`,
  "drop index mesh_jobs_blocked_runs",
  `create index mesh_jobs_blocked_runs on mesh_jobs (schedule_uid,
      (case when history is null and run not like '{"origin":"backfill:%' then 0 else 1 end),
      created_at)
    where schedule_uid is not null and due_at is null and worker is null and status = 'pending'`,
];

/**
 * Drops `mesh_handlers.last_group` by rebuilding the table. `drop column` would check every view
 * and trigger of the application, and fail on one that needs the application's own functions.
 */
export const notesAndCleanup: Migration = {
  statements: [
    `create table mesh_handlers_copy as select ${COLUMNS} from mesh_handlers`,
    "drop table mesh_handlers",
    `create table mesh_handlers (
      work text primary key,
      limits text,
      defaults text,
      queue text,
      is_queue_only int not null default 0,
      override text,
      patch text)`,
    `insert into mesh_handlers select ${COLUMNS} from mesh_handlers_copy`,
    "drop table mesh_handlers_copy",
    "create index mesh_handlers_of_queue on mesh_handlers (queue, work) where queue is not null",
    ...["new_limits", "new_queue", "first_queue"].map(
      (name) => `create trigger mesh_wake_on_${name} ${WAKE_TRIGGERS[name]}`,
    ),
    ...SCHEDULE_NOTES,
    // The new marker shows that this migration was applied when `mesh_steps` is empty.
    "drop index if exists mesh_has_lock_out",
    // It exists if a tool has run `migrationSql()` on the older tables, and ignored the errors.
    "drop index if exists mesh_has_step_20",
    "create index mesh_has_step_20 on mesh_pauses (id)",
  ],
};
