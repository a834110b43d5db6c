import type { Migration } from "./upgrade.ts";

/** Trigger SQL that makes the group of the row `of` ready, if it has a waiting Job. */
const wake = (of: string): string => `insert into mesh_turns (work, group_key, ready_at, only_for)
    select ${of}.work, ${of}.group_key, 0, '[]'
    where exists (select 1 from mesh_jobs
      where work in (select ${of}.work
          union select work from mesh_handlers where queue = ${of}.work)
        and group_key = ${of}.group_key and lane = 'sorted'
        and due_at is not null and worker is null)
    on conflict (work, group_key) do update set ready_at = 0, only_for = '[]';`;

/** Adds the limits that single groups have of their own. The column `work` is the queue. */
export const groupLimits: Migration = {
  statements: [
    `create table mesh_group_limits (
      work text not null,
      group_key text not null,
      concurrency int,
      starts int,
      per_seconds real,
      primary key (work, group_key))`,
    `create index mesh_group_limits_by_name on mesh_group_limits (work, substr(group_key, 6))
      where length(group_key) > 0`,
    `create trigger mesh_wake_on_first_group_limits after insert on mesh_group_limits
    begin ${wake("new")} end`,
    `create trigger mesh_wake_on_new_group_limits after update on mesh_group_limits
    begin ${wake("new")} end`,
    `create trigger mesh_wake_on_reset_group_limits after delete on mesh_group_limits
    begin ${wake("old")} end`,
  ],
};
