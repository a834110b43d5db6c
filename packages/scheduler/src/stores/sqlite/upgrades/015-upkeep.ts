import type { CompatibleMigration } from "./upgrade.ts";

const NOW = "((julianday('now') - 2440587.5) * 86400000)";

/**
 * A trigger that keeps release 2726143 (preview 4) from deleting an expired child whose parent is
 * unfinished. That release cannot be kept from starting, because it accepts the same `mesh_steps`
 * as c91b7496 (preview 5). An operator's `delete` is blocked only if the child has expired and a
 * worker is alive. The trigger must keep its name, or c91b7496 would add its own version.
 */
const KEEP_EXPIRED_CHILD: readonly string[] = [
  "drop trigger if exists mesh_keep_child",
  `create trigger mesh_keep_child before delete on mesh_jobs
    when old.parent_id is not null and old.status not in ('pending', 'running')
      and old.wake_at <= ${NOW} + 1000
      and exists (select 1 from mesh_workers where expires_at > ${NOW})
      and (select status in ('pending', 'running') and created_at <= old.created_at from mesh_jobs
        where namespace = old.namespace and id = old.parent_id)
    begin
      update mesh_jobs set wake_at = wake_at + max(wake_at - created_at, 60000)
      where rowid = old.rowid;
      select raise(ignore);
    end`,
];

/** The shared queue of the row `of`, whose `work` is a handler or a queue; otherwise null. */
const sharedQueueOf = (of: string): string =>
  `(select queue from mesh_handlers where work = ${of}.work)`;
const queueOf = (of: string): string => `coalesce(${sharedQueueOf(of)}, ${of}.work)`;

/**
 * Trigger SQL that makes the group of the row `of` ready in its queue's round-robin. A group that
 * is ready already keeps its position, and only its `only_for` is reset.
 */
const wake = (of: string): string => `delete from mesh_turns
    where work = ${queueOf(of)} and group_key = ${of}.group_key and ready_at > 0;
  insert into mesh_turns (work, group_key, ready_at, only_for)
    select ${queueOf(of)}, ${of}.group_key, 0,
      case when ${sharedQueueOf(of)} is not null then '[]' end
    where ${of}.group_key <> ''
    on conflict (work, group_key) do update set only_for = excluded.only_for
      where only_for is not excluded.only_for;`;

const WAKE_ALL = "update mesh_turns set ready_at = 0, only_for = '[]'";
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
  ${WAKE_ALL} where work = ${NEW_QUEUE};`;

/** Wakes the other groups that wait for the debounce key of a Job. */
const WAKE_BEHIND_KEY = `${WAKE_ALL}
  where work = ${queueOf("old")}
    and (ready_at <> 0 or only_for <> '[]') and group_key in (select group_key from mesh_jobs
      where work = old.work and debounce_key = old.debounce_key and group_key <> old.group_key
        and coalesce(due_at, lease_expires_at) is not null);`;

/**
 * The triggers that wake groups. They replace those of the same names, and also reset `only_for`.
 */
export const WAKE_TRIGGERS: Readonly<Record<string, string>> = {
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
  new_limits: `after update of limits, override on mesh_handlers
    when old.limits is not new.limits or old.override is not new.override
    begin ${WAKE_ALL} where work = old.work; end`,
  // A handler has changed its queue. Its Jobs may have blocked groups of the old one, so wake
  // those.
  new_queue: `after update of queue on mesh_handlers
    when old.queue is not new.queue
    begin ${WAKE_MOVED_GROUPS} ${WAKE_ALL} where work = old.queue; end`,
  first_queue: `after insert on mesh_handlers
    when new.queue is not null
    begin ${WAKE_MOVED_GROUPS} end`,
  key_update: `after update of due_at on mesh_jobs
    when old.debounce_key is not null and new.lease_expires_at is null
    begin ${WAKE_BEHIND_KEY} end`,
  key_delete: `after delete on mesh_jobs
    when old.debounce_key is not null and coalesce(old.due_at, old.lease_expires_at) is not null
    begin ${WAKE_BEHIND_KEY} end`,
};

/** Adds a table and indexes that let background work read only what has changed. */
export const upkeep: CompatibleMigration = {
  marker: "mesh_sweeps",
  statements: [
    ...KEEP_EXPIRED_CHILD,
    `create table mesh_sweeps (
      settings text not null,
      subject text not null,
      started_at int not null,
      through_at int not null,
      primary key (settings, subject))`,
    "create index mesh_jobs_cancelled on mesh_jobs (created_at) where status = 'cancelled'",
    "create index mesh_schedules_decided on mesh_schedules (base_at)",
    "create index mesh_work_pauses_expiry on mesh_work_pauses (until_at)",
    `create index mesh_jobs_failure_groups on mesh_jobs
      (coalesce(schedule_uid, '~' || namespace || ' ' || work), created_at, id)
      where status = 'failed'`,
    "alter table mesh_turns add column only_for text default '[]'",
    `create index mesh_turns_by_handlers on mesh_turns (work, only_for)
      where ready_at = 0 and only_for is not null`,
    ...Object.entries(WAKE_TRIGGERS).flatMap(([name, definition]) => [
      `drop trigger if exists mesh_wake_on_${name}`,
      `create trigger mesh_wake_on_${name} ${definition}`,
    ]),
  ],
};
