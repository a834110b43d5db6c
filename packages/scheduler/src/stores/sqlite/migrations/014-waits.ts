import type { Migration } from "../../sql/migrate.ts";

/**
 * Adds children, and the notices that wake a waiting Job. Release 2726143 keeps working after it,
 * but would refuse a step that it does not know, so the table `mesh_notices` is its only record.
 */
export const waits: Migration = {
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
      token text not null primary key default (hex(randomblob(12))))`,
  ],
};

const NOTICE = "insert into mesh_notices (namespace, id, cause)";
const WAS_UNFINISHED = "(old.status = 'pending' or old.status = 'running')";

/** Each statement writes one Job, so a child replaces the notice of its sibling. */
const NOTICE_END = `
  delete from mesh_notices
    where rowid = (select max(rowid) from mesh_notices)
      and namespace = old.namespace and id = old.parent_id and cause = 'changed';
  ${NOTICE} select old.namespace, old.parent_id, 'changed' where old.parent_id is not null;
  ${NOTICE} select old.namespace, old.id, 'ended' where old.has_waits;`;

/** They have the effect of `notice-triggers.sql` and `wake_for_update` on PostgreSQL. */
export const NOTICE_TRIGGERS: readonly string[] = [
  `create trigger if not exists mesh_notice_end after update of ended_at on mesh_jobs
    when (old.parent_id is not null or old.has_waits or old.is_awaited)
      and ${WAS_UNFINISHED} and new.status <> 'pending' and new.status <> 'running'
    begin ${NOTICE_END}
      ${NOTICE} select namespace, id, 'dependency' from mesh_dependencies
        where new.status = 'failed' and namespace = old.namespace and after_id = old.id
          and state = 'watched';
    end`,
  `create trigger if not exists mesh_notice_wait after update of history on mesh_jobs
    when new.has_waits and new.due_at > new.created_at
    begin ${NOTICE} values (new.namespace, new.id, 'changed'); end`,
  `create trigger if not exists mesh_notice_delete after delete on mesh_jobs
    when (old.parent_id is not null or old.has_waits) and ${WAS_UNFINISHED}
    begin ${NOTICE_END} end`,
  `create trigger if not exists mesh_notice_message after insert on mesh_job_data
    when new.kind = 'message'
    begin ${NOTICE} values (new.namespace, new.id, 'changed'); end`,
];
