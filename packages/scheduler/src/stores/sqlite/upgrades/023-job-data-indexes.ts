import type { Migration } from "./upgrade.ts";

/** Indexes a Job's journal and its unread messages. Each index ends with the rowid. */
export const jobDataIndexes: Migration = {
  statements: [
    // They exist if a tool has run `migrationSql()` on the older tables, and ignored the errors.
    "drop index if exists mesh_job_data_journal",
    "drop index if exists mesh_job_data_unread",
    "drop index if exists mesh_has_step_21",
    `create index mesh_job_data_journal on mesh_job_data (namespace, id, created_at)
      where kind || '' in ('outcome', 'step')`,
    `create index mesh_job_data_unread on mesh_job_data (namespace, id, created_at)
      where kind || '' = 'message' and value <> ''`,
    "drop index if exists mesh_has_step_20",
    "create index mesh_has_step_21 on mesh_pauses (id)",
  ],
};
