-- The triggers that ask for a look at a Job whose wait may be over: see docs/internals/waits.md.
-- They only append, so no writer waits for a parent, and they also fire for release 2726143.
-- An update of jobs adds its notices in wake_for_update, which saves each Job a trigger.

-- A Job has got a message.
create or replace function mesh.notice_message() returns trigger language plpgsql as $$
begin
  :check_trigger_schema;
  insert into mesh.notices (namespace, id, cause) values (new.namespace, new.id, 'changed');
  return null;
end $$;

create trigger notice_after_message after insert on mesh.job_data
for each row when (new.kind = 'message') execute function mesh.notice_message();

-- An unfinished child or parent was deleted.
create or replace function mesh.notice_deletion() returns trigger language plpgsql as $$
begin
  :check_trigger_schema;
  insert into mesh.notices (namespace, id, cause)
  select old.namespace, old.parent_id, 'changed' where old.parent_id is not null
  union all
  select old.namespace, old.id, 'ended' where old.has_waits;
  return null;
end $$;

create trigger notice_after_delete after delete on mesh.jobs
for each row when ((old.parent_id is not null or old.has_waits)
  and old.status in ('pending', 'running'))
execute function mesh.notice_deletion();
