-- The scheduler's tables on SQLite, as a new database gets them. docs/internals/tables.md explains
-- the tables, and how to change one. The migrator creates the table mesh_steps before this file.

-- Jobs

create table mesh_jobs (
  namespace text not null,
  id text not null,
  version int not null,
  work text not null,
  status text not null,
  spec text not null,
  created_at int not null,
  due_at int,
  wake_at int,
  worker text,
  claimed_at int,
  ended_at int,
  history text,
  schedule_uid text,
  run text,
  lane text not null default 'fifo',
  group_key text not null default '',
  priority int not null default 0,
  lease_expires_at int,
  remote_state text,
  reserved_until int,
  was_abandoned int not null default 0,
  unique_key text,
  debounce_key text,
  result text,
  is_awaited int not null default 0,
  parent_id text,
  parent_call text,
  has_waits int not null default 0,
  run_id text,
  primary key (namespace, id)
);

create index mesh_jobs_wake on mesh_jobs (wake_at) where wake_at is not null;
create index mesh_jobs_newest on mesh_jobs (created_at);
create index mesh_jobs_queue on mesh_jobs (work, lane, due_at)
  where due_at is not null and worker is null;
create index mesh_jobs_leases on mesh_jobs (work, lease_expires_at)
  where lease_expires_at is not null;
create index mesh_jobs_reserved on mesh_jobs (reserved_until) where reserved_until is not null;
create index mesh_jobs_remote on mesh_jobs (worker) where remote_state is not null;
create index mesh_jobs_sorted on mesh_jobs (work, group_key, priority desc, due_at)
  where due_at is not null and worker is null and lane = 'sorted';
create index mesh_jobs_ordered on mesh_jobs (work, group_key)
  where due_at is not null and worker is null and group_key <> '';
create unique index mesh_jobs_unique on mesh_jobs (work, unique_key)
  where unique_key is not null and status in ('pending', 'running');
create index mesh_jobs_debounced on mesh_jobs (work, debounce_key)
  where debounce_key is not null and coalesce(due_at, lease_expires_at) is not null;
create index mesh_jobs_by_status on mesh_jobs (status, work, namespace, created_at);
create index mesh_jobs_by_group on mesh_jobs (group_key, created_at, status, work)
  where group_key <> '';
create index mesh_jobs_awaited on mesh_jobs (namespace, id)
  where is_awaited and status in ('succeeded', 'cancelled');
-- The deadlines of unfinished Jobs, apart from the expiries of finished ones.
create index mesh_jobs_deadlines on mesh_jobs (wake_at, created_at)
  where wake_at is not null and status <> 'succeeded' and status <> 'failed'
  and status <> 'cancelled';
-- The finished runs of each schedule, for its history limits.
create index mesh_jobs_history on mesh_jobs (schedule_uid,
    (case when status = 'succeeded' then 1 else 0 end), created_at, id)
  where schedule_uid is not null and status in ('succeeded', 'failed', 'cancelled');
create index mesh_jobs_leases_in_group on mesh_jobs (work, group_key)
  where lease_expires_at is not null and group_key <> '';
create index mesh_jobs_of_debounce_key on mesh_jobs (work, debounce_key)
  where debounce_key like 'debounce:%';
-- The Jobs that are queued again after an attempt.
create index mesh_jobs_requeued on mesh_jobs (work, due_at)
  where history is not null and due_at is not null and worker is null;
-- The last columns let a search skip the failures of a handler or schedule in the index alone.
create index mesh_jobs_failed on mesh_jobs (created_at, id, schedule_uid, namespace, work)
  where status = 'failed';
create index mesh_jobs_children on mesh_jobs (parent_id, namespace, status, parent_call)
  where parent_id is not null;
create index mesh_jobs_cancelled on mesh_jobs (created_at) where status = 'cancelled';
create index mesh_jobs_failure_groups on mesh_jobs
  (coalesce(schedule_uid, '~' || namespace || ' ' || work), created_at, id) where status = 'failed';
create index mesh_jobs_of_runs on mesh_jobs (run_id, namespace)
  where run_id is not null and (status = 'pending' or lease_expires_at is not null);
-- The order of the Jobs without a group. A plain Job has the lane fifo, and is not in it.
create index mesh_jobs_ungrouped on mesh_jobs (work)
  where due_at is not null and worker is null and group_key = '' and lane <> 'fifo';
-- The runs of a schedule that wait for their turn, in their order.
create index mesh_jobs_blocked_runs on mesh_jobs (schedule_uid,
    (case when history is null and run not like '{"origin":"backfill:%' then 0 else 1 end), created_at)
  where schedule_uid is not null and due_at is null and worker is null and status = 'pending';

create table mesh_job_data (
  namespace text not null,
  id text not null,
  created_at int not null,
  kind text not null,
  name text not null,
  value text not null,
  at int not null,
  primary key (namespace, id, created_at, kind, name)
);
-- A statement uses one of these two only if it repeats the condition. Both end with the rowid.
create index mesh_job_data_journal on mesh_job_data (namespace, id, created_at)
  where kind || '' in ('outcome', 'step');
create index mesh_job_data_unread on mesh_job_data (namespace, id, created_at)
  where kind || '' = 'message' and value <> '';

-- Pending and running Jobs are counted together, so that a claim need not update the counts.
create table mesh_job_counts (
  namespace text not null,
  work text not null,
  unfinished int not null,
  succeeded int not null,
  failed int not null,
  cancelled int not null,
  primary key (namespace, work)
) without rowid;

create table mesh_dependencies (
  namespace text not null,
  id text not null,
  after_id text not null,
  state text not null,
  primary key (namespace, id, after_id)
);
create index mesh_dependencies_after on mesh_dependencies (namespace, after_id, state);
create index mesh_dependencies_open on mesh_dependencies (state) where state <> 'watched';

create table mesh_notices (
  namespace text not null,
  id text not null,
  cause text not null,
  after_id text,
  token text not null primary key default (hex(randomblob(12)))
);

-- Queues and workers

create table mesh_handlers (
  work text primary key,
  limits text,
  defaults text,
  queue text,
  is_queue_only int not null default 0,
  override text,
  patch text
);
create index mesh_handlers_of_queue on mesh_handlers (queue, work) where queue is not null;

-- The round-robin of groups that may start a Job: now (ready_at is 0) or at a later time. Groups are
-- served in rowid order. Here and in mesh_group_limits, the column work has the name of a queue.
create table mesh_turns (
  work text not null,
  group_key text not null,
  ready_at int not null,
  only_for text default '[]',
  primary key (work, group_key)
);
create index mesh_turns_ready on mesh_turns (work, ready_at);
create index mesh_turns_by_handlers on mesh_turns (work, only_for)
  where ready_at = 0 and only_for is not null;

create table mesh_group_limits (
  work text not null,
  group_key text not null,
  concurrency int,
  starts int,
  per_seconds real,
  primary key (work, group_key)
);
create index mesh_group_limits_by_name on mesh_group_limits (work, substr(group_key, 6))
  where length(group_key) > 0;

create table mesh_rate_starts (
  work text not null,
  group_key text not null,
  expires_at int not null,
  count int not null,
  primary key (work, group_key, expires_at)
);
create index mesh_rate_starts_expiry on mesh_rate_starts (expires_at);

create table mesh_work_pauses (
  work text not null,
  group_key text not null,
  until_at int not null,
  reason text,
  primary key (work, group_key)
);
create index mesh_work_pauses_expiry on mesh_work_pauses (until_at);

create table mesh_workers (
  id text primary key,
  host text not null,
  pid int not null,
  works text not null,
  concurrency int not null,
  started_at int not null,
  seen_at int not null,
  expires_at int not null,
  declares text,
  lists text
);

-- Schedules

create table mesh_schedules (
  uid text primary key,
  namespace text not null,
  name text not null,
  state text not null,
  template text not null,
  base_at int not null,
  wake_at int,
  waits_for_run int not null,
  runs text not null,
  problem text,
  deleted_at int,
  declared_name text,
  key text,
  owner text,
  blocked_by text,
  notes text
) without rowid;
create unique index mesh_schedules_name on mesh_schedules (namespace, name)
  where deleted_at is null;
create index mesh_schedules_wake on mesh_schedules (wake_at, base_at) where wake_at is not null;
create index mesh_schedules_troubled on mesh_schedules (uid) where problem is not null;
create index mesh_schedules_declared on mesh_schedules
  (coalesce(declared_name, name), namespace, name) where deleted_at is null;
create index mesh_schedules_decided on mesh_schedules (base_at);
create index mesh_schedules_noted on mesh_schedules (uid) where notes is not null;
create index mesh_schedules_predecessors on mesh_schedules (namespace, name, deleted_at)
  where deleted_at is not null;

create table mesh_ledger (
  schedule_uid text not null,
  last_at int not null,
  origin text not null,
  first_at int not null,
  count int not null,
  count_is_exact int not null,
  outcome text not null,
  reason text not null,
  decided_at int not null,
  job_id text,
  final_status text,
  final_exit_code int,
  primary key (schedule_uid, last_at, origin)
) without rowid;
create index mesh_ledger_last on mesh_ledger (last_at);
create index mesh_ledger_passed on mesh_ledger (last_at) where outcome <> 'create';
create index mesh_ledger_trouble on mesh_ledger (last_at)
  where final_status = 'failed' or (outcome <> 'create' and reason in ('missed', 'deadline'));

create table mesh_decisions (
  schedule_uid text not null,
  at int not null,
  evidence text not null,
  primary key (schedule_uid, at)
) without rowid;

create table mesh_pauses (
  id int primary key,
  since int not null,
  until_at int not null,
  because text,
  began_at int
);
-- The marker of the last upgrade, which identifies the schema when mesh_steps is empty.
create index mesh_has_step_21 on mesh_pauses (id);

-- Background work

create table mesh_rollups (
  step_ms int not null,
  at int not null,
  work text not null,
  tally text not null,
  primary key (step_ms, at, work)
);

create table mesh_sweeps (
  settings text not null,
  subject text not null,
  started_at int not null,
  through_at int not null,
  primary key (settings, subject)
);

create table mesh_shared_settings (
  name text not null,
  value text not null,
  expires_at integer not null,
  primary key (name, value)
);

-- The public view

-- docs/library/sql.md describes its columns.
create view mesh_job_view as
  select
    j.namespace,
    j.id,
    j.work,
    j.status,
    case when json_valid(j.spec) and json_type(j.spec, '$.input') is not null
      then substr(j.input_pair, 2, length(j.input_pair) - length('[,null]')) end as input,
    (select count(json_extract(value, '$.startedAt')) from json_each(j.history, '$.tasks'))
      + (j.claim_started_at is not null)
      + coalesce(json_extract(j.history, '$.job.archived.started'), 0) as attempts,
    (select coalesce(
        json_extract(
          replace(replace(replace(value, '\\', '\u005c'), '\u0000', '\\u0000'), '\ud', '\\ud'),
          '$.message'),
        json_extract(value, '$.failureReason'),
        'exit code ' || json_extract(value, '$.exitCode'))
      from json_each(j.history, '$.tasks')
      where json_extract(value, '$.actualStatus') = 'failed'
        or json_extract(value, '$.exitCode') <> 0
      order by key desc
      limit 1) as last_error,
    json_extract(j.history, '$.job.reason') as reason,
    s.name as schedule,
    strftime('%Y-%m-%dT%H:%M:%fZ', json_extract(j.run, '$.scheduledAt') / 1000.0, 'unixepoch')
      as scheduled_at,
    strftime('%Y-%m-%dT%H:%M:%fZ', j.created_at / 1000.0, 'unixepoch') as created_at,
    strftime('%Y-%m-%dT%H:%M:%fZ', j.due_at / 1000.0, 'unixepoch') as due_at,
    strftime('%Y-%m-%dT%H:%M:%fZ', coalesce(
      json_extract(j.history, '$.job.archived.firstStartedAt'),
      (select min(coalesce(
          json_extract(value, '$.firstStartedAt'), json_extract(value, '$.startedAt')))
        from json_each(j.history, '$.tasks')),
      j.claim_started_at) / 1000.0, 'unixepoch') as started_at,
    strftime('%Y-%m-%dT%H:%M:%fZ', coalesce(
      j.ended_at,
      json_extract(j.history, '$.job.completedAt')) / 1000.0, 'unixepoch') as finished_at,
    coalesce(j.worker, json_extract(j.history, '$.tasks[#-1].nodeId')) as worker,
    strftime('%Y-%m-%dT%H:%M:%fZ', j.lease_expires_at / 1000.0, 'unixepoch') as lease_expires_at
  from (
    select *,
      -- With two paths the result is JSON text, [input,null], even for a string or a boolean.
      json_extract(spec, '$.input', '$[0]') as input_pair,
      -- An attempt that is not in the history yet. A remote assignment is pending until it starts.
      case when status <> 'pending' then claimed_at end as claim_started_at
    from mesh_jobs) j
  left join mesh_schedules s on s.uid = j.schedule_uid;

-- Triggers that keep mesh_job_counts up to date

create trigger mesh_count_insert after insert on mesh_jobs
begin
  insert into mesh_job_counts
    values (new.namespace, new.work, (new.status in ('pending', 'running')),
      new.status = 'succeeded', new.status = 'failed', new.status = 'cancelled')
    on conflict (namespace, work) do update set unfinished = unfinished + excluded.unfinished,
    succeeded = succeeded + excluded.succeeded, failed = failed + excluded.failed,
    cancelled = cancelled + excluded.cancelled;
end;

create trigger mesh_count_delete after delete on mesh_jobs
begin
  update mesh_job_counts set unfinished = unfinished - (old.status in ('pending', 'running')),
    succeeded = succeeded - (old.status = 'succeeded'), failed = failed - (old.status = 'failed'),
    cancelled = cancelled - (old.status = 'cancelled')
    where namespace = old.namespace and work = old.work;
  delete from mesh_job_counts
    where namespace = old.namespace and work = old.work
    and max(unfinished, succeeded, failed, cancelled) <= 0;
end;

create trigger mesh_count_status after update of status on mesh_jobs
  when new.status <> old.status and (new.namespace = old.namespace and new.work = old.work)
  and not ((new.status in ('pending', 'running')) and (old.status in ('pending', 'running')))
begin
  update mesh_job_counts
    set unfinished = unfinished
      + (new.status in ('pending', 'running')) - (old.status in ('pending', 'running')),
    succeeded = succeeded + (new.status = 'succeeded') - (old.status = 'succeeded'),
    failed = failed + (new.status = 'failed') - (old.status = 'failed'),
    cancelled = cancelled + (new.status = 'cancelled') - (old.status = 'cancelled')
    where namespace = old.namespace and work = old.work;
end;

-- Only an operator changes these columns, for example to rename a handler.
create trigger mesh_count_move after update of namespace, work on mesh_jobs
  when not (new.namespace = old.namespace and new.work = old.work)
begin
  update mesh_job_counts set unfinished = unfinished - (old.status in ('pending', 'running')),
    succeeded = succeeded - (old.status = 'succeeded'), failed = failed - (old.status = 'failed'),
    cancelled = cancelled - (old.status = 'cancelled')
    where namespace = old.namespace and work = old.work;
  delete from mesh_job_counts
    where namespace = old.namespace and work = old.work
    and max(unfinished, succeeded, failed, cancelled) <= 0;
  insert into mesh_job_counts
    values (new.namespace, new.work, (new.status in ('pending', 'running')),
      new.status = 'succeeded', new.status = 'failed', new.status = 'cancelled')
    on conflict (namespace, work) do update set unfinished = unfinished + excluded.unfinished,
    succeeded = succeeded + excluded.succeeded, failed = failed + excluded.failed,
    cancelled = cancelled + excluded.cancelled;
end;

-- Recounts when a count is deleted while its Jobs remain.
create trigger mesh_count_again after delete on mesh_job_counts
  when max(old.unfinished, old.succeeded, old.failed, old.cancelled) > 0
begin
  insert into mesh_job_counts
    select namespace, work, sum(count * (j.status in ('pending', 'running'))),
    sum(count * (status = 'succeeded')), sum(count * (status = 'failed')),
    sum(count * (status = 'cancelled'))
    from (select status, work, namespace, count(*) as count from mesh_jobs
      where status in ('pending', 'running', 'succeeded', 'failed', 'cancelled')
      and namespace = old.namespace and work = old.work group by 1, 2, 3) j
    group by namespace, work;
end;

-- Triggers that add notices, which request a check of a waiting Job

-- Adds a notice for the Job's parent, for the Job itself if it has waits, and for the dependents of
-- a failure. The newest notice is replaced if it is the same, so a batch of siblings leaves one.
create trigger mesh_notice_end after update of ended_at on mesh_jobs
  when (old.parent_id is not null or old.has_waits or old.is_awaited)
  and (old.status = 'pending' or old.status = 'running') and new.status <> 'pending'
  and new.status <> 'running'
begin
  delete from mesh_notices
    where rowid = (select max(rowid) from mesh_notices) and namespace = old.namespace
    and id = old.parent_id and cause = 'changed';
  insert into mesh_notices (namespace, id, cause) select old.namespace, old.parent_id, 'changed'
    where old.parent_id is not null;
  insert into mesh_notices (namespace, id, cause) select old.namespace, old.id, 'ended'
    where old.has_waits;
  insert into mesh_notices (namespace, id, cause, after_id)
    select namespace, id, 'dependency', after_id from mesh_dependencies
    where new.status = 'failed' and namespace = old.namespace and after_id = old.id
    and state = 'watched';
end;

create trigger mesh_notice_wait after update of history on mesh_jobs
  when new.has_waits and new.due_at > new.created_at
begin
  insert into mesh_notices (namespace, id, cause) values (new.namespace, new.id, 'changed');
end;

create trigger mesh_notice_delete after delete on mesh_jobs
  when (old.parent_id is not null or old.has_waits)
  and (old.status = 'pending' or old.status = 'running')
begin
  delete from mesh_notices
    where rowid = (select max(rowid) from mesh_notices) and namespace = old.namespace
    and id = old.parent_id and cause = 'changed';
  insert into mesh_notices (namespace, id, cause) select old.namespace, old.parent_id, 'changed'
    where old.parent_id is not null;
  insert into mesh_notices (namespace, id, cause) select old.namespace, old.id, 'ended'
    where old.has_waits;
end;

create trigger mesh_notice_failure after update of state on mesh_dependencies
  when old.state = 'new' and new.state = 'watched'
  and 'failed' = (select status from mesh_jobs
    where namespace = new.namespace and id = new.after_id)
begin
  insert into mesh_notices (namespace, id, cause, after_id)
    values (new.namespace, new.id, 'dependency', new.after_id);
end;

create trigger mesh_record_dependent after insert on mesh_dependencies
  when exists (select 1 from mesh_jobs where namespace = new.namespace and id = new.after_id)
begin
  insert into mesh_job_data (namespace, id, created_at, kind, name, value, at)
    select namespace, new.after_id, 0, 'dependent', id, '', created_at from mesh_jobs
    where namespace = new.namespace and id = new.id
    on conflict (namespace, id, created_at, kind, name) do update set at = excluded.at;
end;

create trigger mesh_notice_message after insert on mesh_job_data when new.kind = 'message'
begin
  insert into mesh_notices (namespace, id, cause) values (new.namespace, new.id, 'changed');
end;

-- Triggers that make a group ready in mesh_turns whenever it may have become able to start a Job

-- A group that is ready already keeps its position, and only its only_for is reset.
create trigger mesh_wake_on_insert after insert on mesh_jobs
  when new.group_key <> '' and new.lane = 'sorted'
begin
  delete from mesh_turns
    where work = coalesce((select queue from mesh_handlers where work = new.work), new.work)
    and group_key = new.group_key and ready_at > 0;
  insert into mesh_turns (work, group_key, ready_at, only_for)
    select coalesce((select queue from mesh_handlers where work = new.work), new.work),
    new.group_key, 0, case
    when (select queue from mesh_handlers where work = new.work) is not null then '[]' end
    where new.group_key <> ''
    on conflict (work, group_key) do update set only_for = excluded.only_for
    where only_for is not excluded.only_for;
end;

-- Wakes a group when an attempt ends, or a Job begins or stops waiting. Claims and heartbeats wake
-- nothing.
create trigger mesh_wake_on_update after update of due_at, lane, reserved_until on mesh_jobs
  when (old.group_key <> '' or new.group_key <> '') and new.lease_expires_at is null
  and coalesce(new.reserved_until, 0) = 0
  and coalesce(old.due_at, old.lease_expires_at, new.due_at) is not null
begin
  delete from mesh_turns
    where work = coalesce((select queue from mesh_handlers where work = old.work), old.work)
    and group_key = old.group_key and ready_at > 0;
  insert into mesh_turns (work, group_key, ready_at, only_for)
    select coalesce((select queue from mesh_handlers where work = old.work), old.work),
    old.group_key, 0, case
    when (select queue from mesh_handlers where work = old.work) is not null then '[]' end
    where old.group_key <> ''
    on conflict (work, group_key) do update set only_for = excluded.only_for
    where only_for is not excluded.only_for;
  delete from mesh_turns
    where work = coalesce((select queue from mesh_handlers where work = new.work), new.work)
    and group_key = new.group_key and ready_at > 0;
  insert into mesh_turns (work, group_key, ready_at, only_for)
    select coalesce((select queue from mesh_handlers where work = new.work), new.work),
    new.group_key, 0, case
    when (select queue from mesh_handlers where work = new.work) is not null then '[]' end
    where new.group_key <> ''
    on conflict (work, group_key) do update set only_for = excluded.only_for
    where only_for is not excluded.only_for;
end;

create trigger mesh_wake_on_delete after delete on mesh_jobs
  when old.group_key <> '' and coalesce(old.due_at, old.lease_expires_at) is not null
begin
  delete from mesh_turns
    where work = coalesce((select queue from mesh_handlers where work = old.work), old.work)
    and group_key = old.group_key and ready_at > 0;
  insert into mesh_turns (work, group_key, ready_at, only_for)
    select coalesce((select queue from mesh_handlers where work = old.work), old.work),
    old.group_key, 0, case
    when (select queue from mesh_handlers where work = old.work) is not null then '[]' end
    where old.group_key <> ''
    on conflict (work, group_key) do update set only_for = excluded.only_for
    where only_for is not excluded.only_for;
end;

-- Wakes the other groups that wait for the debounce key of a Job.
create trigger mesh_wake_on_key_update after update of due_at on mesh_jobs
  when old.debounce_key is not null and new.lease_expires_at is null
begin
  update mesh_turns set ready_at = 0, only_for = '[]'
    where work = coalesce((select queue from mesh_handlers where work = old.work), old.work)
    and (ready_at <> 0 or only_for <> '[]')
    and group_key in (select group_key from mesh_jobs
      where work = old.work and debounce_key = old.debounce_key and group_key <> old.group_key
      and coalesce(due_at, lease_expires_at) is not null);
end;

create trigger mesh_wake_on_key_delete after delete on mesh_jobs
  when old.debounce_key is not null and coalesce(old.due_at, old.lease_expires_at) is not null
begin
  update mesh_turns set ready_at = 0, only_for = '[]'
    where work = coalesce((select queue from mesh_handlers where work = old.work), old.work)
    and (ready_at <> 0 or only_for <> '[]')
    and group_key in (select group_key from mesh_jobs
      where work = old.work and debounce_key = old.debounce_key and group_key <> old.group_key
      and coalesce(due_at, lease_expires_at) is not null);
end;

create trigger mesh_wake_on_resume after delete on mesh_work_pauses
begin
  delete from mesh_turns
    where work = coalesce((select queue from mesh_handlers where work = old.work), old.work)
    and group_key = old.group_key and ready_at > 0;
  insert into mesh_turns (work, group_key, ready_at)
    select coalesce((select queue from mesh_handlers where work = old.work), old.work),
    old.group_key, 0
    where old.group_key <> ''
    and not exists (select 1 from mesh_turns
      where work = coalesce((select queue from mesh_handlers where work = old.work), old.work)
      and group_key = old.group_key);
end;

create trigger mesh_wake_on_new_pause after update on mesh_work_pauses
begin
  delete from mesh_turns
    where work = coalesce((select queue from mesh_handlers where work = old.work), old.work)
    and group_key = old.group_key and ready_at > 0;
  insert into mesh_turns (work, group_key, ready_at)
    select coalesce((select queue from mesh_handlers where work = old.work), old.work),
    old.group_key, 0
    where old.group_key <> ''
    and not exists (select 1 from mesh_turns
      where work = coalesce((select queue from mesh_handlers where work = old.work), old.work)
      and group_key = old.group_key);
end;

create trigger mesh_wake_on_new_limits after update of limits, override on mesh_handlers
  when old.limits is not new.limits or old.override is not new.override
begin
  update mesh_turns set ready_at = 0, only_for = '[]' where work = old.work;
end;

-- A handler has changed its queue. Its waiting groups join the new one, and its Jobs may have
-- blocked groups of the old one.
create trigger mesh_wake_on_new_queue after update of queue on mesh_handlers
  when old.queue is not new.queue
begin
  insert into mesh_turns (work, group_key, ready_at)
    select coalesce(new.queue, new.work), group_key, 0 from mesh_jobs j
    where work = new.work and due_at is not null and worker is null and lane = 'sorted'
    and group_key <> ''
    and not exists (select 1 from mesh_turns
      where work = coalesce(new.queue, new.work) and group_key = j.group_key) group by group_key
    order by min(rowid);
  update mesh_turns set ready_at = 0, only_for = '[]' where work = coalesce(new.queue, new.work);
  update mesh_turns set ready_at = 0, only_for = '[]' where work = old.queue;
end;

create trigger mesh_wake_on_first_queue after insert on mesh_handlers when new.queue is not null
begin
  insert into mesh_turns (work, group_key, ready_at)
    select coalesce(new.queue, new.work), group_key, 0 from mesh_jobs j
    where work = new.work and due_at is not null and worker is null and lane = 'sorted'
    and group_key <> ''
    and not exists (select 1 from mesh_turns
      where work = coalesce(new.queue, new.work) and group_key = j.group_key) group by group_key
    order by min(rowid);
  update mesh_turns set ready_at = 0, only_for = '[]' where work = coalesce(new.queue, new.work);
end;

create trigger mesh_wake_on_first_group_limits after insert on mesh_group_limits
begin
  insert into mesh_turns (work, group_key, ready_at, only_for)
    select new.work, new.group_key, 0, '[]'
    where exists (select 1 from mesh_jobs
      where work in (select new.work union select work from mesh_handlers where queue = new.work)
      and group_key = new.group_key and lane = 'sorted' and due_at is not null and worker is null)
    on conflict (work, group_key) do update set ready_at = 0, only_for = '[]';
end;

create trigger mesh_wake_on_new_group_limits after update on mesh_group_limits
begin
  insert into mesh_turns (work, group_key, ready_at, only_for)
    select new.work, new.group_key, 0, '[]'
    where exists (select 1 from mesh_jobs
      where work in (select new.work union select work from mesh_handlers where queue = new.work)
      and group_key = new.group_key and lane = 'sorted' and due_at is not null and worker is null)
    on conflict (work, group_key) do update set ready_at = 0, only_for = '[]';
end;

create trigger mesh_wake_on_reset_group_limits after delete on mesh_group_limits
begin
  insert into mesh_turns (work, group_key, ready_at, only_for)
    select old.work, old.group_key, 0, '[]'
    where exists (select 1 from mesh_jobs
      where work in (select old.work union select work from mesh_handlers where queue = old.work)
      and group_key = old.group_key and lane = 'sorted' and due_at is not null and worker is null)
    on conflict (work, group_key) do update set ready_at = 0, only_for = '[]';
end;
