// What keeps the tables consistent when an operator renames their schema,
// empties some of them, or copies them without their sequences.

import { jobCounts } from "./006-job-counts.ts";
import { isUnfinished } from "./deferred.ts";
import { VERSION_COMMENT } from "./routine-version.ts";

/** The SQLSTATE of a function that was called in a schema other than the one that it names. */
export const RENAMED = "MSH01";

/** PL/pgSQL that fails unless the expression `actual` is the name of the quoted `schema`. */
export const refuseOtherSchema = (schema: string, actual: string): string =>
  `if '"' || ${actual} || '"' <> '${schema}' then
        raise sqlstate '${RENAMED}' using message = format(
          'the schema "%s" was renamed from ${schema}: run migrate(pool, { schema }) for it',
          ${actual});
      end if`;

/** An SQL condition: the function exists, and has the check for the schema that it is in. */
export const namesOwnSchema = (schema: string, name: string): string =>
  `coalesce(strpos(pg_get_functiondef(to_regproc('${schema}.${name}')),
    '<> ''${schema}''') > 0, false)`;

/** A function for `after` triggers, which never writes to a schema other than its table's. */
export const triggerFunction = (schema: string, name: string, body: string): string =>
  `create or replace function ${schema}.${name}() returns trigger language plpgsql as $$
    ${VERSION_COMMENT}
    begin
      ${refuseOtherSchema(schema, "tg_table_schema")};
      ${body};
      return null;
    end $$`;

/** Creates or replaces a trigger. */
export const trigger = (name: string, event: string, table: string, action: string): string =>
  `if exists (select from pg_trigger where tgrelid = '${table}'::regclass and tgname = '${name}')
    then drop trigger ${name} on ${table}; end if;
    create trigger ${name} ${event} on ${table}
    ${action}`;

/** The function of migration 6, with the check of `triggerFunction`. */
export function countFunction(schema: string): string {
  const released = jobCounts(schema).statements.find((text) => text.includes("plpgsql"));
  return triggerFunction(schema, "count_jobs", released?.split("$$")[1]?.trim() as string);
}

/** PL/pgSQL that adds what the counts lack. It reads one snapshot, so writers may go on. */
export const recount = (schema: string): string => `perform pg_advisory_xact_lock(
        hashtext('mesh:recount'), '${schema}.job_counts'::regclass::int);
      insert into ${schema}.job_counts
      select namespace, work, status, sum(count)
      from (select namespace, work, status, 1 as count from ${schema}.jobs
        union all
        select namespace, work, status, -count from ${schema}.job_counts) differences
      group by 1, 2, 3
      having sum(count) <> 0`;

/** Makes the order in which tables are emptied irrelevant, and emptying `jobs` enough. */
export const maintenanceTriggers = (schema: string): readonly string[] => [
  triggerFunction(schema, "recount_jobs", recount(schema)),
  // Only triggers delete counts in normal operation.
  trigger(
    "recount_on_delete",
    "after delete or truncate",
    `${schema}.job_counts`,
    `for each statement when (pg_trigger_depth() = 0)
    execute function ${schema}.recount_jobs()`,
  ),

  // A later Job with the same id must not inherit the dependencies of a deleted one.
  triggerFunction(
    schema,
    "forget_jobs",
    `if tg_op = 'DELETE' then
        delete from ${schema}.dependencies where namespace = old.namespace and id = old.id;
      else
        delete from ${schema}.dependencies;
        delete from ${schema}.job_data;
        delete from ${schema}.turns;
      end if`,
  ),
  trigger(
    "forget_on_delete",
    "after delete",
    `${schema}.jobs`,
    `for each row when (old.due_at is null and old.worker is null and old.status = 'pending')
    execute function ${schema}.forget_jobs()`,
  ),
  trigger(
    "forget_on_truncate",
    "after truncate",
    `${schema}.jobs`,
    `for each statement execute function ${schema}.forget_jobs()`,
  ),
];

/** An insert that draws one of these numbers checks whether its sequence has restarted. */
export const FIRST_SEQS = 32;
/** A sequence is set this far beyond the rows that were read, which covers all others. */
const SEQ_GAP = 2 ** 32;

/** For each table with a sequence, an index order that begins with recent rows. */
const RECENT_ROWS = {
  jobs: "order by created_at desc",
  job_data: "order by namespace desc, id desc",
  turns: "where is_bookmark order by work desc, group_key desc, seq desc",
};

/**
 * Finds the sequences that are behind their tables, and advances those that the role may update.
 * For the others, `value` is null.
 */
export function advanceSequences(schema: string): string {
  const tops = Object.entries(RECENT_ROWS).map(
    ([table, order]) => `('${table}', '${schema}.${table}_seq_seq',
        (select max(seq) from (select seq from ${schema}.${table} ${order} limit 100) recent))`,
  );
  return `select owner, case when has_sequence_privilege(name, 'update')
        then setval(name, greatest(nextval(name), top) + ${SEQ_GAP}) end as value
      from (values ${tops.join(",\n        ")}) sequences (owner, name, top)
      where case when has_sequence_privilege(name, 'usage')
        then top > coalesce(pg_sequence_last_value(name), 0) end`;
}

/**
 * PL/pgSQL for a trigger whose `new_jobs` have numbers from `lowest` on. If an older Job has such a
 * number, as after a switch to a logical replica, it advances the sequences and renumbers them.
 * Under a stricter isolation level, its read could fail a caller's transaction, and during a
 * migration it may have no index.
 */
export function renumberAfterRestart(schema: string): string {
  const sequence = `'${schema}.jobs_seq_seq'`;
  return `declare
        highest bigint;
      begin
        if (lowest = 1 or current_setting('transaction_isolation') = 'read committed')
          and has_sequence_privilege(${sequence}, 'update') and not ${isUnfinished(schema)}
        then
          select max(seq) into highest from (select seq from ${schema}.jobs
            where created_at < (select min(created_at) from new_jobs)
            order by created_at desc limit 100) older;
        end if;
        if highest >= lowest then
          perform setval(${sequence}, greatest(nextval(${sequence}), highest) + ${SEQ_GAP});
          perform count(value) from (${advanceSequences(schema)}) advanced;
          update ${schema}.jobs j set seq = renumbered.seq
          from (select namespace, id, nextval(${sequence}) as seq
            from (select namespace, id from new_jobs order by seq) in_order) renumbered
          where j.namespace = renumbered.namespace and j.id = renumbered.id;
        end if;
      end`;
}
