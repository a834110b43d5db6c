import type { PostgresMigration } from "../base/upgrade.ts";

/** Counts Jobs by handler and status, and indexes the filters of `jobs()`. */
export const jobCounts = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "jobs_by_group",
  locks: ["jobs"],
  statements: [
    // A count is the sum of all rows with its key. Writers only append rows, so they never wait for
    // each other.
    `create table ${schema}.job_counts (
      namespace text not null,
      work text not null,
      status text not null,
      count bigint not null)`,
    // Logical replication refuses deletes from a table without a key.
    `alter table ${schema}.job_counts replica identity full`,
    // The backfill of migration 12 counts the existing Jobs.
    grantToWriters(schema),
    countFunction(schema),
    ...Object.entries(TRANSITION_TABLES).map(
      ([operation, tables]) => `create trigger count_${operation}
        after ${operation} on ${schema}.jobs ${tables}
        for each statement execute function ${schema}.count_jobs()`,
    ),
    // Recreate two indexes with more columns. A filter can then skip Jobs without reading the
    // table, which costs less than another index.
    `drop index ${schema}.jobs_newest, ${schema}.jobs_failed`,
    `create index jobs_newest on ${schema}.jobs (created_at, seq, status, work, namespace)
      with (fillfactor = 48, deduplicate_items = off)`,
    `create index jobs_failed on ${schema}.jobs (created_at, work, namespace)
      where status = 'failed'`,
    `create index jobs_held_runs on ${schema}.jobs (created_at)
      where due_at is null and worker is null and status = 'pending'`,
    `create index jobs_by_group on ${schema}.jobs (group_key, created_at, status, work)
      where group_key <> ''`,
  ],
});

const TRANSITION_TABLES = {
  insert: "referencing new table as new_jobs",
  update: "referencing old table as old_jobs new table as new_jobs",
  delete: "referencing old table as old_jobs",
  truncate: "",
};

/**
 * The trigger function that appends each statement's changes to `job_counts`. One call in a
 * thousand also merges the rows, so the table stays small without a worker. It merges only under
 * `read committed`, because a stricter level could fail a caller's transaction.
 */
const countFunction = (schema: string): string =>
  `create function ${schema}.count_jobs() returns trigger language plpgsql as $$
    begin
      if tg_op = 'INSERT' then
        insert into ${schema}.job_counts
        select namespace, work, status, count(*) from new_jobs group by 1, 2, 3;
      elsif tg_op = 'UPDATE' then
        insert into ${schema}.job_counts
        select namespace, work, status, sum(change)
        from (select namespace, work, status, 1 as change from new_jobs
          union all
          select namespace, work, status, -1 from old_jobs) changes
        group by 1, 2, 3
        having sum(change) <> 0;
      elsif tg_op = 'DELETE' then
        insert into ${schema}.job_counts
        select namespace, work, status, -count(*) from old_jobs group by 1, 2, 3;
      else
        delete from ${schema}.job_counts;
      end if;
      if found and random() < 0.001
        and current_setting('transaction_isolation') = 'read committed' then
        with merged as (
          delete from ${schema}.job_counts
          where ctid = any(array(select ctid from ${schema}.job_counts for update skip locked))
          returning *)
        insert into ${schema}.job_counts
        select namespace, work, status, sum(count) from merged
        group by 1, 2, 3
        having sum(count) <> 0;
      end if;
      return null;
    end $$`;

/**
 * Grants access to `job_counts` to every role that may write Jobs. The triggers run as that role,
 * also in a running process of an earlier release.
 */
const grantToWriters = (schema: string): string => `declare
      writer text;
    begin
      for writer in
        select distinct case grantee when 0 then 'public' else grantee::regrole::text end
        from pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner)))
        where oid = '${schema}.jobs'::regclass and privilege_type in ('INSERT', 'UPDATE', 'DELETE')
      loop
        execute 'grant select, insert, update, delete on ${schema}.job_counts to ' || writer;
      end loop;
    end`;
