-- The claim, from the top. Its five steps are explained in docs/internals/exchange.md:
--
--   1. inspect  inspect_queues             which queues have a due Job
--   2. lock     lock_queue                 one claim at a time where limits or turns apply
--   3. count    count_room (limits.sql)    how many Jobs the limits allow
--   4. pick     pick_queue (picks.sql)     which Jobs
--   5. hold     hold_jobs                  their leases or reservations

-- Deals the free slots to the queues, and returns the Jobs and then a report. A queue may have less
-- than its part, so the steps repeat. The rounds also bound the blocked groups that a claim passes.
create or replace function mesh.claim(request jsonb, stored_writes int)
returns setof mesh.exchange_row language plpgsql as $$
declare
  max_rounds constant int := 8;
  clock_tolerance_ms constant int := 100;
  -- The server commits a claim only after it has sent the Jobs. What does not fit into the buffers
  -- of the socket would keep the claim's locks for as long as the worker does not read.
  max_response_bytes constant int := 512 * 1024;
  began_at bigint := date_part('epoch', clock_timestamp()) * 1000;
  read_before bigint := :queue_rows_read;
  r mesh.claim_request := jsonb_populate_record(null::mesh.claim_request, request);
  queues mesh.queue_claim[] := array(
    select asked from jsonb_populate_recordset(null::mesh.queue_claim, request -> 'queues') asked);
  q mesh.queue_claim;
  -- The index of these arrays is the kind of a queue: 1 gets leases, and 2 reservations.
  free int[] := array[r.slots, r.ahead];
  open_queues int[];
  kind int;
  has_more boolean;
  budget bigint;
begin
  r.response_bytes := max_response_bytes;
  -- By a clock that is ahead, the reservations of live workers would look expired.
  if r.is_clock_real then
    r.expired_by := least(r.expired_by, began_at + clock_tolerance_ms);
  end if;

  for round in 1..max_rounds loop
    queues := mesh.inspect_queues(queues, r);
    open_queues := array[0, 0];
    foreach q in array queues loop
      kind := 1 + q.may_reserve::int;
      open_queues[kind] := open_queues[kind] + q.is_open::int;
    end loop;
    exit when open_queues = array[0, 0];

    has_more := false;
    for i in 1..cardinality(queues) loop
      q := queues[i];
      q.picked := '{}';
      queues[i] := q;
      continue when not q.is_open;
      -- A result that was not stored has freed nothing.
      q.freed := case when stored_writes = r.sent_writes then q.freed end;
      kind := 1 + q.may_reserve::int;
      budget := least(r.response_bytes, case when q.may_reserve then r.ahead_bytes end);
      q.bytes_left := budget;
      q := mesh.claim_queue(q, r,
        quota => case when q.may_lease then ceil(free[kind]::float8 / open_queues[kind])::int
          else 0 end,
        -- The wait for a lock must delay no Job of another queue.
        may_wait => open_queues[1] + open_queues[2] = 1 and free = array[r.slots, r.ahead]);
      open_queues[kind] := open_queues[kind] - 1;
      free[kind] := free[kind] - cardinality(q.picked);
      r.response_bytes := r.response_bytes - (budget - q.bytes_left);
      r.ahead_bytes := r.ahead_bytes - q.may_reserve::int * (budget - q.bytes_left);
      queues[i] := q;
      has_more := has_more or q.is_open;
    end loop;
    return query select * from mesh.hold_jobs(queues, r);
    exit when not has_more;
  end loop;

  if jsonb_path_match(request, '$.queues[*].successors > 0') then
    r.ahead_bytes := least(r.ahead_bytes, r.response_bytes);
    return query select * from mesh.hold_jobs(mesh.pick_successors(queues, r), r);
  end if;
  return next mesh.report_row(json_build_object(
    'at', began_at, 'queues', queues, 'queue_rows_read', :queue_rows_read - read_before));
end $$;

-- Step 1. Reads the first Jobs and turns of all open queues, and closes those with nothing due.
-- It takes no lock and writes nothing, and is all that an idle worker runs.
create or replace function mesh.inspect_queues(
  inout queues mesh.queue_claim[], r mesh.claim_request)
language plpgsql as $$
declare
  q mesh.queue_claim;
  facts record;
  few_turns constant int := 4;
begin
  for facts in
    select asked.ordinality as position, h.work is not null as is_declared,
      coalesce(h.override, h.limits)::jsonb as limits, queue.members, heads.*, turns.*,
      (select ready_at from mesh.turns
        where work = asked.name and ready_at > 0
        order by ready_at, seq limit 1) as timed_turn_at
    from unnest(queues) with ordinality asked
    left join lateral (select * from mesh.handlers where work = asked.name offset 0) h on true
    cross join lateral (select case
      when asked.is_shared then array(select work from mesh.handlers where queue = asked.name)
      when h.queue is null then array[asked.name] end as members offset 0) queue
    cross join lateral (
      select array_agg(name) filter (where name = any(asked.works)) as works,
        min(least(fifo_at, sorted_at, delayed_at)) filter (where name = any(asked.works)) as own_at,
        min(least(fifo_at, sorted_at)) as ungrouped_at, min(delayed_at) as delayed_at,
        min(fifo_at) as fifo_at, bool_or(has_debounce) as has_debounce,
        max(paused_until) as paused_until
      from unnest(queue.members) name, lateral (select
        (select due_at from mesh.jobs
          where work = name and lane = 'fifo' and due_at >= asked.fifo_from and worker is null
          order by due_at, seq limit 1) as fifo_at,
        (select due_at from mesh.jobs
          where work = name and lane = 'delayed' and due_at is not null and worker is null
          order by due_at, seq limit 1) as delayed_at,
        (select due_at from mesh.jobs
          where work = name and lane = 'sorted' and group_key = ''
            and due_at is not null and worker is null
          order by priority desc, due_at, seq limit 1) as sorted_at,
        (select true from mesh.jobs
          where work = name and debounce_key is not null
            and coalesce(due_at, lease_expires_at) is not null
          order by debounce_key limit 1) as has_debounce,
        (select until_at from mesh.work_pauses
          where work = name and group_key = '' and until_at > r.now) as paused_until
        offset 0) handler) heads
    -- An ended attempt leaves a turn. A few such turns without a Job are not worth a write.
    cross join lateral (
      select min(seq) as turn_seq, count(*) = few_turns or bool_or((
          select true from unnest(queue.members) name, lateral (select from mesh.jobs
            where work = name and lane = 'sorted' and group_key = ready.group_key
              and due_at is not null and worker is null
            order by priority desc limit 1) waiting
          limit 1)) as has_turns
      from mesh.ready_turns(asked.name, queue.members, asked.works, few_turns,
        with_ungrouped => false) ready) turns
    where asked.is_open
  loop
    q := queues[facts.position];
    q.works := facts.works;
    q.members := facts.members;
    -- The limits of the last claim stay in force while an operator has deleted the row.
    q.limits := case when facts.is_declared then nullif(facts.limits, '{}') else q.limits end;
    q.is_ordered := (q.limits @> '{"ordered": true}') is true;
    q.per_group := case when q.is_ordered then 1
      else (q.limits #> '{concurrency,perGroup}')::int end;
    q.has_debounce := facts.has_debounce is true;
    q.ungrouped_at := facts.ungrouped_at;
    q.fifo_at := facts.fifo_at;
    q.turn_seq := facts.turn_seq;
    q.has_turns := facts.has_turns is true;
    q.timer_at := least(facts.delayed_at, facts.timed_turn_at);
    q.prefetch := mesh.prefetch_of(q.limits, q.has_debounce or facts.paused_until is not null);
    q.may_reserve := q.may_reserve and q.prefetch = 'any';
    q.picked := '{}';
    q.next_at := least(facts.own_at, facts.timed_turn_at);
    q.is_open := false;
    -- Without handlers, they have moved to another queue and the worker has yet to learn of that.
    if facts.paused_until is not null or q.works is null then
      q.state := 'paused';
      q.next_at := facts.paused_until;
    elsif q.has_turns or q.next_at <= r.now then
      q.is_open := true;
    else
      q.state := 'drained';
    end if;
    queues[facts.position] := q;
  end loop;
end $$;

-- Steps 2 to 4 for one queue: picks up to quota Jobs. With a quota of 0 it only reports.
create or replace function mesh.claim_queue(
  inout q mesh.queue_claim, r mesh.claim_request, quota int, may_wait boolean)
language plpgsql as $$
begin
  q.is_open := false;
  if q.bytes_left <= 0 then
    quota := 0;
  end if;
  -- Refilling the slots that this transaction has freed adds no lease, and so needs no lock.
  -- Without this, four workers with ten limited queues lose half their time to the locks.
  if q.freed > 0 and q.prefetch = 'successors' and not mesh.needs_lock(q, r) then
    quota := least(quota, q.freed);
  elsif quota > 0 and (q.limits is not null or mesh.needs_lock(q, r)) then
    q := mesh.lock_queue(q, r, may_wait);
    if not q.has_lock then
      q.state := 'locked';
      return;
    end if;
  end if;
  if q.limits is not null then
    q := mesh.count_room(q, r);
  end if;
  quota := least(quota, q.room, q.worker_room);
  if quota <= 0 then
    return;
  end if;

  q := mesh.pick_queue(q, r, quota);
  if q.picked <> '{}' and q.limits -> 'rateLimit' is not null then
    perform mesh.record_starts(q, r);
  end if;
  q.freed := q.freed - cardinality(q.picked);
  q.running := q.running + cardinality(q.picked);
  q.share_used := q.share_used + cardinality(q.picked);

  -- At a global limit, another round could only count again.
  if q.is_open and q.room = 0 and q.prefetch = 'successors' then
    q.state := 'full';
    q.next_at := null;
    q.is_open := false;
  elsif q.is_open then
    q.state := 'backlog';
  elsif q.left_for <> '{}' then
    q.state := 'waiting';
    q.next_at := null;
  else
    -- If this time has already come, another transaction has locked a due Job.
    q.state := 'drained';
    q.next_at := least(q.timer_at, case when q.has_turns then r.now end,
      case when q.ungrouped_at is not null then (mesh.next_start(q, r, '', q.works)).free_at end);
  end if;
end $$;

-- Whether two picks at once would conflict, even without limits. Otherwise row locks are enough.
create or replace function mesh.needs_lock(q mesh.queue_claim, r mesh.claim_request)
returns boolean language sql as $$
  select q.is_shared or q.has_debounce or q.has_turns or (q.timer_at <= r.now) is true
$$;

-- Step 2. Takes the lock of the queue until the commit, or leaves has_lock false. Each later
-- statement then sees all that earlier claims have written. All releases use the same key.
create or replace function mesh.lock_queue(
  inout q mesh.queue_claim, r mesh.claim_request, may_wait boolean)
language plpgsql set lock_timeout = '20ms' as $$
declare
  lock_key bigint := hashtextextended(r.lock_prefix || q.name, 0);
begin
  q.has_lock := pg_try_advisory_xact_lock(lock_key);
  if not q.has_lock and may_wait then
    begin
      perform pg_advisory_xact_lock(lock_key);
      q.has_lock := true;
    exception when lock_not_available then
      return;
    end;
  end if;
  -- A change of a rate limit holds this lock too, and may have followed the inspection.
  if q.has_lock and q.limits -> 'rateLimit' is not null then
    q.has_lock := not exists (select from mesh.handlers
      where work = q.name and coalesce(override, limits, '{}')::jsonb <> q.limits);
  end if;
end $$;

-- Step 5. Writes the leases and reservations of all picked Jobs, and returns the Jobs. The setting
-- tells the triggers of the table what the update is.
create or replace function mesh.hold_jobs(queues mesh.queue_claim[], r mesh.claim_request)
returns setof mesh.exchange_row language plpgsql as $$
declare
  q mesh.queue_claim;
  leased tid[];
  reserved tid[];
  -- Handlers whose reservations hold a slot of their group. Those count like leases.
  counted text[];
begin
  foreach q in array queues loop
    if q.may_reserve then
      reserved := reserved || q.picked;
      counted := counted || case when q.limits is not null then q.works end;
    else
      leased := leased || q.picked;
    end if;
  end loop;

  if leased <> '{}' then
    perform set_config('mesh.claim_step', 'lease', true);
    return query update mesh.jobs j
      set version = version + 1,
        status = 'running',
        worker = r.worker,
        claimed_at = r.now,
        lease_expires_at = r.lease_until,
        due_at = null,
        reserved_until = null,
        -- From now on, an enqueue with the same debounce key creates the next Job.
        unique_key = case when unique_key like 'unique:%' then unique_key end
      from unnest(leased) address
      where j.ctid = address
      returning namespace, id, version, work, spec, run, history, schedule_uid, created_at, wake_at,
        due_at, reserved_until, null::boolean, nullif(group_key, ''), null::text;
  end if;
  -- Unless it is counted, this changes no indexed column, so each row is updated within its page.
  if reserved <> '{}' then
    perform set_config('mesh.claim_step', 'reserve', true);
    return query update mesh.jobs j
      set version = version + 1,
        reserved_until = r.lease_until,
        lease_expires_at = case when work = any(counted) and group_key <> '' then r.lease_until end,
        was_abandoned = was_abandoned or reserved_until is not null
      from unnest(reserved) address
      where j.ctid = address
      returning namespace, id, version, work, spec, run, history, schedule_uid, created_at, wake_at,
        due_at, reserved_until, nullif(was_abandoned, false), nullif(group_key, ''), null::text;
  end if;
  perform set_config('mesh.claim_step', '', true);
end $$;
