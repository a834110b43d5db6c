-- What the fleet's migrations add on PostgreSQL to the scheduler's tables.
-- The triggers' functions are in src/db/notification-triggers.ts and src/db/problem-tables.ts.
--
-- Generated for reading only. After a new migration, run:
-- npm run schema -w @mesh/fleet

create table alerts (
  schedule_uid text not null,
  kind text not null,
  primary key (schedule_uid, kind)
);

create table assignments (
  module text not null,
  node text not null,
  primary key (module, node)
);
create index assignments_node on assignments (node);

create table claims (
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
create index claims_deleting on claims (node) where deletion_id is not null;

create table container_runs (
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
create index container_runs_active on container_runs (node, module, container) where not is_ended;
create index container_runs_at on container_runs (at);
create index container_runs_failed on container_runs (node, module, container, at)
  where outcome = 'failed';
create index container_runs_module on container_runs (module, at);
create index container_runs_outcome on container_runs (node, module, container, outcome, at);
create index container_runs_trouble on container_runs (at)
  where outcome = any (array['failed', 'missed']);
create trigger step_added_failed after insert on container_runs for each row
  when (new.outcome = 'failed' and new.key ~~ 'run:%') execute function step_added_failed();
create trigger step_added_succeeded after insert on container_runs for each row
  when (new.outcome = 'succeeded' and new.key ~~ 'run:%') execute function step_added_succeeded();
create trigger step_failed after update of outcome on container_runs for each row
  when (new.outcome = 'failed' and new.key ~~ 'run:%' and coalesce(old.outcome, '') <> 'failed')
  execute function step_failed();
create trigger step_missed after insert on container_runs for each row when (new.outcome = 'missed')
  execute function step_missed();
create trigger step_succeeded after update of outcome on container_runs for each row
  when (new.outcome = 'succeeded' and new.key ~~ 'run:%'
    and coalesce(old.outcome, '') <> 'succeeded') execute function step_succeeded();

create table events (
  id bigint not null generated always as identity,
  at bigint not null,
  type text not null,
  kind text not null,
  namespace text,
  name text not null,
  message text not null,
  data text,
  primary key (id)
);

create table failure_reasons (
  schedule_uid text not null,
  job_id text not null,
  reason text not null,
  primary key (schedule_uid, job_id)
);

create table fleet_steps (
  step integer not null,
  primary key (step)
);

create table former_secrets (
  id bigint not null generated always as identity,
  namespace text not null,
  name text not null,
  key text not null,
  value text not null,
  replaced_at bigint not null,
  used_at bigint not null,
  primary key (id)
);
create index former_secrets_key on former_secrets (namespace, name, key);

create table happenings (
  id bigint not null generated always as identity,
  schedule_uid text not null,
  kind text not null,
  job_id text,
  first_at bigint,
  last_at bigint,
  count integer,
  reason text,
  notice text,
  namespace text,
  primary key (id)
);

create index jobs_created on jobs (namespace, created_at, id);
create index jobs_renamed on jobs (namespace, id collate "C") where id ~~ '%.%';
create index jobs_worker on jobs (worker) where worker is not null and due_at is not null;
create trigger failure_expired after delete on jobs for each row
  when (old.status = 'failed' and old.schedule_uid is not null) execute function failure_expired();
create trigger job_failed after update of status on jobs for each row
  when (new.status = 'failed' and old.status <> 'failed' and new.schedule_uid is null)
  execute function job_failed();
create trigger run_failed after update of status on jobs for each row
  when (new.status = 'failed' and old.status <> 'failed' and new.schedule_uid is not null)
  execute function run_failed();
create trigger run_succeeded after update of status on jobs for each row
  when (new.status = 'succeeded' and old.status <> 'succeeded' and new.schedule_uid is not null)
  execute function run_succeeded();
create trigger success_imported after insert on jobs for each row
  when (new.status = 'succeeded' and new.schedule_uid is not null)
  execute function success_imported();
create trigger success_recorded after update of status on jobs for each row
  when (new.status = 'succeeded' and new.schedule_uid is not null)
  execute function success_recorded();

create table last_successes (
  schedule_uid text not null,
  at bigint not null,
  primary key (schedule_uid)
);

create index ledger_failed on ledger (schedule_uid, final_status, last_at)
  where final_status = 'failed';
create trigger failure_purged after delete on ledger for each row when (old.final_status = 'failed')
  execute function failure_purged();
create trigger occurrence_missed after insert on ledger for each row
  when (new.outcome = 'skip'
    or new.outcome = 'expire' and (new.reason = any (array['missed', 'deadline'])))
  execute function occurrence_missed();

create table messages (
  receiver text not null,
  schedule_uid text not null,
  next_at bigint not null,
  tries integer not null,
  count integer not null,
  notice text not null,
  cause text,
  sent_cause text,
  sent_at bigint,
  repeats integer not null default 0,
  primary key (receiver, schedule_uid)
);
create index messages_next on messages (receiver, next_at) where count > 0;
create index messages_taken on messages (next_at) where count = 0;

create table module_secrets (
  module text not null,
  name text not null,
  key text not null,
  primary key (module, name, key)
);

create table modules (
  name text not null,
  manifest text not null,
  updated_at bigint not null,
  primary key (name)
);

create table namespaces (
  name text not null,
  created_at bigint not null,
  primary key (name)
);

create table nodes (
  name text not null,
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
  protocol integer not null default 1,
  offers text,
  unhealthy text,
  unhealthy_at bigint,
  volumes_folder text,
  agent_id text,
  second_agent text,
  hold text,
  described_at bigint,
  nodes_version bigint,
  primary key (name)
);

create table open_problems (
  key text not null,
  seen_at bigint not null,
  primary key (key)
);
create index open_problems_seen on open_problems (seen_at);

create table output (
  of_run text not null,
  number integer not null,
  at bigint not null,
  text text not null,
  cut bigint,
  is_tail boolean,
  primary key (of_run, number)
);

create table output_sizes (
  of_run text not null,
  at bigint not null,
  size bigint not null,
  last_number integer,
  tail text,
  reported_at bigint,
  primary key (of_run)
);
create index output_sizes_at on output_sizes (at, of_run, size);

create table owned (
  owner text not null,
  namespace text not null,
  kind text not null,
  name text not null,
  id text not null,
  primary key (owner, namespace, kind, name)
);

create table probes (
  id integer not null,
  at bigint not null,
  primary key (id)
);

create table receivers (
  name text not null,
  wants text not null,
  seen_at bigint not null,
  failing_since bigint,
  failure text,
  primary key (name)
);

create index schedules_held on schedules (uid) where waits_for_run;
create index schedules_problem on schedules (uid) where problem is not null;
create index schedules_removed on schedules (namespace, name) where deleted_at is not null;
create trigger schedule_purged after delete on schedules for each row when (true)
  execute function schedule_purged();

create table secrets (
  namespace text not null,
  name text not null,
  key text not null,
  value text not null,
  updated_at bigint not null,
  primary key (namespace, name, key)
);

create table tokens (
  digest text not null,
  node text,
  joined_with text,
  created_at bigint not null,
  expires_at bigint,
  primary key (digest),
  unique (node)
);

create table waiting (
  work text not null,
  why text not null,
  primary key (work)
);
