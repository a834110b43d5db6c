import type { Migration } from "./upgrade.ts";

/** Adds the keys, indexes and tables of flow control. A Job that uses none is in no new index. */
export const flowControl: Migration = {
  statements: [
    "alter table mesh_jobs add column unique_key text",
    "alter table mesh_jobs add column debounce_key text",
    `create index mesh_jobs_sorted on mesh_jobs (work, group_key, priority desc, due_at)
      where due_at is not null and worker is null and lane = 'sorted'`,
    `create index mesh_jobs_ordered on mesh_jobs (work, group_key)
      where due_at is not null and worker is null and group_key <> ''`,
    `create unique index mesh_jobs_unique on mesh_jobs (work, unique_key)
      where unique_key is not null and status in ('pending', 'running')`,
    `create index mesh_jobs_debounced on mesh_jobs (work, debounce_key)
      where debounce_key is not null and coalesce(due_at, lease_expires_at) is not null`,
    `create table mesh_handlers (
      work text primary key,
      limits text,
      defaults text,
      last_group text)`,
    `create table mesh_work_pauses (
      work text not null,
      group_key text not null,
      until_at int not null,
      reason text,
      primary key (work, group_key))`,
    `create table mesh_rate_starts (
      work text not null,
      group_key text not null,
      expires_at int not null,
      count int not null,
      primary key (work, group_key, expires_at))`,
    "create index mesh_rate_starts_expiry on mesh_rate_starts (expires_at)",
    `create table mesh_workers (
      id text primary key,
      host text not null,
      pid int not null,
      works text not null,
      concurrency int not null,
      started_at int not null,
      seen_at int not null,
      expires_at int not null)`,
  ],
};
