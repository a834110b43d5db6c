import { refuseOlderClaims } from "./020-fence.ts";
import type { PostgresMigration } from "./base/upgrade.ts";

/**
 * Indexes a Job's journal and its unread messages in the order of their writes. It stops older
 * processes, which would give a message to a call with another key.
 */
export const jobDataIndexes = (schema: string): PostgresMigration => ({
  marker: "has_step_28",
  statements: [
    refuseOlderClaims(schema, "1[89]"),
    `drop trigger refuse_older_release on ${schema}.schedules`,
    `create trigger refuse_older_release after update of runs on ${schema}.schedules for each row
      when (coalesce(nullif(current_setting('mesh.routines_version', true), ''), '0')::int < 20)
      execute function ${schema}.refuse_older_release()`,
    `create index job_data_journal on ${schema}.job_data (namespace, id, created_at, seq)
      where kind || '' in ('outcome', 'step')`,
    `create index job_data_unread on ${schema}.job_data (namespace, id, created_at, seq)
      where kind || '' = 'message' and value <> ''`,
    `drop type if exists ${schema}.has_step_27`,
    `create type ${schema}.has_step_28 as ()`,
  ],
});
