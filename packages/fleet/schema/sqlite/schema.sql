-- What the fleet's migrations add on SQLite to the scheduler's tables.
--
-- Generated for reading only. After a new migration, run:
-- npm run schema -w @mesh/fleet

create table mesh_alerts (
  schedule_uid text not null,
  kind text not null,
  primary key (schedule_uid, kind)
);

create table mesh_assignments (
  module text not null,
  node text not null,
  primary key (module, node)
);
create index mesh_assignments_node on mesh_assignments (node);

create table mesh_claims (
  namespace text not null,
  claim text not null,
  node text not null,
  used_at bigint,
  deleted_at bigint,
  deletion_id text,
  deletion_error text,
  has_data boolean not null default false,
  primary key (namespace, claim)
);
create index mesh_claims_deleting on mesh_claims (node) where deletion_id is not null;

create table mesh_container_runs (
  node text not null,
  module text not null,
  container text not null,
  key text not null,
  at bigint not null,
  is_ended boolean not null,
  record text not null,
  outcome text,
  cancel_requested_at bigint,
  primary key (node, module, container, key)
);
create index mesh_container_runs_active on mesh_container_runs (node, module, container)
  where not is_ended;
create index mesh_container_runs_at on mesh_container_runs (at);
create index mesh_container_runs_failed on mesh_container_runs (node, module, container, at)
  where outcome = 'failed';
create index mesh_container_runs_module on mesh_container_runs (module, at);
create index mesh_container_runs_outcome on mesh_container_runs (node, module, container, outcome,
    at);
create index mesh_container_runs_trouble on mesh_container_runs (at)
  where outcome in ('failed', 'missed');
create trigger mesh_step_added_failed after insert on mesh_container_runs
  when new.outcome = 'failed' and new.key like 'run:%'
begin
  insert into mesh_happenings (schedule_uid, kind, job_id)
    select 'container:' || new.node || '/' || new.module || '/' || new.container, 'failed', new.key
    where exists (select 1 from mesh_receivers);
  insert into mesh_alerts
    select 'container:' || new.node || '/' || new.module || '/' || new.container, 'failed'
    where exists (select 1 from mesh_receivers)
    and not exists (select 1 from mesh_alerts
      where schedule_uid = 'container:' || new.node || '/' || new.module || '/' || new.container
      and kind = 'failed') on conflict do nothing;
end;
create trigger mesh_step_added_succeeded after insert on mesh_container_runs
  when new.outcome = 'succeeded' and new.key like 'run:%'
begin
  insert into mesh_happenings (schedule_uid, kind, job_id) select schedule_uid, 'succeeded', new.key
    from mesh_alerts
    where schedule_uid = 'container:' || new.node || '/' || new.module || '/' || new.container
    and kind = 'failed';
  delete from mesh_alerts
    where schedule_uid = 'container:' || new.node || '/' || new.module || '/' || new.container
    and kind = 'failed';
end;
create trigger mesh_step_failed after update of outcome on mesh_container_runs
  when new.outcome = 'failed' and new.key like 'run:%' and coalesce(old.outcome, '') <> 'failed'
begin
  insert into mesh_happenings (schedule_uid, kind, job_id)
    select 'container:' || new.node || '/' || new.module || '/' || new.container, 'failed', new.key
    where exists (select 1 from mesh_receivers);
  insert into mesh_alerts
    select 'container:' || new.node || '/' || new.module || '/' || new.container, 'failed'
    where exists (select 1 from mesh_receivers)
    and not exists (select 1 from mesh_alerts
      where schedule_uid = 'container:' || new.node || '/' || new.module || '/' || new.container
      and kind = 'failed') on conflict do nothing;
end;
create trigger mesh_step_missed after insert on mesh_container_runs when new.outcome = 'missed'
begin
  insert into mesh_happenings (schedule_uid, kind, job_id)
    select 'container:' || new.node || '/' || new.module || '/' || new.container, 'expire', new.key
    where exists (select 1 from mesh_receivers);
end;
create trigger mesh_step_succeeded after update of outcome on mesh_container_runs
  when new.outcome = 'succeeded' and new.key like 'run:%'
  and coalesce(old.outcome, '') <> 'succeeded'
begin
  insert into mesh_happenings (schedule_uid, kind, job_id) select schedule_uid, 'succeeded', new.key
    from mesh_alerts
    where schedule_uid = 'container:' || new.node || '/' || new.module || '/' || new.container
    and kind = 'failed';
  delete from mesh_alerts
    where schedule_uid = 'container:' || new.node || '/' || new.module || '/' || new.container
    and kind = 'failed';
end;

create table mesh_events (
  id integer primary key autoincrement,
  at bigint not null,
  type text not null,
  kind text not null,
  namespace text,
  name text not null,
  message text not null,
  data text
);

create table mesh_failure_reasons (
  schedule_uid text not null,
  job_id text not null,
  reason text not null,
  primary key (schedule_uid, job_id)
);

create table mesh_fleet_steps (
  step int primary key
);

create table mesh_former_secrets (
  id integer primary key autoincrement,
  namespace text not null,
  name text not null,
  key text not null,
  value text not null,
  replaced_at bigint not null,
  used_at bigint not null
);
create index mesh_former_secrets_key on mesh_former_secrets (namespace, name, key);

create table mesh_happenings (
  id integer primary key autoincrement,
  schedule_uid text not null,
  kind text not null,
  job_id text,
  first_at bigint,
  last_at bigint,
  count int,
  reason text,
  notice text,
  namespace text
);

create index mesh_jobs_created on mesh_jobs (namespace, created_at, id);
create index mesh_jobs_worker on mesh_jobs (worker) where worker is not null and due_at is not null;
create trigger mesh_failure_expired after delete on mesh_jobs
  when old.status = 'failed' and old.schedule_uid is not null
begin
  insert into mesh_failure_reasons
    select old.schedule_uid, old.id, case
    when old.history like '%"reason":"deadlineExceeded"%' then 'deadlineExceeded' else case
    when json_valid(old.history) then json_extract(old.history,
      '$.tasks[#-1].failureReason') end end
    where case
    when old.history like '%"reason":"deadlineExceeded"%' then 'deadlineExceeded' else case
    when json_valid(old.history) then json_extract(old.history,
      '$.tasks[#-1].failureReason') end end is not null on conflict do nothing;
end;
create trigger mesh_job_failed after update of status on mesh_jobs
  when new.status = 'failed' and old.status <> 'failed' and new.schedule_uid is null
begin
  insert into mesh_happenings (schedule_uid, kind, job_id, namespace)
    select 'jobs-' || new.namespace, 'job-failed', new.id, new.namespace
    where exists (select 1 from mesh_receivers);
end;
create trigger mesh_run_failed after update of status on mesh_jobs
  when new.status = 'failed' and old.status <> 'failed' and new.schedule_uid is not null
begin
  insert into mesh_happenings (schedule_uid, kind, job_id) select new.schedule_uid, 'failed', new.id
    where exists (select 1 from mesh_receivers);
  insert into mesh_alerts select new.schedule_uid, 'failed'
    where exists (select 1 from mesh_receivers) on conflict do nothing;
end;
create trigger mesh_run_succeeded after update of status on mesh_jobs
  when new.status = 'succeeded' and old.status <> 'succeeded' and new.schedule_uid is not null
begin
  insert into mesh_happenings (schedule_uid, kind, job_id) select schedule_uid, 'succeeded', new.id
    from mesh_alerts where schedule_uid = new.schedule_uid and kind = 'failed';
  delete from mesh_alerts where schedule_uid = new.schedule_uid and kind = 'failed';
end;
create trigger mesh_success_imported after insert on mesh_jobs
  when new.status = 'succeeded' and new.schedule_uid is not null
begin
  insert into mesh_last_successes
    values (new.schedule_uid,
      coalesce(new.ended_at, case
        when json_valid(new.history) then json_extract(new.history, '$.job.completedAt') end,
        new.created_at)) on conflict do nothing;
  update mesh_last_successes set at = coalesce(new.ended_at, case
      when json_valid(new.history) then json_extract(new.history, '$.job.completedAt') end,
      new.created_at)
    where schedule_uid = new.schedule_uid
    and at < coalesce(new.ended_at, case
      when json_valid(new.history) then json_extract(new.history, '$.job.completedAt') end,
      new.created_at);
end;
create trigger mesh_success_recorded after update of status on mesh_jobs
  when new.status = 'succeeded' and new.schedule_uid is not null
begin
  insert into mesh_last_successes
    values (new.schedule_uid,
      coalesce(new.ended_at, case
        when json_valid(new.history) then json_extract(new.history, '$.job.completedAt') end,
        new.created_at)) on conflict do nothing;
  update mesh_last_successes set at = coalesce(new.ended_at, case
      when json_valid(new.history) then json_extract(new.history, '$.job.completedAt') end,
      new.created_at)
    where schedule_uid = new.schedule_uid
    and at < coalesce(new.ended_at, case
      when json_valid(new.history) then json_extract(new.history, '$.job.completedAt') end,
      new.created_at);
end;

create table mesh_last_successes (
  schedule_uid text primary key,
  at bigint not null
);

create index mesh_ledger_failed on mesh_ledger (schedule_uid, final_status, last_at)
  where final_status = 'failed';
create trigger mesh_failure_purged after delete on mesh_ledger when old.final_status = 'failed'
begin
  delete from mesh_failure_reasons where schedule_uid = old.schedule_uid and job_id = old.job_id;
end;
create trigger mesh_occurrence_missed after insert on mesh_ledger
  when new.outcome = 'skip' or new.outcome = 'expire' and new.reason in ('missed', 'deadline')
begin
  insert into mesh_happenings (schedule_uid, kind, first_at, last_at, count, reason)
    select new.schedule_uid, new.outcome, new.first_at, new.last_at, new.count, new.reason
    where exists (select 1 from mesh_receivers);
end;

create table mesh_messages (
  receiver text not null,
  schedule_uid text not null,
  next_at bigint not null,
  tries int not null,
  count int not null,
  notice text not null,
  cause text,
  sent_cause text,
  sent_at bigint,
  repeats int not null default 0,
  primary key (receiver, schedule_uid)
);
create index mesh_messages_next on mesh_messages (receiver, next_at) where count > 0;
create index mesh_messages_taken on mesh_messages (next_at) where count = 0;

create table mesh_module_secrets (
  module text not null,
  name text not null,
  key text not null,
  primary key (module, name, key)
);

create table mesh_modules (
  name text primary key,
  manifest text not null,
  updated_at bigint not null
);

create table mesh_namespaces (
  name text primary key,
  created_at bigint not null
);

create table mesh_nodes (
  name text primary key,
  labels text not null,
  cpu_millicores bigint not null,
  memory_bytes bigint not null,
  engine text not null,
  agent_version text not null,
  zone_data text not null,
  seen_at bigint not null,
  is_ready boolean not null,
  is_cordoned boolean not null,
  status text,
  generation bigint not null,
  declaration text not null,
  is_lost boolean not null default false,
  silent_ms bigint not null default 0,
  lease_ms bigint,
  tolerance_ms bigint,
  protocol int not null default 1,
  offers text,
  unhealthy text,
  unhealthy_at bigint,
  volumes_folder text,
  agent_id text,
  second_agent text,
  hold text,
  described_at bigint,
  nodes_version bigint
);

create table mesh_open_problems (
  key text primary key,
  seen_at bigint not null
);
create index mesh_open_problems_seen on mesh_open_problems (seen_at);

create table mesh_output (
  of_run text not null,
  number int not null,
  at bigint not null,
  text text not null,
  cut bigint,
  is_tail boolean,
  primary key (of_run, number)
);

create table mesh_output_sizes (
  of_run text primary key,
  at bigint not null,
  size bigint not null,
  last_number int,
  tail text,
  reported_at bigint
);
create index mesh_output_sizes_at on mesh_output_sizes (at, of_run, size);

create table mesh_owned (
  owner text not null,
  namespace text not null,
  kind text not null,
  name text not null,
  id text not null,
  primary key (owner, namespace, kind, name)
);

create table mesh_probes (
  id int primary key,
  at bigint not null
);

create table mesh_receivers (
  name text primary key,
  wants text not null,
  seen_at bigint not null,
  failing_since bigint,
  failure text
);

create index mesh_schedules_held on mesh_schedules (uid) where waits_for_run;
create index mesh_schedules_problem on mesh_schedules (uid) where problem is not null;
create index mesh_schedules_removed on mesh_schedules (namespace, name)
  where deleted_at is not null;
create trigger mesh_schedule_purged after delete on mesh_schedules when true
begin
  delete from mesh_last_successes where schedule_uid = old.uid;
end;

create table mesh_secrets (
  namespace text not null,
  name text not null,
  key text not null,
  value text not null,
  updated_at bigint not null,
  primary key (namespace, name, key)
);

create table mesh_tokens (
  digest text primary key,
  node text unique,
  joined_with text,
  created_at bigint not null,
  expires_at bigint
);

create table mesh_waiting (
  work text primary key,
  why text not null
);
