import type { PostgresMigration } from "../base/upgrade.ts";

/** Records a failure in the ledger while its Job is still stored, and indexes such runs. */
export const failedRuns = (schema: string): PostgresMigration => ({
  marker: "ledger_trouble",
  locks: ["pauses"],
  statements: [
    `update ${schema}.ledger l set final_status = 'failed' where final_status is null and exists (
      select 1 from ${schema}.schedules s join ${schema}.jobs j on j.namespace = s.namespace
        and j.id = l.job_id and j.status = 'failed' where s.uid = l.schedule_uid)`,
    `create index ledger_trouble on ${schema}.ledger (last_at)
      where final_status = 'failed' or (outcome <> 'create' and reason in ('missed', 'deadline'))`,
    `alter table ${schema}.pauses add column began_at bigint`,
  ],
});
