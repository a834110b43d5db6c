-- The triggers that give a group a turn whenever it may have become able to start a Job: see
-- turns.sql. An unnecessary turn is harmless: a claim visits the group once and finds no Job.

-- A Job was enqueued. A delayed one gets its turn when a claim moves it to the sorted lane.
create or replace function mesh.wake_for_insert() returns trigger language plpgsql as $$
declare
  -- An insert that draws one of the first numbers checks whether the sequence has restarted.
  first_seqs constant int := 32;
  lowest bigint;
begin
  :check_trigger_schema;
  select min(seq) into lowest from new_jobs where group_key <> '' or seq <= first_seqs;
  if lowest <= first_seqs then
    :renumber_after_restart;
  end if;
  if lowest is not null then
    insert into mesh.turns (work, group_key, may_be_shared)
    select coalesce(queue, work), group_key, queue is not null
    from (select work, group_key, (select queue from mesh.handlers where work = j.work)
      from new_jobs j
      where group_key <> '' and lane = 'sorted' and due_at is not null and worker is null
      group by work, group_key
      order by min(seq)) woken;
  end if;
  return null;
end $$;

create trigger wake_after_insert after insert on mesh.jobs
referencing new table as new_jobs
for each statement execute function mesh.wake_for_insert();

-- An attempt ended, or a Job began or stopped waiting. Claims and heartbeats wake nothing.
create or replace function mesh.wake_for_update() returns trigger language plpgsql as $$
declare
  changed record;
begin
  :check_trigger_schema;
  select bool_or(is_free and group_key <> '') as has_groups,
    bool_or(is_free and debounce_key is not null) as has_keys,
    bool_or(parent_id is not null or has_waits) as has_waits,
    bool_or(is_awaited and status = 'failed') as has_failures
  into changed
  from (select *, lease_expires_at is null and reserved_until is null as is_free from new_jobs) j;
  if changed.has_groups then
    insert into mesh.turns (work, group_key, may_be_shared)
    select coalesce(queue, work), group_key, queue is not null
    from (select work, group_key, (select queue from mesh.handlers where work = j.work)
      from new_jobs j
      where group_key <> '' and lease_expires_at is null and reserved_until is null
      group by work, group_key
      order by min(seq)) woken;
  end if;
  -- A debounced Job can also leave its group, where it may have held others back.
  if changed.has_keys then
    perform mesh.wake_behind(work, group_key, debounce_key) from old_jobs
    where debounce_key is not null;
  end if;
  -- The rest adds notices: see notice-triggers.sql.
  if changed.has_waits then
    insert into mesh.notices (namespace, id, cause)
    select distinct namespace, parent_id, 'changed' from new_jobs
    where parent_id is not null and status not in ('pending', 'running')
    union all
    select namespace, id, case status when 'pending' then 'changed' else 'ended' end
    from (select namespace, id, status, due_at from new_jobs
      where has_waits and (status not in ('pending', 'running') or due_at > created_at)
      except
      select namespace, id, status, due_at from old_jobs where has_waits) parents;
  end if;
  if changed.has_failures then
    insert into mesh.notices (namespace, id, cause, after_id)
    select failed.namespace, dependent.id, 'dependency', failed.id
    from (select namespace, id from new_jobs where is_awaited and status = 'failed'
      except
      select namespace, id from old_jobs where status = 'failed') failed,
    lateral (select id from mesh.dependencies
      where namespace = failed.namespace and after_id = failed.id and state = 'watched'
      offset 0) dependent;
  end if;
  return null;
end $$;

create trigger wake_after_update after update on mesh.jobs
referencing old table as old_jobs new table as new_jobs
for each statement when (coalesce(current_setting('mesh.claim_step', true), '') = '')
execute function mesh.wake_for_update();

-- The pause of a group was changed or lifted. For a deleted Job, see forget_jobs.
create or replace function mesh.wake_for_row() returns trigger language plpgsql as $$
begin
  :check_trigger_schema;
  perform mesh.wake_behind(old.work, old.group_key, job_key => null);
  return null;
end $$;

create trigger wake_after_resume after update or delete on mesh.work_pauses
for each row when (old.group_key <> '') execute function mesh.wake_for_row();

-- Wakes a group, and the groups of the Jobs with a debounce key.
create or replace function mesh.wake_behind(of_work text, of_group text, job_key text)
returns void language plpgsql :pinned_plans as $$
declare
  handler text collate "default" := of_work;
  groups text[] := array[of_group];
begin
  -- Under serializable isolation this read could fail a transaction of the application, so it is
  -- left to repair_turns.
  if job_key is not null and current_setting('transaction_isolation') <> 'serializable' then
    groups := groups || array(select group_key from mesh.jobs
      where work = handler and debounce_key = job_key and group_key <> of_group
        and coalesce(due_at, lease_expires_at) is not null);
  end if;
  insert into mesh.turns (work, group_key)
  select coalesce((select queue from mesh.handlers where work = handler), handler), woken
  from unnest(groups) woken where woken <> '';
end $$;

-- A queue has new limits, or a handler has moved to another queue: wakes all their groups.
create or replace function mesh.wake_for_limits() returns trigger
language plpgsql :pinned_plans as $$
begin
  :check_trigger_schema;
  if (old.limits, old.override, old.queue) is distinct from (new.limits, new.override, new.queue)
  then
    -- One seek for each group, however many Jobs it has.
    with recursive groups (work, queue, group_key) as (
      select work, coalesce(queue, work), '' collate "C" from mesh.handlers
      where work = new.work or queue = new.work
        or queue = old.queue and old.queue is distinct from new.queue
      union all
      select work, queue, (select j.group_key from mesh.jobs j
        where j.work = groups.work and j.group_key > groups.group_key
          and lane = 'sorted' and due_at is not null and worker is null
        order by j.group_key limit 1)
      from groups where group_key is not null)
    insert into mesh.turns (work, group_key)
    select queue, group_key from groups where group_key <> '';
  end if;
  return null;
end $$;

create trigger wake_after_new_limits after insert or update on mesh.handlers
for each row execute function mesh.wake_for_limits();

-- A group's own limits were set or reset. Its writer holds the lock of the queue, so a Job that
-- this does not see yet is claimed under the new limits.
create or replace function mesh.wake_for_group_limits() returns trigger
language plpgsql :pinned_plans as $$
declare
  queue_name text := coalesce(new.work, old.work);
  of_group text := coalesce(new.group_key, old.group_key);
begin
  :check_trigger_schema;
  insert into mesh.turns (work, group_key)
  select queue_name, of_group
  from (select queue_name union all select work from mesh.handlers where queue = queue_name)
    member (name),
  lateral (select from mesh.jobs
    where work = member.name and lane = 'sorted' and group_key = of_group
      and due_at is not null and worker is null
    order by priority desc, due_at, seq limit 1) waiting
  limit 1;
  return null;
end $$;

create trigger wake_after_group_limits after insert or update or delete on mesh.group_limits
for each row execute function mesh.wake_for_group_limits();
