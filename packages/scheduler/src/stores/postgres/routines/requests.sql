-- The functions with which the requests of public-calls.sql are converted. Workers take them in
-- pages, one transaction at a time, which keeps their order. A lookup locks only those that it needs.

-- Deletes a page of requests, and returns them after a row that has only the outcome: see
-- RequestPage. Postponed and locked ones hold back the later requests for their Job.
create or replace function mesh.take_requests(max_rows int, max_bytes int)
returns table (outcome text, namespace text, id text, kind text, name text, value text,
  options text, "calledAt" bigint, seq bigint)
language plpgsql :pinned_plans as $$
#variable_conflict use_column
declare
  now_ms constant bigint := date_part('epoch', clock_timestamp()) * 1000;
  request record;
  picked tid[] := '{}';
  locked_jobs jsonb := '{}';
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
    select ctid, xmax = '0' as is_untouched, namespace || '/' || id as job,
      coalesce(octet_length(value), 0) + octet_length(options) as size
    from mesh.requests
    where retry_at <= now_ms and (retry_at > 0
      or (namespace, id) not in (select namespace, id from mesh.requests where retry_at > 0))
    order by retry_at, seq
  loop
    continue when locked_jobs -> request.job is not null;
    -- Trying a lock is a write, which a row that was never locked does not need.
    if not request.is_untouched then
      perform from mesh.requests where ctid = request.ctid for update skip locked;
      if not found then
        locked_jobs := locked_jobs || jsonb_build_object(request.job, true);
        outcome := 'waiting';
        continue;
      end if;
    end if;
    picked := picked || request.ctid;
    bytes := bytes + request.size;
    exit when cardinality(picked) = max_rows or bytes >= max_bytes;
  end loop;
  if cardinality(picked) = max_rows or bytes >= max_bytes
    or (outcome = 'waiting' and picked <> '{}')
  then
    outcome := 'more';
  end if;
  return next;
  -- The setting spares a page without an ordered queue the trigger restore_place.
  perform set_config('mesh.is_page_ordered', (exists (
    select from (select distinct name from mesh.requests where ctid = any(picked) offset 0) page
    where mesh.ordered_handlers(name) is not null))::text, true);
  return query delete from mesh.requests where ctid = any(picked)
    returning null::text, namespace, id, kind, name, value, options, called_at, seq;
end $$;

-- Locks and returns the first requests for these Jobs and unique keys, and the requests that must
-- be converted no later: the earliest with each unique key, which alone becomes a Job, and the
-- earlier ones of an ordered group. has_more marks a full page.
create or replace function mesh.lock_requests(jobs text, keys text, max_rows int, max_bytes int)
returns table (namespace text, id text, kind text, name text, value text, options text,
  "calledAt" bigint, seq bigint, has_more boolean)
language plpgsql :pinned_plans as $$
#variable_conflict use_column
begin
  for namespace, id, kind, name, value, options, "calledAt", seq in
    with asked as (select * from json_to_recordset(jobs::json) as job(namespace text, id text)),
    own as (select first.* from asked, lateral (
      select namespace, name, :request_key as job_key, :request_group as group_name, place
      from mesh.requests where namespace = asked.namespace and id = asked.id and kind = 'job'
      order by seq limit 1) first),
    asked_keys (handler, job_key) as (
      select work, "uniqueKey" collate "C"
      from json_to_recordset(keys::json) as key(work text, "uniqueKey" text)
      union
      select name, job_key from own),
    wanted as (
      select * from asked
      union
      select earliest.* from asked_keys, lateral (select namespace, id from mesh.requests
        where name = handler and :request_key = job_key
        order by seq limit 1) earliest
      union
      select earlier.*
      from (select namespace, name, group_name, max(place) as place from own
          where group_name is not null group by 1, 2, 3) last,
        unnest(mesh.ordered_handlers(last.name)) handler,
        lateral (select namespace, id from mesh.requests
          where name = handler and namespace = last.namespace
            and :request_group = last.group_name and place < last.place
          order by place limit max_rows) earlier)
    select namespace, id, kind, name, value, options, called_at, seq
    from mesh.requests
    where ctid = any(array(select found.ctid from wanted, lateral (
      select ctid from mesh.requests
      where namespace = wanted.namespace and id = wanted.id
      offset 0) found
      where mesh.is_requested(wanted.namespace, wanted.id)))
    order by seq
    for update
  loop
    max_rows := max_rows - 1;
    max_bytes := max_bytes - coalesce(octet_length(value), 0) - octet_length(options);
    has_more := max_rows <= 0 or max_bytes <= 0;
    return next;
    exit when has_more;
  end loop;
end $$;

-- Deletes the requests that repeat the unique key of a converted one, if an unfinished Job has that
-- key. Their own page could come after that Job has finished, and they would then run.
create or replace function mesh.drop_duplicate_requests(converted text, max_rows int)
returns void language plpgsql :pinned_plans as $$
begin
  delete from mesh.requests where ctid = any(array(
    select duplicate.ctid
    from (select distinct name as handler, :request_key collate "C" as job_key
        from json_to_recordset(converted::json) as request(namespace text, name text, options text)
      ) keys,
      lateral (select from mesh.jobs
        where work = handler and unique_key = job_key and status in ('pending', 'running')
        limit 1) holder,
      lateral (select ctid from mesh.requests where name = handler and :request_key = job_key
        for update skip locked) duplicate
    limit max_rows));
end $$;

-- Postpones one Job's requests by delay_ms, so that all others are converted first. Returns false
-- if a worker is taking requests.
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
