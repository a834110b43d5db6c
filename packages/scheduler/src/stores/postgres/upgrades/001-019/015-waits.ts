import type { PostgresMigration } from "../base/upgrade.ts";

/**
 * Adds child Jobs, and the table `notices`, whose rows name the Jobs whose wait may be over. It
 * rewrites no row of `jobs`.
 */
export const waits = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "notices",
  locks: ["jobs", "handlers", "work_pauses", "job_counts", "job_data", "dependencies"],
  statements: [
    `alter table ${schema}.jobs
      add column parent_id text collate "C",
      add column parent_call text collate "C",
      add column has_waits boolean not null default false`,
    `create index jobs_children on ${schema}.jobs (parent_id, namespace, status, parent_call)
      where parent_id is not null`,
    `create table ${schema}.notices (
      namespace text not null,
      id text not null,
      cause text not null,
      after_id text,
      token text collate "C" not null default gen_random_uuid(),
      primary key (token))`,
    `insert into ${schema}.job_data (namespace, id, created_at, kind, name, value, at)
      select e.namespace, e.after_id, 0, 'dependent', e.id, '', j.created_at
      from ${schema}.dependencies e
      join ${schema}.jobs j on j.namespace = e.namespace and j.id = e.id
      join ${schema}.jobs a on a.namespace = e.namespace and a.id = e.after_id
      where true
      on conflict do nothing`,
  ],
});
