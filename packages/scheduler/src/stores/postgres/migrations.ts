import { quote } from "./names.ts";

/** Each step is released once and never changes; a later one is added. */
const STEPS: readonly ((schema: string) => readonly string[])[] = [
  (schema) => [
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
  // What people look for: the newest, what has failed, and what did not run.
  (schema) => [
    `create index jobs_newest on ${schema}.jobs (created_at)`,
    `create index jobs_failed on ${schema}.jobs (created_at) where status = 'failed'`,
    `create index ledger_passed on ${schema}.ledger (last_at) where outcome <> 'create'`,
    `create table ${schema}.pauses (
      id int primary key, since bigint not null, until_at bigint not null, because text)`,
    `create index schedules_troubled on ${schema}.schedules (uid) where problem is not null`,
  ],
  // What went wrong. From now on the ledger knows of a failure while the Job's record is kept.
  (schema) => [
    `update ${schema}.ledger l set final_status = 'failed' where final_status is null and exists (
      select 1 from ${schema}.schedules s join ${schema}.jobs j on j.namespace = s.namespace
        and j.id = l.job_id and j.status = 'failed' where s.uid = l.schedule_uid)`,
    `create index ledger_trouble on ${schema}.ledger (last_at)
      where final_status = 'failed' or (outcome <> 'create' and reason in ('missed', 'deadline'))`,
    `alter table ${schema}.pauses add column began_at bigint`,
  ],
];

export const LATEST_STEP = STEPS.length;

/** For each step, an index that proves it was applied. */
const MARKERS = ["ledger_last", "schedules_troubled", "ledger_trouble"];
/** Tables that a step alters, by its number. They are locked before any expensive work. */
const ALTERED: Readonly<Record<number, string>> = { 3: "pauses" };
const DATA_TABLES = ["jobs", "schedules", "ledger", "decisions", "pauses"];
/** While a migration waits for a table, every other statement on that table queues behind it. */
const LOCK_MS = 200;

/**
 * An expression for the last applied step. The catalog counts too, because `steps` is empty after
 * a truncation or a schema-only restore, and in a snapshot taken before the migration.
 */
export function currentStepSql(schema: string): string {
  const marked = MARKERS.map(
    (index, i) =>
      `case when to_regclass('${quote(schema)}.${index}') is not null then ${i + 1} end`,
  );
  return `greatest(0, (select max(step) from ${quote(schema)}.steps),
    ${marked.join(",\n    ")})`;
}

/** One atomic statement that applies the missing steps and leaves all settings as they were. */
export function migrationStatement(schema: string): string {
  const name = quote(schema);
  const steps = STEPS.map((statementsOf, i) => {
    const altered = ALTERED[i + 1];
    const statements = [
      ...(altered === undefined ? [] : [`lock table ${name}.${altered}`]),
      ...statementsOf(name),
      `insert into ${name}.steps select generate_series(1, ${i + 1}) on conflict do nothing`,
    ];
    return `  if applied_step < ${i + 1} then\n    ${statements.join(";\n    ")};\n  end if;`;
  });
  return `do $$
declare
  applied_step int;
  previous_lock_timeout text := current_setting('lock_timeout');
begin
  perform pg_advisory_xact_lock(hashtext('mesh:${schema}'));
  perform set_config('lock_timeout', '${LOCK_MS}', true);
  -- Reading the catalog also refreshes its cache after the wait for another migration.
  perform from pg_namespace where nspname = '${schema}';
  if not found and to_regnamespace('${name}') is null then
    create schema ${name};
  end if;
  create table if not exists ${name}.steps (step int primary key);
  applied_step := ${currentStepSql(schema)};
${steps.join("\n")}
  perform set_config('lock_timeout', previous_lock_timeout, true);
end
$$`;
}

/** Tables are named one by one, because the schema may also hold those of the service. */
export function grantStatements(schema: string, role: string): readonly string[] {
  const tables = DATA_TABLES.map((table) => `${quote(schema)}.${table}`).join(", ");
  return [
    `grant usage on schema ${quote(schema)} to ${quote(role)}`,
    `grant select on ${quote(schema)}.steps to ${quote(role)}`,
    `grant select, insert, update, delete on ${tables} to ${quote(role)}`,
  ];
}
