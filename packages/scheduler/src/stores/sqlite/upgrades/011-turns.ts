import { CREATE_JOB_VIEW } from "./004-job-view.ts";
import type { Migration } from "./upgrade.ts";

/**
 * Trigger SQL that makes the group of the row `of` ready in the round-robin, unless it is already.
 */
const wake = (of: string): string => `delete from mesh_turns
    where work = ${of}.work and group_key = ${of}.group_key and ready_at > 0;
  insert into mesh_turns (work, group_key, ready_at)
    select ${of}.work, ${of}.group_key, 0
    where ${of}.group_key <> '' and not exists (
      select 1 from mesh_turns where work = ${of}.work and group_key = ${of}.group_key);`;

const WAKE_WAITING_GROUPS = `insert or replace into mesh_turns (work, group_key, ready_at)
  select work, group_key, 0 from mesh_jobs
  where due_at is not null and worker is null and lane = 'sorted' and group_key <> ''
  group by work, group_key
  order by min(rowid)`;

const archived = (field: string): string => `json_extract(j.history, '$.job.archived.${field}')`;
const FIRST_START = "(select min(json_extract";

/** The view of migration 4, which also counts the attempts that were moved out of the history. */
export const JOB_VIEW = CREATE_JOB_VIEW.replace(
  " as attempts",
  ` + coalesce(${archived("started")}, 0) as attempts`,
).replace(FIRST_START, `${archived("firstStartedAt")}, ${FIRST_START}`);

/**
 * Adds `mesh_turns`, the round-robin of groups that may start a Job: now (`ready_at` is 0) or at a
 * later time. Groups are served in rowid order. Triggers add a group whenever it may have become
 * able to start a Job.
 */
export const turns: Migration = {
  statements: [
    `create table mesh_turns (
      work text not null,
      group_key text not null,
      ready_at int not null,
      primary key (work, group_key))`,
    "create index mesh_turns_ready on mesh_turns (work, ready_at)",
    `create index mesh_jobs_leases_in_group on mesh_jobs (work, group_key)
      where lease_expires_at is not null and group_key <> ''`,
    `create index mesh_jobs_of_debounce_key on mesh_jobs (work, debounce_key)
      where debounce_key like 'debounce:%'`,
    WAKE_WAITING_GROUPS,
    "drop view if exists mesh_job_view",
    JOB_VIEW,
    `create trigger mesh_wake_on_insert after insert on mesh_jobs
      when new.group_key <> '' and new.lane = 'sorted'
      begin ${wake("new")} end`,
    // Wakes a group when an attempt ends, or a Job begins or stops waiting. Claims and heartbeats
    // wake nothing.
    `create trigger mesh_wake_on_update after update of due_at, lane, reserved_until on mesh_jobs
      when (old.group_key <> '' or new.group_key <> '')
        and new.lease_expires_at is null and coalesce(new.reserved_until, 0) = 0
        and coalesce(old.due_at, old.lease_expires_at, new.due_at) is not null
      begin ${wake("old")} ${wake("new")} end`,
    `create trigger mesh_wake_on_delete after delete on mesh_jobs
      when old.group_key <> '' and coalesce(old.due_at, old.lease_expires_at) is not null
      begin ${wake("old")} end`,
    `create trigger mesh_wake_on_resume after delete on mesh_work_pauses
      begin ${wake("old")} end`,
    `create trigger mesh_wake_on_new_pause after update on mesh_work_pauses
      begin ${wake("old")} end`,
    `create trigger mesh_wake_on_new_limits after update of limits on mesh_handlers
      when old.limits is not new.limits
      begin
        update mesh_turns set ready_at = 0 where work = old.work;
      end`,
  ],
};
