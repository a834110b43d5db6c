import type { Migration } from "./upgrade.ts";

/** Jobs, schedules, the ledger of runs, and the evidence of decisions. */
export const createTables: Migration = {
  statements: [
    `create table mesh_jobs (
    namespace text not null, id text not null, version int not null, work text not null,
    status text not null, spec text not null, created_at int not null, due_at int, wake_at int,
    worker text, claimed_at int, ended_at int, history text, schedule_uid text, run text,
    primary key (namespace, id))`,
    `create index mesh_jobs_due on mesh_jobs (work, due_at)
    where due_at is not null and worker is null`,
    `create index mesh_jobs_leased on mesh_jobs (work, due_at)
    where due_at is not null and worker is not null`,
    `create index mesh_jobs_wake on mesh_jobs (wake_at) where wake_at is not null`,
    `create table mesh_schedules (
    uid text primary key, namespace text not null, name text not null, state text not null,
    template text not null, base_at int not null,
    wake_at int, waits_for_run int not null, runs text not null,
    problem text, deleted_at int) without rowid`,
    `create unique index mesh_schedules_name on mesh_schedules (namespace, name)
    where deleted_at is null`,
    `create index mesh_schedules_wake on mesh_schedules (wake_at, base_at)
    where wake_at is not null`,
    `create table mesh_ledger (
    schedule_uid text not null, last_at int not null, origin text not null, first_at int not null,
    count int not null, count_is_exact int not null, outcome text not null, reason text not null,
    decided_at int not null, job_id text, final_status text, final_exit_code int,
    primary key (schedule_uid, last_at, origin)) without rowid`,
    `create index mesh_ledger_last on mesh_ledger (last_at)`,
    `create table mesh_decisions (
    schedule_uid text not null, at int not null, evidence text not null,
    primary key (schedule_uid, at)) without rowid`,
  ],
};
