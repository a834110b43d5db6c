-- The triggers that keep other tables consistent with jobs, also when an operator empties some.

-- A count of queues() and of the lists is the sum of its rows in job_counts. Writers only append,
-- so they never wait for each other. A running Job is counted as pending, so only its insert, its
-- end and its deletion write a row.
create or replace function mesh.count_jobs() returns trigger language plpgsql as $$
declare
  written int;
begin
  :check_trigger_schema;
  if tg_op = 'INSERT' then
    insert into mesh.job_counts
    select namespace, work, :counted_status, count(*) from new_jobs group by 1, 2, 3;
  elsif tg_op = 'UPDATE' then
    insert into mesh.job_counts
    select namespace, work, :counted_status, sum(change)
    from (select namespace, work, status, 1 as change from new_jobs
      union all
      select namespace, work, status, -1 from old_jobs) changes
    group by 1, 2, 3
    having sum(change) <> 0;
  elsif tg_op = 'DELETE' then
    insert into mesh.job_counts
    select namespace, work, :counted_status, -count(*) from old_jobs group by 1, 2, 3;
  else
    -- A truncation fires no row trigger, so this also does the work of forget_jobs.
    delete from mesh.job_counts;
    delete from mesh.dependencies;
    delete from mesh.job_data;
    delete from mesh.turns;
    return null;
  end if;
  get diagnostics written = row_count;
  -- The rows are merged after about every thousand, so the table stays small without a worker.
  -- Under a stricter isolation level, that could fail a transaction of the application.
  if random() * 1000 < written and current_setting('transaction_isolation') = 'read committed' then
    perform mesh.merge_counts(max_rows => written + 5000);
  end if;
  return null;
end $$;

-- Compacts job_counts: adds the oldest appended rows to the merged row with the same key, whose
-- written_at is -infinity. If another merge has locked that row, the key gets a second one.
create or replace function mesh.merge_counts(max_rows int)
returns void language plpgsql :pinned_plans as $$
begin
  with appended as (
    delete from mesh.job_counts
    where ctid = any(array(select ctid from mesh.job_counts where written_at > '-infinity'
      order by written_at, seq limit max_rows for update skip locked))
    returning namespace, work, status, count),
  changes as materialized (
    select namespace, work, status, sum(count) as count from appended
    group by 1, 2, 3
    having sum(count) <> 0),
  merged as (
    delete from mesh.job_counts
    where ctid = any(array(select earlier.ctid from changes c, lateral (
      select ctid from mesh.job_counts
      where written_at = '-infinity' and namespace = c.namespace and work = c.work
        and status between c.status and c.status
      order by status for update skip locked) earlier))
    returning namespace, work, status, count)
  insert into mesh.job_counts (namespace, work, status, count, written_at)
  select namespace, work, status, sum(count), '-infinity'
  from (table changes union all table merged) parts
  group by 1, 2, 3
  having sum(count) <> 0;
end $$;

create trigger count_insert after insert on mesh.jobs
referencing new table as new_jobs
for each statement execute function mesh.count_jobs();

create trigger count_delete after delete on mesh.jobs
referencing old table as old_jobs
for each statement execute function mesh.count_jobs();

create trigger count_truncate after truncate on mesh.jobs
for each statement execute function mesh.count_jobs();

-- Neither a lease nor a reservation changes a count.
create trigger count_update after update on mesh.jobs
referencing old table as old_jobs new table as new_jobs
for each statement when (coalesce(current_setting('mesh.claim_step', true), '') = '')
execute function mesh.count_jobs();

create or replace function mesh.recount_jobs() returns trigger language plpgsql as $$
begin
  :check_trigger_schema;
  :recount;
  return null;
end $$;

-- Recounts the Jobs after a direct delete or truncation of job_counts. A delete made by a trigger,
-- such as a merge, does not fire it.
create trigger recount_on_delete after delete or truncate on mesh.job_counts
for each statement when (pg_trigger_depth() = 0) execute function mesh.recount_jobs();

-- Cleans up after a Job that was deleted while it waited or held a lease. The trigger's condition
-- repeats the three conditions of this function, so that retention calls no function for a finished
-- Job.
create or replace function mesh.forget_jobs() returns trigger language plpgsql as $$
begin
  :check_trigger_schema;
  -- A later Job with the same id must not inherit its dependencies.
  if old.due_at is null and old.worker is null and old.status = 'pending' then
    delete from mesh.dependencies where namespace = old.namespace and id = old.id;
  end if;
  -- Its parent may go on, and its children must be cancelled: see notice-triggers.sql.
  if (old.parent_id is not null or old.has_waits) and old.status in ('pending', 'running') then
    insert into mesh.notices (namespace, id, cause)
    select old.namespace, old.parent_id, 'changed' where old.parent_id is not null
    union all
    select old.namespace, old.id, 'ended' where old.has_waits;
  end if;
  -- It may have held other Jobs back: see wake-triggers.sql.
  if (old.group_key <> '' or old.debounce_key is not null)
    and coalesce(old.due_at, old.lease_expires_at) is not null
  then
    perform mesh.wake_behind(old.work, old.group_key, old.debounce_key);
  end if;
  return null;
end $$;

create trigger forget_on_delete after delete on mesh.jobs
for each row when (old.due_at is null and old.worker is null and old.status = 'pending'
  or (old.parent_id is not null or old.has_waits) and old.status in ('pending', 'running')
  or (old.group_key <> '' or old.debounce_key is not null)
    and coalesce(old.due_at, old.lease_expires_at) is not null)
execute function mesh.forget_jobs();
