import type { PostgresMigration } from "../base/upgrade.ts";

/** Lets handlers share a queue, and an operator override a queue's limits. It touches no Job. */
export const sharedQueues = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "claim_handlers",
  locks: ["jobs", "handlers", "work_pauses", "job_counts"],
  statements: [
    `alter table ${schema}.handlers
      add column queue text,
      add column is_queue_only boolean not null default false,
      add column override text`,
    `create index handlers_of_queue on ${schema}.handlers (queue, work) where queue is not null`,
    `alter type ${schema}.claim_state
      add attribute works text[],
      add attribute members text[],
      add attribute has_passed_others boolean`,
    // An empty type whose existence shows that this migration was applied. An index would not do,
    // because an operator may drop it.
    `create type ${schema}.claim_handlers as ()`,
  ],
  // Write the rows that the triggers would have written for Jobs that predate the triggers.
  backfills: [
    `insert into ${schema}.turns (work, group_key)
      select coalesce((select queue from ${schema}.handlers where work = j.work), j.work),
        group_key
      from ${schema}.jobs j
      where group_key <> '' and lane = 'sorted' and due_at is not null and worker is null
      group by j.work, group_key
      order by min(seq)`,
    // Recount the Jobs: after a schema was renamed, earlier releases kept writing its counts under
    // the original name.
    `perform pg_advisory_xact_lock(
        hashtext('mesh:recount'), '${schema}.job_counts'::regclass::int);
      insert into ${schema}.job_counts
      select namespace, work, status, sum(count)
      from (select namespace, work, case status when 'running' then 'pending' else status end
          as status, 1 as count from ${schema}.jobs
        union all
        select namespace, work, status, -count from ${schema}.job_counts) differences
      group by 1, 2, 3
      having sum(count) <> 0`,
  ],
});
