-- Step 3 of the claim: what the limits allow. Its specification is decideStarts in
-- @mesh/concurrency. No counter exists that could leak a slot: each claim counts the leases and
-- recent starts again. It holds the lock of the queue, unless it only refills its own slots.
--
-- Room is a number of Jobs. A limit that is not set gives null, which least() ignores.
--
-- A new kind of limit needs:
--   1. a term in count_room, or in count_group_room for a group. If it counts something other than
--      leases, write that where claim_queue calls record_starts. A limit on something that differs
--      from Job to Job is spent in pick_jobs, as bytes_left is;
--   2. a way back for a blocked group: a time in blocked_until, or a trigger in wake-triggers.sql;
--   3. none in prefetch_of, unless reserved Jobs cannot exceed it;
--   4. a generator in test/contracts/exchange-laws.ts, which compares the stores with the rule.

-- How many Jobs of the queue may start. If none, the result says why.
create or replace function mesh.count_room(
  q mesh.queue_facts, r mesh.claim_request, out room mesh.queue_room)
language plpgsql as $$
declare
  global int := q.limits #> '{concurrency,global}';
  process_room int := (q.limits #> '{concurrency,perProcess}')::int - (q.asked).running;
  global_room int;
  share_room int;
  total jsonb := mesh.total_rate(q.limits);
  rate mesh.group_turn;
begin
  if total is not null then
    rate := mesh.rate_room(q, r, '', (total -> 'starts')::int, (total -> 'perSeconds')::float8);
  end if;
  if global is not null then
    global_room := global - (select count(*) from unnest(q.members) member, lateral (
      select from mesh.jobs where work = member and lease_expires_at is not null
      order by lease_expires_at) leases);
    -- Live workers share the limit in proportion to their slots. Rounding the running total, not
    -- each share, makes the shares add up to the limit. None is less than one.
    share_room := (
      select greatest(1,
        ceil(global * slots_so_far / slots) - ceil(global * (slots_so_far - concurrency) / slots))
      from (select id, concurrency, sum(concurrency) over ()::float8 as slots,
          sum(concurrency) over (order by id collate "C") as slots_so_far
        from mesh.workers
        where expires_at > r.now and jsonb_exists_any(works::jsonb, q.works)) live
      where id = r.worker and slots > 0) - (q.asked).share_used;
  end if;
  if not q.works @> q.members then
    select * into room.other_slots, room.other_works from mesh.count_other_slots(q, r);
  end if;
  room.anywhere := least(global_room, rate.room);
  room.in_worker := least(process_room, share_room);
  room.rate_limited_until := rate.blocked_until;
  room.is_full := (least(global_room, process_room) <= 0) is true;
  room.is_share_used := (share_room <= 0 and least(room.anywhere, process_room) > 0) is true;
end $$;

-- Counts the free slots of the other workers that have handlers which this worker lacks. A full
-- worker counts as one slot if it runs nothing of this queue, so that capacity is left for it when
-- one of its attempts ends.
create or replace function mesh.count_other_slots(
  q mesh.queue_facts, r mesh.claim_request, out other_slots int, out other_works text[])
language plpgsql as $$
declare
  lacked text[] := array(select member from unnest(q.members) member
    where member <> all(q.works || (q.asked).overtaken));
begin
  with leases as materialized (
    select worker, count(*) as in_all, count(*) filter (where work = any(q.members)) as in_queue
    from (select work, worker from mesh.jobs where lease_expires_at is not null
      order by work, lease_expires_at) leased
    group by worker),
  others as (
    select works::jsonb, greatest((coalesce(in_queue, 0) = 0)::int, least(
      concurrency - coalesce(in_all, 0),
      (q.limits #> '{concurrency,perProcess}')::int - coalesce(in_queue, 0))) as slots
    from mesh.workers left join leases on worker = id
    where id <> r.worker and expires_at > r.now and jsonb_exists_any(works::jsonb, lacked))
  select (select sum(slots) from others), array(select member from unnest(lacked) member
    where exists (select from others where slots > 0 and jsonb_exists(works, member)))
  into other_slots, other_works;
end $$;

-- Counts how many Jobs each group may start. It reads the groups' rows of turns in the same
-- snapshot, and the claim later deletes only those rows. So a row that commits meanwhile survives,
-- and wakes its group again.
create or replace function mesh.count_group_room(
  q mesh.queue_facts, r mesh.claim_request, groups text[], parts int[])
returns mesh.group_turn[] language plpgsql stable as $$
declare
  max_merged constant int := 10000;
begin
  return array(select turn::mesh.group_turn from (
    select name as group_key, part as wanted,
      case when paused_until is null then least(usage.slots, (rate).room) else 0 end as room,
      usage.slots,
      greatest(paused_until, (rate).blocked_until) as blocked_until,
      array(select ctid from mesh.turns
        where work = q.name and group_key = name order by seq limit max_merged) as addresses
    from unnest(groups, parts) as g (name, part), mesh.limits_of_group(q, name) most, lateral (
      select
        max((select until_at from mesh.work_pauses
          where work = member and group_key = name and until_at > r.now)) as paused_until,
        most.slots - sum((select count(*)::int from (select from mesh.jobs
          where work = member and group_key = name and group_key <> ''
            and lease_expires_at is not null
          order by seq + 0 limit coalesce(most.slots, 0)) leases)) as slots,
        case when name <> '' and most.starts is not null
          then mesh.rate_room(q, r, name, most.starts, most.per_seconds) end as rate
      from unnest(q.members) member
      where name <> '') usage) turn);
end $$;

-- The limits in force for a group: see limitsOfGroup in @mesh/concurrency. It does not rely on
-- has_group_limits, because a raise that follows the inspection must not lose its turn.
create or replace function mesh.limits_of_group(q mesh.queue_facts, of_group text)
returns table (slots int, starts int, per_seconds float8) language sql stable as $$
  select case when q.is_ordered then 1 else coalesce(own.concurrency, q.per_group) end,
    coalesce(own.starts, (rate -> 'starts')::int),
    coalesce(own.per_seconds, (rate -> 'perSeconds')::float8)
  from (select case when q.limits @> '{"rateLimit": {"perGroup": true}}'
    then q.limits -> 'rateLimit' end as rate) declared
  left join lateral (select * from mesh.group_limits
    where work = q.name and group_key = of_group and q.limits is not null
    offset 0) own on true
$$;

-- The rate limit that counts the starts of the whole queue, or null.
create or replace function mesh.total_rate(limits jsonb)
returns jsonb language sql immutable as $$
  select case when not limits @> '{"rateLimit": {"perGroup": true}}' then limits -> 'rateLimit' end
$$;

-- What a rate limit leaves to a group, or with '' to the whole queue.
create or replace function mesh.rate_room(
  q mesh.queue_facts, r mesh.claim_request, of_group text, starts int, per_seconds float8,
  out allowed mesh.group_turn)
language plpgsql stable as $$
declare
  clock_skew_ms constant int := 1000;
begin
  select starts - coalesce(sum(count), 0), min(expires_at)
  into allowed.room, allowed.blocked_until
  from (select count, expires_at from mesh.rate_starts
    where work = q.name and group_key = of_group and expires_at > r.now
      -- Starts that expire later were counted by a clock that was ahead.
      and expires_at <= r.now + mesh.elapsed_ms() + clock_skew_ms + 2 * per_seconds * 1000
    order by expires_at) recent;
  allowed.blocked_until := case when allowed.room <= 0 then allowed.blocked_until end;
end $$;

-- Counts the picked Jobs against the rate limits of the whole queue and of their groups.
create or replace function mesh.record_starts(
  q mesh.queue_facts, r mesh.claim_request, picked tid[])
returns void language plpgsql as $$
declare
  total_seconds float8 := mesh.total_rate(q.limits) -> 'perSeconds';
  elapsed_ms float8 := case when r.is_clock_real then mesh.elapsed_ms() else 0 end;
begin
  with started as (
    select group_key, count(*) from mesh.jobs
    -- The worker fails a Job that is past its deadline, and does not start it.
    where ctid = any(picked) and coalesce(wake_at > r.now, true)
    group by group_key),
  metered (group_key, count, window_ms) as (
    select '', sum(count), total_seconds * 1000 from started having count(*) > 0
    union all
    select group_key, count, per_seconds * 1000 from started, mesh.limits_of_group(q, group_key)
    where group_key <> '' and (total_seconds is null or q.has_group_rates))
  insert into mesh.rate_starts as s (work, group_key, expires_at, count)
  select q.name, group_key, step_ms * ceil((r.now + window_ms + margin_ms) / step_ms), count
  from metered, lateral (select
    -- A handler starts a little after its claim, so a start counts a little longer than its window.
    elapsed_ms + case when r.starts_at_once then 0 else least(window_ms * 0.05, 50) end
      as margin_ms,
    -- Expiries are rounded up, so that a window has at most about 1000 rows.
    case when r.starts_at_once then 1 else ceil(window_ms / 1000) end as step_ms) rounding
  where window_ms is not null
  on conflict (work, group_key, expires_at) do update set count = s.count + excluded.count;
end $$;

-- How long the transaction has taken so far, unless the clock was set back meanwhile.
create or replace function mesh.elapsed_ms() returns float8 language sql as $$
  select greatest(0, date_part('epoch', clock_timestamp() - now()) * 1000)
$$;

-- Where a reserved Job may start without exceeding a limit: in any slot, only as the successor of
-- an attempt of its queue, or nowhere.
create or replace function mesh.prefetch_of(
  limits jsonb, has_group_limits boolean, needs_leases boolean)
returns text language sql as $$
  select case
    when needs_leases or limits -> 'rateLimit' is not null then 'none'
    when coalesce(limits #> '{concurrency,global}', limits #> '{concurrency,perProcess}') is null
      then 'any'
    when limits #> '{concurrency,perGroup}' is null and not limits @> '{"ordered": true}'
      and not has_group_limits
      then 'successors'
    else 'none' end
$$;
