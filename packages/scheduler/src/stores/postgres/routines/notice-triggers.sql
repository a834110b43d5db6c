-- The triggers that request a check of a Job whose wait may be over: see docs/internals/waits.md.
-- They only append, so no writer waits for a parent.
-- An update of jobs adds its notices in wake_for_update, and a deletion in forget_jobs.

-- A Job has received a message.
create or replace function mesh.notice_message() returns trigger language plpgsql as $$
begin
  :check_trigger_schema;
  insert into mesh.notices (namespace, id, cause) values (new.namespace, new.id, 'changed');
  return null;
end $$;

create trigger notice_after_message after insert on mesh.job_data
for each row when (new.kind = 'message') execute function mesh.notice_message();

-- When a dependency edge becomes watched, adds a notice for the dependent Job if the Job that it
-- waits for has already failed. The transaction that updates the edge has locked the awaited Job.
create or replace function mesh.notice_failure() returns trigger
language plpgsql :pinned_plans as $$
begin
  :check_trigger_schema;
  insert into mesh.notices (namespace, id, cause, after_id)
  select new.namespace, new.id, 'dependency', new.after_id
  where 'failed' = (
    select status from mesh.jobs where namespace = new.namespace and id = new.after_id);
  return null;
end $$;

create trigger notice_after_watch after update on mesh.dependencies
for each row when (old.state = 'new' and new.state = 'watched')
execute function mesh.notice_failure();

-- Records a dependent Job in the job_data of the Job that it waits for. A dependency edge is
-- deleted once it is settled, but retention must know a Job's dependents for longer.
create or replace function mesh.record_dependent() returns trigger
language plpgsql :pinned_plans as $$
begin
  :check_trigger_schema;
  insert into mesh.job_data (namespace, id, created_at, kind, name, value, at)
  select namespace, new.after_id, 0, 'dependent', id, '', created_at from mesh.jobs
  where namespace = new.namespace and id = new.id
    and exists (select from mesh.jobs where namespace = new.namespace and id = new.after_id)
  on conflict (namespace, id, created_at, kind, name) do update set at = excluded.at;
  return null;
end $$;

create trigger record_after_edge after insert on mesh.dependencies
for each row execute function mesh.record_dependent();
