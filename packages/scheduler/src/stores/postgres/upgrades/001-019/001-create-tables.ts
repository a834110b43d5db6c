import type { PostgresMigration } from "../base/upgrade.ts";

/** Jobs, schedules, the ledger of runs, and the evidence of decisions. */
export const createTables = (schema: string): PostgresMigration => ({
  marker: "ledger_last",
  statements: [
    `create table ${schema}.jobs (
      namespace text not null, id text not null, version int not null, work text not null,
      status text not null, spec text not null, created_at bigint not null, due_at bigint,
      wake_at bigint, worker text, claimed_at bigint, ended_at bigint, history text,
      schedule_uid text, run text, primary key (namespace, id)) with (fillfactor = 80)`,
    `create index jobs_due on ${schema}.jobs (work, due_at)
      where due_at is not null and worker is null`,
    `create index jobs_leased on ${schema}.jobs (work, due_at)
      where due_at is not null and worker is not null`,
    `create index jobs_wake on ${schema}.jobs (wake_at) where wake_at is not null`,
    `create table ${schema}.schedules (
      uid text primary key, namespace text not null, name text not null, state text not null,
      template text not null, base_at bigint not null,
      wake_at bigint, waits_for_run boolean not null, runs text not null,
      problem text, deleted_at bigint) with (fillfactor = 80)`,
    `create unique index schedules_name on ${schema}.schedules (namespace, name)
      where deleted_at is null`,
    `create index schedules_wake on ${schema}.schedules (wake_at, base_at)
      where wake_at is not null`,
    `create table ${schema}.ledger (
      schedule_uid text not null, last_at bigint not null, origin text not null,
      first_at bigint not null, count int not null, count_is_exact boolean not null,
      outcome text not null, reason text not null, decided_at bigint not null, job_id text,
      final_status text, final_exit_code bigint, primary key (schedule_uid, last_at, origin))`,
    `create index ledger_last on ${schema}.ledger (last_at)`,
    `create table ${schema}.decisions (
      schedule_uid text not null, at bigint not null, evidence text not null,
      primary key (schedule_uid, at))`,
  ],
});
