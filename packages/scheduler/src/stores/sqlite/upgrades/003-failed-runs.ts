import type { Migration } from "./upgrade.ts";

/** Records a failure in the ledger while its Job is still stored, and indexes such runs. */
export const failedRuns: Migration = {
  statements: [
    `update mesh_ledger as l set final_status = 'failed' where final_status is null and exists (
    select 1 from mesh_schedules s join mesh_jobs j on j.namespace = s.namespace
      and j.id = l.job_id and j.status = 'failed' where s.uid = l.schedule_uid)`,
    `create index mesh_ledger_trouble on mesh_ledger (last_at)
    where final_status = 'failed' or (outcome <> 'create' and reason in ('missed', 'deadline'))`,
    `alter table mesh_pauses add column began_at int`,
  ],
};
