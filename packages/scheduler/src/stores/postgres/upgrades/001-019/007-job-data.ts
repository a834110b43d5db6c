import type { PostgresMigration } from "../base/upgrade.ts";

/** Adds results, steps, progress, logs and dependencies. */
export const jobData = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "jobs_awaited",
  locks: ["jobs"],
  statements: [
    `alter table ${schema}.jobs add column result text`,
    `alter table ${schema}.jobs add column is_awaited boolean not null default false`,
    `create index jobs_awaited on ${schema}.jobs (namespace, id)
      where is_awaited and status in ('succeeded', 'cancelled')`,
    `create table ${schema}.job_data (
      namespace text not null,
      id text not null,
      created_at bigint not null,
      kind text not null,
      name text not null,
      value text not null,
      at bigint not null,
      seq bigint generated always as identity,
      primary key (namespace, id, created_at, kind, name))`,
    `create table ${schema}.dependencies (
      namespace text not null,
      id text not null,
      after_id text not null,
      state text not null,
      primary key (namespace, id, after_id))`,
    `create index dependencies_after on ${schema}.dependencies (namespace, after_id, state)`,
    `create index dependencies_open on ${schema}.dependencies (state) where state <> 'watched'`,
  ],
});
