import type { CompatibleMigration } from "./upgrade.ts";

const WAKE_BEHIND_KEY = `update mesh_turns set ready_at = 0
  where work = coalesce((select queue from mesh_handlers where work = old.work), old.work)
    and ready_at <> 0 and group_key in (select group_key from mesh_jobs
      where work = old.work and debounce_key = old.debounce_key and group_key <> old.group_key
        and coalesce(due_at, lease_expires_at) is not null);`;

/**
 * Triggers that wake other groups whose Jobs wait for the debounce key of a changed or deleted Job.
 */
const KEY_TRIGGERS: readonly string[] = [
  `create trigger mesh_wake_on_key_update after update of due_at on mesh_jobs
    when old.debounce_key is not null and new.lease_expires_at is null
    begin ${WAKE_BEHIND_KEY} end`,
  `create trigger mesh_wake_on_key_delete after delete on mesh_jobs
    when old.debounce_key is not null and coalesce(old.due_at, old.lease_expires_at) is not null
    begin ${WAKE_BEHIND_KEY} end`,
];

const NOTICE = "insert into mesh_notices (namespace, id, cause)";
const FAILURE = "insert into mesh_notices (namespace, id, cause, after_id)";
const WAS_UNFINISHED = "(old.status = 'pending' or old.status = 'running')";

/**
 * Trigger SQL for a Job's end: adds a notice (a request to check a Job) for its parent, and for the
 * Job itself if it has waits. If the newest notice is the same parent's, it is replaced, so that a
 * batch of siblings leaves only one.
 */
const NOTICE_END = `
  delete from mesh_notices
    where rowid = (select max(rowid) from mesh_notices)
      and namespace = old.namespace and id = old.parent_id and cause = 'changed';
  ${NOTICE} select old.namespace, old.parent_id, 'changed' where old.parent_id is not null;
  ${NOTICE} select old.namespace, old.id, 'ended' where old.has_waits;`;

/**
 * Triggers that add notices, which request a check of a waiting Job, and keep needed outcomes. They
 * match `notice-triggers.sql` and `wake_for_update` on PostgreSQL.
 */
const NOTICE_TRIGGERS: readonly string[] = [
  `create trigger mesh_notice_end after update of ended_at on mesh_jobs
    when (old.parent_id is not null or old.has_waits or old.is_awaited)
      and ${WAS_UNFINISHED} and new.status <> 'pending' and new.status <> 'running'
    begin ${NOTICE_END}
      ${FAILURE} select namespace, id, 'dependency', after_id from mesh_dependencies
        where new.status = 'failed' and namespace = old.namespace and after_id = old.id
          and state = 'watched';
    end`,
  `create trigger mesh_notice_wait after update of history on mesh_jobs
    when new.has_waits and new.due_at > new.created_at
    begin ${NOTICE} values (new.namespace, new.id, 'changed'); end`,
  `create trigger mesh_notice_delete after delete on mesh_jobs
    when (old.parent_id is not null or old.has_waits) and ${WAS_UNFINISHED}
    begin ${NOTICE_END} end`,
  `create trigger mesh_keep_child before delete on mesh_jobs
    when old.parent_id is not null and not ${WAS_UNFINISHED} and (
      select status in ('pending', 'running') and created_at <= old.created_at from mesh_jobs
      where namespace = old.namespace and id = old.parent_id)
    begin
      update mesh_jobs set wake_at = wake_at + max(wake_at - created_at, 60000)
      where rowid = old.rowid;
      select raise(ignore);
    end`,
  `create trigger mesh_notice_failure after update of state on mesh_dependencies
    when old.state = 'new' and new.state = 'watched' and 'failed' = (
      select status from mesh_jobs where namespace = new.namespace and id = new.after_id)
    begin ${FAILURE} values (new.namespace, new.id, 'dependency', new.after_id); end`,
  `create trigger mesh_record_dependent after insert on mesh_dependencies
    when exists (select 1 from mesh_jobs where namespace = new.namespace and id = new.after_id)
    begin
      insert into mesh_job_data (namespace, id, created_at, kind, name, value, at)
      select namespace, new.after_id, 0, 'dependent', id, '', created_at from mesh_jobs
      where namespace = new.namespace and id = new.id
      on conflict (namespace, id, created_at, kind, name) do update set at = excluded.at;
    end`,
  `create trigger mesh_notice_message after insert on mesh_job_data
    when new.kind = 'message'
    begin ${NOTICE} values (new.namespace, new.id, 'changed'); end`,
];

/** Adds children, and the notices that wake a waiting Job. */
export const waits: CompatibleMigration = {
  marker: "mesh_notices",
  statements: [
    "alter table mesh_jobs add column parent_id text",
    "alter table mesh_jobs add column parent_call text",
    "alter table mesh_jobs add column has_waits int not null default 0",
    `create index mesh_jobs_children on mesh_jobs (parent_id, namespace, status, parent_call)
      where parent_id is not null`,
    `create table mesh_notices (
      namespace text not null,
      id text not null,
      cause text not null,
      after_id text,
      token text not null primary key default (hex(randomblob(12))))`,
    `insert into mesh_job_data (namespace, id, created_at, kind, name, value, at)
      select e.namespace, e.after_id, 0, 'dependent', e.id, '', j.created_at
      from mesh_dependencies e
      join mesh_jobs j on j.namespace = e.namespace and j.id = e.id
      join mesh_jobs a on a.namespace = e.namespace and a.id = e.after_id
      where true
      on conflict do nothing`,
    ...KEY_TRIGGERS,
    ...NOTICE_TRIGGERS,
  ],
};
