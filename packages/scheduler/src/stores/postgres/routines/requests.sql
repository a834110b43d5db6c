-- The functions with which a worker takes the requests of public-calls.sql. One transaction at a
-- time does so, which keeps their order.

-- Deletes a page of requests, and returns them after a row that has only the outcome: see
-- RequestPage. Postponed ones come last, and hold back the later requests for their Job.
create or replace function mesh.take_requests(max_rows int, max_bytes int)
returns table (outcome text, namespace text, id text, kind text, name text, value text,
  options text, "calledAt" bigint, seq bigint)
language plpgsql :pinned_plans as $$
#variable_conflict use_column
declare
  now_ms constant bigint := date_part('epoch', clock_timestamp()) * 1000;
  request record;
  picked tid[] := '{}';
  bytes bigint := 0;
begin
  if not pg_try_advisory_xact_lock(:requests_lock) then
    outcome := 'busy';
    return next;
    return;
  end if;
  -- A caller's transaction can hold an id or key for long. A crash that loses this commit restores
  -- the requests, and the commit of any claim makes it durable.
  perform set_config('lock_timeout', '10', true), set_config('synchronous_commit', 'off', true);
  select case when max(retry_at) > 0 then 'waiting' else 'none' end into outcome
  from mesh.requests;
  for request in
    select ctid, coalesce(octet_length(value), 0) + octet_length(options) as size
    from mesh.requests
    where retry_at <= now_ms and (retry_at > 0
      or (namespace, id) not in (select namespace, id from mesh.requests where retry_at > 0))
    order by retry_at, seq
    limit max_rows
  loop
    picked := picked || request.ctid;
    bytes := bytes + request.size;
    exit when bytes >= max_bytes;
  end loop;
  if cardinality(picked) = max_rows or bytes >= max_bytes
    or (outcome = 'waiting' and picked <> '{}')
  then
    outcome := 'more';
  end if;
  return next;
  return query delete from mesh.requests where ctid = any(picked)
    returning null::text, namespace, id, kind, name, value, options, called_at, seq;
end $$;

-- Lets all other requests go before those for one Job. False if a worker is taking requests.
create or replace function mesh.postpone_requests(job_namespace text, job_id text, delay_ms int)
returns boolean language plpgsql :pinned_plans as $$
declare
  until_ms constant bigint := date_part('epoch', clock_timestamp()) * 1000 + delay_ms;
begin
  if not pg_try_advisory_xact_lock(:requests_lock) then
    return false;
  end if;
  -- This fails if the lock that was in the way is that of a table, which all requests wait for.
  lock table mesh.jobs, mesh.job_data in row exclusive mode nowait;
  update mesh.requests set retry_at = until_ms where namespace = job_namespace and id = job_id;
  return true;
end $$;
