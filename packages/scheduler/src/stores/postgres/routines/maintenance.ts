// The SQL that keeps the tables consistent when an operator renames their schema, empties some of
// them, or copies them without their sequences.

import { COUNTED_STATUS } from "../../sql/postgres-dialect.ts";
import { isUnfinished } from "../schema/schema.ts";

/** The SQLSTATE that a function raises if its schema was renamed after it was installed. */
export const RENAMED = "MSH01";

/** PL/pgSQL that fails unless the expression `actual` is the name of the quoted `schema`. */
export const refuseOtherSchema = (schema: string, actual: string): string =>
  `if '"' || ${actual} || '"' <> '${schema}' then
        raise sqlstate '${RENAMED}' using message = format(
          'the schema "%s" was renamed from ${schema}: run migrate(pool, { schema }) for it',
          ${actual});
      end if`;

/**
 * An SQL condition: the function exists, and was installed under the schema's current name. The
 * name is found in the function's `refuseOtherSchema` check.
 */
export const namesOwnSchema = (schema: string, name: string): string =>
  `coalesce(strpos(pg_get_functiondef(to_regproc('${schema}.${name}')),
    '<> ''${schema}''') > 0, false)`;

/**
 * PL/pgSQL that corrects `job_counts` by appending its differences from the actual Jobs. It reads
 * both tables in one snapshot, so writers need not stop.
 */
export const recount = (schema: string): string => `perform pg_advisory_xact_lock(
        hashtext('mesh:recount'), '${schema}.job_counts'::regclass::int);
      insert into ${schema}.job_counts
      select namespace, work, status, sum(count)
      from (select namespace, work, ${COUNTED_STATUS} as status, 1 as count from ${schema}.jobs
        union all
        select namespace, work, status, -count from ${schema}.job_counts) differences
      group by 1, 2, 3
      having sum(count) <> 0`;

/**
 * A sequence that has fallen behind is set this far beyond the highest sampled row, so that it also
 * passes the rows that were not read.
 */
const SEQ_GAP = 2 ** 32;

/** For each table with a sequence, an index order that begins with recent rows. */
const RECENT_ROWS = {
  jobs: "order by created_at desc",
  job_data: "order by namespace desc, id desc",
  turns: "order by work desc, group_key desc, seq desc",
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
 * PL/pgSQL for the insert trigger, which repairs a restarted sequence, as after a switch to a
 * logical replica. If an older Job has a `seq` of at least `lowest`, the lowest in `new_jobs`, it
 * advances the sequences and renumbers the new Jobs. The check is skipped during a migration, when
 * its index may be missing. Unless `lowest` is 1, it is also skipped under an isolation level above
 * `read committed`, where its read could fail a caller's transaction.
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
