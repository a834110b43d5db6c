-- Returns a SQLite file from the schema of 9348852 to that of e67ec33, and keeps its Jobs.
-- That build cannot read a snoozed or manually retried Job, nor start a backfill or rerun that
-- waits for its turn, so let those finish first.
-- Run sqlite-to-9348852.sql first, then: sqlite3 -bail FILE < sqlite-to-e67ec33.sql
-- The file can be upgraded again. Until then, a schedule with a key runs under its id.
begin immediate;
update mesh_jobs
  set due_at = case remote_state
    when 'run' then 8640000000000000 when 'stop' then 8639999999999999 else lease_expires_at end
  where lease_expires_at is not null or remote_state is not null;
drop view mesh_job_view;
drop table mesh_rollups;
drop table mesh_job_data;
drop table mesh_dependencies;
drop table mesh_handlers;
drop table mesh_work_pauses;
drop table mesh_rate_starts;
drop table mesh_workers;
drop index mesh_jobs_awaited;
drop index mesh_jobs_by_status;
drop index mesh_jobs_by_group;
drop index mesh_jobs_sorted;
drop index mesh_jobs_ordered;
drop index mesh_jobs_unique;
drop index mesh_jobs_debounced;
drop index mesh_jobs_queue;
drop index mesh_jobs_leases;
drop index mesh_jobs_reserved;
drop index mesh_jobs_remote;
alter table mesh_jobs drop column result;
alter table mesh_jobs drop column is_awaited;
drop index mesh_schedules_declared;
alter table mesh_schedules drop column declared_name;
alter table mesh_schedules drop column key;
alter table mesh_schedules drop column owner;
alter table mesh_jobs drop column unique_key;
alter table mesh_jobs drop column debounce_key;
alter table mesh_jobs drop column lane;
alter table mesh_jobs drop column group_key;
alter table mesh_jobs drop column priority;
alter table mesh_jobs drop column lease_expires_at;
alter table mesh_jobs drop column remote_state;
alter table mesh_jobs drop column reserved_until;
alter table mesh_jobs drop column was_abandoned;
create index mesh_jobs_due on mesh_jobs (work, due_at)
  where due_at is not null and worker is null;
create index mesh_jobs_leased on mesh_jobs (work, due_at)
  where due_at is not null and worker is not null;
delete from mesh_steps where step >= 4;
commit;
