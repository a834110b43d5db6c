import { migrationError, StoreError } from "../errors.ts";
import { query, type SqliteDatabase } from "./statement.ts";

/** Each step is released once and never changes; a later one is added. */
const STEPS: readonly string[] = [
  `create table mesh_jobs (
    namespace text not null, id text not null, version int not null, work text not null,
    status text not null, spec text not null, created_at int not null, due_at int, wake_at int,
    worker text, claimed_at int, ended_at int, history text, schedule_uid text, run text,
    primary key (namespace, id));
  create index mesh_jobs_due on mesh_jobs (work, due_at)
    where due_at is not null and worker is null;
  create index mesh_jobs_leased on mesh_jobs (work, due_at)
    where due_at is not null and worker is not null;
  create index mesh_jobs_wake on mesh_jobs (wake_at) where wake_at is not null;
  create table mesh_schedules (
    uid text primary key, namespace text not null, name text not null, state text not null,
    template text not null, base_at int not null,
    wake_at int, waits_for_run int not null, runs text not null,
    problem text, deleted_at int) without rowid;
  create unique index mesh_schedules_name on mesh_schedules (namespace, name)
    where deleted_at is null;
  create index mesh_schedules_wake on mesh_schedules (wake_at, base_at)
    where wake_at is not null;
  create table mesh_ledger (
    schedule_uid text not null, last_at int not null, origin text not null, first_at int not null,
    count int not null, count_is_exact int not null, outcome text not null, reason text not null,
    decided_at int not null, job_id text, final_status text, final_exit_code int,
    primary key (schedule_uid, last_at, origin)) without rowid;
  create index mesh_ledger_last on mesh_ledger (last_at);
  create table mesh_decisions (
    schedule_uid text not null, at int not null, evidence text not null,
    primary key (schedule_uid, at)) without rowid;`,
  // What people look for: the newest, what has failed, and what did not run.
  `create index mesh_jobs_newest on mesh_jobs (created_at);
  create index mesh_jobs_failed on mesh_jobs (created_at) where status = 'failed';
  create index mesh_ledger_passed on mesh_ledger (last_at) where outcome <> 'create';
  create table mesh_pauses (
    id int primary key, since int not null, until_at int not null, because text);
  create index mesh_schedules_troubled on mesh_schedules (uid) where problem is not null;`,
  // What went wrong. From now on the ledger knows of a failure while the Job's record is kept.
  `update mesh_ledger as l set final_status = 'failed' where final_status is null and exists (
    select 1 from mesh_schedules s join mesh_jobs j on j.namespace = s.namespace
      and j.id = l.job_id and j.status = 'failed' where s.uid = l.schedule_uid);
  create index mesh_ledger_trouble on mesh_ledger (last_at)
    where final_status = 'failed' or (outcome <> 'create' and reason in ('missed', 'deadline'));
  alter table mesh_pauses add column began_at int;`,
];

const CREATE_STEPS = "create table if not exists mesh_steps (step int primary key);";

/**
 * Returns the SQL that creates the scheduler's tables in a database that has none of them, for your
 * own migration tool. It neither begins nor commits a transaction.
 */
export function migrationSql(): string {
  const steps = STEPS.map((sql, i) => `${sql}\n${recordStep(i + 1)}`);
  return `${[CREATE_STEPS, ...steps].join("\n\n")}\n`;
}

const recordStep = (step: number) => `insert into mesh_steps values (${step});`;

/** Brings the tables up to date, all steps in one transaction. */
export function migrateSqlite(database: SqliteDatabase, file: string): void {
  database.exec("begin immediate");
  try {
    makeTables(database, file);
    database.exec("commit");
  } catch (error) {
    try {
      database.exec("rollback");
    } catch {
      // A full disk has undone it already.
    }
    throw migrationError(`the tables in ${file}`, error);
  }
}

/** The same as a part of the transaction that is open. */
export function makeTables(database: SqliteDatabase, file: string): void {
  // On a caller's connection the tables may be in an attached database.
  if (query(database, "pragma table_info(mesh_steps)").length === 0) database.exec(CREATE_STEPS);
  const [row] = query(database, "select max(step) as step from mesh_steps");
  const known = Number(row?.step ?? restoreSteps(database, file));
  if (known > STEPS.length) {
    const text = `${file} was written by a newer release of @mesh/scheduler`;
    throw new StoreError("newer", text, "install that release, or a newer one");
  }
  for (let step = known; step < STEPS.length; step += 1) {
    database.exec(`${STEPS[step]}; ${recordStep(step + 1)}`);
  }
}

/**
 * Records the steps whose tables and indexes exist, and returns their count. A schema-only dump or
 * a test helper that empties every table leaves the schema without its version.
 */
function restoreSteps(database: SqliteDatabase, file: string): number {
  const existing = new Set(
    query(database, "select name from sqlite_master").map((row) => row.name),
  );
  for (const [done, sql] of STEPS.entries()) {
    const names: string[] = sql.match(/(?<=create (?:table|index|unique index) )\w+/g) ?? [];
    const found = names.find((name) => existing.has(name));
    if (found === undefined) return done;
    const missing = names.filter((name) => !existing.has(name));
    if (missing.length > 0) {
      throw new StoreError(
        "failed",
        `the tables in ${file} are incomplete: mesh_steps is empty, but ${found} already exists`,
        `create ${missing.join(", ")} as in migrationSql(), or drop the scheduler's tables ` +
          "if you do not need their rows: nothing was changed",
      );
    }
    database.exec(recordStep(done + 1));
  }
  return STEPS.length;
}
