-- How the groups of a queue take turns. The table turns lists the groups that may have a Job to
-- start: now (ready_at 0, in the order of seq) or at a later time. Its column work is the queue.
--
-- Triggers only append rows, so no writer waits for a group. A claim replaces the rows of a group
-- by at most one. A blocked group gets a time or no row at all, and then costs nothing.

-- Divides quota among the next groups in the round-robin, and picks their Jobs. turn_at is now
-- while groups are still ready, and otherwise the earliest time until which a visited group is
-- blocked. has_progress says that a group has left the front of the round-robin.
create or replace function mesh.pick_in_turns(
  q mesh.queue_facts, r mesh.claim_request, quota int, reserves boolean, may_have_ungrouped boolean,
  inout picks mesh.queue_picks, out turn_at bigint, out has_progress boolean)
language plpgsql as $$
declare
  -- The rows beyond the quota are for groups that turn out to be blocked.
  page_size int := quota + 200;
  from_seq bigint := coalesce(q.turn_seq, 0);
  groups text[];
  is_page_full boolean;
  part int := 1;
  remainder int := 0;
  parts int[];
  visited int := 0;
  batch_end int;
  turns mesh.group_turn[];
  picked record;
  ended record;
begin
  -- No trigger gives a turn to the Jobs without a group.
  if may_have_ungrouped
    and (mesh.next_start(q, r, '', q.works || picks.other_works, picks.jobs)).free_at <= r.now
  then
    insert into mesh.turns (work, group_key)
    select q.name, '' where (select true from mesh.turns
      where work = q.name and group_key = '' order by seq limit 1) is null;
    from_seq := 0;
  end if;

  select coalesce(array_agg(group_key order by seq), '{}'), sum(row_count) >= page_size
  into groups, is_page_full
  from (select group_key, min(seq) as seq, count(*) as row_count
    from (select * from mesh.ready_turns(q.name, q.members, q.works, page_size, from_seq)
      union all
      -- The groups of other workers for which a limit of the whole queue must leave room.
      select * from mesh.ready_turns(q.name, q.members, picks.other_works,
        least(picks.room, picks.other_slots), with_unmarked => false)
      where picks.room > 0 and picks.other_slots > 0) page
    group by group_key) merged;
  -- A group gets a second Job only if no group beyond this page waits for its first.
  if not is_page_full and quota > cardinality(groups) then
    part := quota / cardinality(groups);
    -- The first groups get one more, and so go to the back last.
    remainder := quota % cardinality(groups);
    groups := groups[remainder + 1:] || groups[1:remainder];
  end if;
  parts := array_fill(part, array[cardinality(groups) - remainder])
    || array_fill(part + 1, array[remainder]);

  has_progress := false;
  -- Each batch has as many groups as Jobs are missing.
  while visited < cardinality(groups) loop
    batch_end := visited + quota - cardinality(picks.jobs);
    exit when batch_end = visited or picks.room = 0 or picks.bytes_left <= 0;
    turns := mesh.count_group_room(
      q, r, groups[visited + 1 : batch_end], parts[visited + 1 : batch_end]);
    picked := mesh.pick_jobs(q, r, turns, picks);
    picks := picked.picks;
    ended := mesh.end_turns(
      q, r, turns, picks, picked.taken, picked.has_left_head, reserves, is_page_full);
    turn_at := least(turn_at, ended.turn_at);
    has_progress := has_progress or ended.has_progress;
    visited := batch_end;
  end loop;
  if is_page_full or visited < cardinality(groups) then
    turn_at := least(turn_at, r.now);
  end if;
end $$;

-- The first max_rows ready turns of a queue, except those whose list only_for has none of
-- `handlers`. Each distinct list costs one index seek, however many turns have it.
create or replace function mesh.ready_turns(
  queue_name text, members text[], handlers text[], max_rows int,
  from_seq bigint default 0, with_ungrouped boolean default true, with_unmarked boolean default true)
returns table (group_key text, seq bigint) language plpgsql stable as $$
declare
  list record;
  lists bigint[] := case when with_unmarked then array[0] end;
  up_to bigint := 9223372036854775807;
begin
  if handlers @> members then
    return query select t.group_key, t.seq from mesh.turns t
      where work = queue_name and ready_at = 0 and t.seq >= from_seq
        and (with_ungrouped or t.group_key <> '')
      order by t.seq limit max_rows;
    return;
  end if;
  -- It seeks backwards, because the dead rows of a list are at its front.
  loop
    select only_for, :turn_list as hash into list from mesh.turns t
    where work = queue_name and ready_at = 0 and may_be_shared and :turn_list between 1 and up_to
    order by :turn_list desc, t.seq + 0 desc limit 1;
    exit when not found;
    if list.only_for && handlers then
      lists := lists || list.hash;
    end if;
    up_to := list.hash - 1;
  end loop;
  return query select first.* from unnest(lists) hash, lateral (
      select t.group_key, t.seq from mesh.turns t
      where work = queue_name and ready_at = 0 and may_be_shared and :turn_list = hash
        and t.seq + 0 >= from_seq and (with_ungrouped or t.group_key <> '')
      order by t.seq + 0 limit max_rows) first
    order by first.seq limit max_rows;
end $$;

-- Decides when each group has its next turn: at the back of the ready ones, at a time, or only when
-- a trigger wakes it. Its results are those of pick_in_turns.
create or replace function mesh.end_turns(
  q mesh.queue_facts, r mesh.claim_request, turns mesh.group_turn[], picks mesh.queue_picks,
  taken_by_turn int[], has_left_head boolean[], reserves boolean, is_page_full boolean,
  out turn_at bigint, out has_progress boolean)
language plpgsql as $$
declare
  turn mesh.group_turn;
  taken int;
  upcoming record;
  next_turn_at bigint;
  next_turns bigint[] := array_fill(null::bigint, array[cardinality(turns)]);
  ended tid[];
begin
  has_progress := false;
  for i in 1..cardinality(turns) loop
    turn := turns[i];
    taken := taken_by_turn[i];
    if turn.room <= 0 or turn.slots = taken then
      -- It is blocked, or now full.
      next_turn_at := turn.blocked_until;
    elsif taken > 0 and has_left_head[i] then
      -- Its first Job was left to another worker, which must find the group at the front too.
      perform mesh.keep_turn(turn.addresses, handlers => null);
      turn_at := least(turn_at, r.now);
      continue;
    elsif taken = turn.wanted then
      -- It may have more.
      next_turn_at := 0;
    else
      -- It had fewer Jobs than its part.
      upcoming := mesh.next_start(q, r, turn.group_key, q.members, picks.jobs);
      -- A group that could have started a Job keeps its place, unless such groups fill the page.
      if taken = 0 and upcoming.free_at <= r.now then
        if turn.group_key <> '' and not upcoming.waiting_works && q.works then
          -- Sorted, so that equal sets of handlers are one list for ready_turns.
          has_progress := mesh.keep_turn(turn.addresses,
            array(select unnest(upcoming.waiting_works) order by 1)) or has_progress;
          continue;
        end if;
        turn_at := least(turn_at, case when upcoming.waiting_works && q.works then r.now end);
        continue when not is_page_full or has_left_head[i]
          or picks.room = 0 or picks.bytes_left <= 0;
      end if;
      -- No trigger fires when a reservation expires.
      next_turn_at := case when upcoming.free_at <= r.now then 0
        when turn.group_key <> '' then least(upcoming.free_at,
          case when reserves and taken > 0 then r.lease_until end) end;
    end if;
    ended := ended || turn.addresses;
    next_turns[i] := next_turn_at;
    turn_at := least(turn_at, case next_turn_at when 0 then r.now else next_turn_at end);
    has_progress :=
      has_progress or next_turn_at is distinct from 0 or cardinality(turn.addresses) > 1;
  end loop;

  with deleted as (delete from mesh.turns where ctid = any(ended))
  insert into mesh.turns (work, group_key, ready_at, may_be_shared)
  -- If the queue becomes shared, wake_for_limits gives a new turn to every group but ''.
  select q.name, t.group_key, next_turns[t.ordinality], (q.asked).is_shared or t.group_key = ''
  from unnest(turns) with ordinality t
  where next_turns[t.ordinality] is not null;
end $$;

-- Keeps a group's position in the round-robin, and deletes its other rows of turns. If `handlers`
-- is not null, workers that have none of them skip the group from now on. Returns whether anything
-- has changed.
create or replace function mesh.keep_turn(addresses tid[], handlers text[])
returns boolean language plpgsql as $$
begin
  delete from mesh.turns where ctid = any(addresses[2:]);
  update mesh.turns set only_for = handlers, may_be_shared = true, ready_at = 0, xid = default
  where ctid = addresses[1] and (cardinality(addresses) = 1 and only_for = handlers) is not true;
  return found;
end $$;

-- Checks and returns the next max_groups groups with due Jobs. A group that could start a Job but
-- is missing from the round-robin is added to it, as is needed after a restore without triggers.
create or replace function mesh.repair_turns(
  after_work text, after_group text, max_groups int, at bigint)
returns table (handler text, next_group text) language plpgsql :pinned_plans as $$
declare
  r mesh.claim_request;
  asked mesh.queue_request;
  q mesh.queue_facts;
  upcoming record;
begin
  r.now := at;
  r.expired_by := at;
  handler := after_work;
  next_group := after_group;
  for i in 1..max_groups loop
    select work, group_key into handler, next_group from mesh.jobs
    where (work, group_key) > (handler, next_group)
      and lane = 'sorted' and due_at is not null and worker is null
    order by work, group_key limit 1;
    exit when not found;
    return next;
    continue when next_group = '';
    if asked.works is distinct from array[handler] then
      asked.name := (select queue from mesh.handlers where work = handler);
      asked.is_shared := asked.name is not null;
      asked.name := coalesce(asked.name, handler);
      asked.works := array[handler];
      select * into q from mesh.inspect_queues(array[asked], r);
    end if;
    continue when (select true from mesh.turns
      where work = q.name and group_key = next_group and ready_at + 0 <= at
        and coalesce(only_for && q.works, true) and (may_be_shared or not asked.is_shared)
      order by seq limit 1);
    continue when (mesh.count_group_room(q, r, array[next_group], array[1]))[1].room <= 0;
    upcoming := mesh.next_start(q, r, next_group, q.works, '{}');
    if upcoming.free_at <= at and upcoming.waiting_works && q.works then
      insert into mesh.turns (work, group_key) values (q.name, next_group);
    end if;
  end loop;
  perform mesh.delete_unused_turns();
end $$;

-- Bounds the turns of queues without due Jobs, because no worker may ever claim from them.
create or replace function mesh.delete_unused_turns() returns void language plpgsql as $$
declare
  kept_rows constant int := 1000;
  max_rows constant int := 5000;
  queue_name text := '';
begin
  loop
    select work into queue_name from mesh.turns where work > queue_name order by work limit 1;
    exit when not found;
    delete from mesh.turns
    where ctid = any(array(select ctid from mesh.turns where ctid = any(array(
          select ctid from mesh.turns where work = queue_name and ready_at = 0
          order by seq offset kept_rows limit max_rows))
        for update skip locked))
      and not exists (select
        from (select queue_name union all select work from mesh.handlers where queue = queue_name)
          member (name),
        lateral (select from mesh.jobs
          where work = member.name and lane = 'sorted' and due_at is not null and worker is null
          order by group_key desc, priority limit 1) waiting);
  end loop;
end $$;
