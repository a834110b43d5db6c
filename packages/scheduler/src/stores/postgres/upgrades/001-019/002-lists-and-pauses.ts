import type { PostgresMigration } from "../base/upgrade.ts";

/** The global pause, and indexes for listing new Jobs, failed Jobs and skipped runs. */
export const listsAndPauses = (schema: string): PostgresMigration => ({
  marker: "schedules_troubled",
  statements: [
    `create index jobs_newest on ${schema}.jobs (created_at)`,
    `create index jobs_failed on ${schema}.jobs (created_at) where status = 'failed'`,
    `create index ledger_passed on ${schema}.ledger (last_at) where outcome <> 'create'`,
    `create table ${schema}.pauses (
      id int primary key, since bigint not null, until_at bigint not null, because text)`,
    `create index schedules_troubled on ${schema}.schedules (uid) where problem is not null`,
  ],
});
