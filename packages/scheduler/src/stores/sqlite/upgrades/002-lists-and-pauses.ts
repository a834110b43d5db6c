import type { Migration } from "./upgrade.ts";

/** The global pause, and indexes for listing new Jobs, failed Jobs and skipped runs. */
export const listsAndPauses: Migration = {
  statements: [
    `create index mesh_jobs_newest on mesh_jobs (created_at)`,
    `create index mesh_jobs_failed on mesh_jobs (created_at) where status = 'failed'`,
    `create index mesh_ledger_passed on mesh_ledger (last_at) where outcome <> 'create'`,
    `create table mesh_pauses (
    id int primary key, since int not null, until_at int not null, because text)`,
    `create index mesh_schedules_troubled on mesh_schedules (uid) where problem is not null`,
  ],
};
