-- The triggers that keep other tables consistent with jobs, also when an operator empties some.

-- A count of queues() and of the lists is the sum of its rows in job_counts. Writers only append,
-- so they never wait for each other. Migration 6 has created the four triggers.
create or replace function mesh.count_jobs() returns trigger language plpgsql as $$
begin
  :check_trigger_schema;
  if tg_op = 'INSERT' then
    insert into mesh.job_counts
    select namespace, work, status, count(*) from new_jobs group by 1, 2, 3;
  elsif tg_op = 'UPDATE' then
    insert into mesh.job_counts
    select namespace, work, status, sum(change)
    from (select namespace, work, status, 1 as change from new_jobs
      union all
      select namespace, work, status, -1 from old_jobs) changes
    group by 1, 2, 3
    having sum(change) <> 0;
  elsif tg_op = 'DELETE' then
    insert into mesh.job_counts
    select namespace, work, status, -count(*) from old_jobs group by 1, 2, 3;
  else
    delete from mesh.job_counts;
  end if;
  -- One statement in a thousand merges the rows, so the table stays small without a worker. Under
  -- a stricter isolation level, that could fail a transaction of the application.
  if found and random() < 0.001 and current_setting('transaction_isolation') = 'read committed' then
    with merged as (
      delete from mesh.job_counts
      where ctid = any(array(select ctid from mesh.job_counts for update skip locked))
      returning *)
    insert into mesh.job_counts
    select namespace, work, status, sum(count) from merged
    group by 1, 2, 3
    having sum(count) <> 0;
  end if;
  return null;
end $$;

-- A reserved Job stays pending, so no count changes.
create trigger count_update after update on mesh.jobs
referencing old table as old_jobs new table as new_jobs
for each statement when (coalesce(current_setting('mesh.claim_step', true), '') <> 'reserve')
execute function mesh.count_jobs();

create or replace function mesh.recount_jobs() returns trigger language plpgsql as $$
begin
  :check_trigger_schema;
  :recount;
  return null;
end $$;

-- Only triggers delete counts in normal operation.
create trigger recount_on_delete after delete or truncate on mesh.job_counts
for each statement when (pg_trigger_depth() = 0) execute function mesh.recount_jobs();

-- A later Job with the same id must not inherit the dependencies of a deleted one.
create or replace function mesh.forget_jobs() returns trigger language plpgsql as $$
begin
  :check_trigger_schema;
  if tg_op = 'DELETE' then
    delete from mesh.dependencies where namespace = old.namespace and id = old.id;
  else
    delete from mesh.dependencies;
    delete from mesh.job_data;
    delete from mesh.turns;
  end if;
  return null;
end $$;

create trigger forget_on_delete after delete on mesh.jobs
for each row when (old.due_at is null and old.worker is null and old.status = 'pending')
execute function mesh.forget_jobs();

create trigger forget_on_truncate after truncate on mesh.jobs
for each statement execute function mesh.forget_jobs();
