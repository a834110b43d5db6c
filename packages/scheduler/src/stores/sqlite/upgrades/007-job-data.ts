import type { Migration } from "./upgrade.ts";

/** Adds results, steps, progress, logs and dependencies. */
export const jobData: Migration = {
  statements: [
    "alter table mesh_jobs add column result text",
    "alter table mesh_jobs add column is_awaited int not null default 0",
    `create index mesh_jobs_awaited on mesh_jobs (namespace, id)
      where is_awaited and status in ('succeeded', 'cancelled')`,
    `create table mesh_job_data (
      namespace text not null,
      id text not null,
      created_at int not null,
      kind text not null,
      name text not null,
      value text not null,
      at int not null,
      primary key (namespace, id, created_at, kind, name))`,
    `create table mesh_dependencies (
      namespace text not null,
      id text not null,
      after_id text not null,
      state text not null,
      primary key (namespace, id, after_id))`,
    "create index mesh_dependencies_after on mesh_dependencies (namespace, after_id, state)",
    "create index mesh_dependencies_open on mesh_dependencies (state) where state <> 'watched'",
  ],
};
