import type { PostgresMigration } from "../base/upgrade.ts";

/**
 * Adds the keys, indexes and tables of flow control. The indexes are partial, so a Job without flow
 * control is in none of them.
 */
export const flowControl = (schema: string): PostgresMigration => ({
  isCompatible: true,
  marker: "jobs_sorted",
  locks: ["jobs"],
  statements: [
    `alter table ${schema}.jobs add column unique_key text collate "C"`,
    `alter table ${schema}.jobs add column debounce_key text collate "C"`,
    `create index jobs_sorted on ${schema}.jobs (work, group_key, priority desc, due_at, seq)
      where due_at is not null and worker is null and lane = 'sorted'`,
    `create index jobs_ordered on ${schema}.jobs (work, group_key, seq)
      where due_at is not null and worker is null and group_key <> ''`,
    `create unique index jobs_unique on ${schema}.jobs (work, unique_key)
      where unique_key is not null and status in ('pending', 'running')`,
    `create index jobs_debounced on ${schema}.jobs (work, debounce_key)
      where debounce_key is not null and coalesce(due_at, lease_expires_at) is not null`,
    `create table ${schema}.handlers (
      work text primary key,
      limits text,
      defaults text,
      last_group text)`,
    `create table ${schema}.work_pauses (
      work text not null,
      group_key text collate "C" not null,
      until_at bigint not null,
      reason text,
      primary key (work, group_key))`,
    `create table ${schema}.rate_starts (
      work text not null,
      group_key text collate "C" not null,
      expires_at bigint not null,
      count int not null,
      primary key (work, group_key, expires_at))`,
    `create index rate_starts_expiry on ${schema}.rate_starts (expires_at)`,
    `create table ${schema}.workers (
      id text primary key,
      host text not null,
      pid int not null,
      works text not null,
      concurrency int not null,
      started_at bigint not null,
      seen_at bigint not null,
      expires_at bigint not null)`,
  ],
});
