import type { Migration } from "./upgrade.ts";

/** The name of the queue of the row `of`, whose `work` is a handler or a queue. */
const queueOf = (of: string): string =>
  `coalesce((select queue from mesh_handlers where work = ${of}.work), ${of}.work)`;

/**
 * Trigger SQL that makes the group of the row `of` ready in its queue's round-robin, if it is not.
 */
const wake = (of: string): string => `delete from mesh_turns
    where work = ${queueOf(of)} and group_key = ${of}.group_key and ready_at > 0;
  insert into mesh_turns (work, group_key, ready_at)
    select ${queueOf(of)}, ${of}.group_key, 0
    where ${of}.group_key <> '' and not exists (
      select 1 from mesh_turns where work = ${queueOf(of)} and group_key = ${of}.group_key);`;

const NEW_QUEUE = "coalesce(new.queue, new.work)";

/**
 * Adds the waiting groups of a handler that has changed its queue to the new queue's round-robin.
 */
const WAKE_MOVED_GROUPS = `insert into mesh_turns (work, group_key, ready_at)
    select ${NEW_QUEUE}, group_key, 0 from mesh_jobs j
    where work = new.work and due_at is not null and worker is null and lane = 'sorted'
      and group_key <> '' and not exists (
        select 1 from mesh_turns where work = ${NEW_QUEUE} and group_key = j.group_key)
    group by group_key
    order by min(rowid);
  update mesh_turns set ready_at = 0 where work = ${NEW_QUEUE};`;

const TRIGGERS: Readonly<Record<string, string>> = {
  insert: `after insert on mesh_jobs
    when new.group_key <> '' and new.lane = 'sorted'
    begin ${wake("new")} end`,
  // Wakes a group when an attempt ends, or a Job begins or stops waiting. Claims and heartbeats
  // wake nothing.
  update: `after update of due_at, lane, reserved_until on mesh_jobs
    when (old.group_key <> '' or new.group_key <> '')
      and new.lease_expires_at is null and coalesce(new.reserved_until, 0) = 0
      and coalesce(old.due_at, old.lease_expires_at, new.due_at) is not null
    begin ${wake("old")} ${wake("new")} end`,
  delete: `after delete on mesh_jobs
    when old.group_key <> '' and coalesce(old.due_at, old.lease_expires_at) is not null
    begin ${wake("old")} end`,
  resume: `after delete on mesh_work_pauses begin ${wake("old")} end`,
  new_pause: `after update on mesh_work_pauses begin ${wake("old")} end`,
  new_limits: `after update of limits, override on mesh_handlers
    when old.limits is not new.limits or old.override is not new.override
    begin update mesh_turns set ready_at = 0 where work = old.work; end`,
  // A handler has changed its queue. Its Jobs may have blocked groups of the old one, so wake
  // those.
  new_queue: `after update of queue on mesh_handlers
    when old.queue is not new.queue
    begin ${WAKE_MOVED_GROUPS} update mesh_turns set ready_at = 0 where work = old.queue; end`,
  first_queue: `after insert on mesh_handlers
    when new.queue is not null
    begin ${WAKE_MOVED_GROUPS} end`,
};

/**
 * Lets handlers share a queue, and an operator override a queue's limits. From this migration on,
 * `mesh_turns.work` holds the name of a queue instead of a handler.
 */
export const sharedQueues: Migration = {
  statements: [
    "alter table mesh_handlers add column queue text",
    "alter table mesh_handlers add column is_queue_only int not null default 0",
    "alter table mesh_handlers add column override text",
    "create index mesh_handlers_of_queue on mesh_handlers (queue, work) where queue is not null",
    ...Object.entries(TRIGGERS).flatMap(([name, definition]) => [
      `drop trigger if exists mesh_wake_on_${name}`,
      `create trigger mesh_wake_on_${name} ${definition}`,
    ]),
  ],
};
