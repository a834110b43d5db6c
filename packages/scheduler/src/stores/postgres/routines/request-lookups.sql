-- What other statements must know of the requests of public-calls.sql. The functions are stable, so
-- they use their caller's snapshot, in which a conversion has either happened or not.
-- The keys of requests and of jobs differ in their collation, and an index serves only its own.

-- Whether a lookup must convert requests for this Job first. Postponed ones cannot be converted.
create or replace function mesh.is_requested(job_namespace text, job_id text)
returns boolean language plpgsql stable :pinned_plans as $$
begin
  return (select retry_at <= date_part('epoch', statement_timestamp()) * 1000 from mesh.requests
    where namespace = job_namespace collate "C" and id = job_id collate "C"
    order by kind, seq limit 1) is true;
end $$;

-- Whether a lookup must first convert a request (a stored SQL call) with this unique key.
create or replace function mesh.is_key_requested(handler text, job_key text)
returns boolean language plpgsql stable :pinned_plans as $$
begin
  return (select retry_at <= date_part('epoch', statement_timestamp()) * 1000 from mesh.requests
    where name = handler collate "default" and :request_key = job_key collate "C"
    order by seq limit 1) is true;
end $$;

-- All handlers of the given handler's queue if that queue is ordered, or else null. A handler that
-- no worker has declared yet counts as ordered, because it may turn out to be.
create or replace function mesh.ordered_handlers(handler text)
returns text[] language plpgsql stable as $$
declare
  own record;
begin
  select h.queue, coalesce(q.override, q.limits, '{}')::jsonb @> '{"ordered": true}' as is_ordered
  into own
  from mesh.handlers h join mesh.handlers q on q.work = coalesce(h.queue, h.work)
  where h.work = handler collate "default";
  return case when not own.is_ordered then null
    when own.queue is null then array[handler]
    else array(select work from mesh.handlers where queue = own.queue) end;
end $$;

-- The first request of a group, if it goes before the Job with this seq or there is no such Job.
-- A group's key is a hash of four digits, a colon, the namespace, a slash and the name: see
-- model/flow-keys.ts. The requests without a group have no index by place, which would slow every
-- plain call, so for them it returns the earlier request that is due first.
create or replace function mesh.earlier_request(
  handlers text[], of_group text, job_seq bigint, out id text, out due_at bigint)
language plpgsql stable :pinned_plans as $$
#variable_conflict use_column
declare
  slash constant int := strpos(of_group, '/');
begin
  if of_group = '' then
    select first.id, first.due into id, due_at from unnest(handlers) handler, lateral (
      select id, :request_due_at as due from mesh.requests
      where kind = 'job' and name = handler collate "default"
        and place < coalesce(job_seq, 9223372036854775807) and :request_group is null
      order by :request_due_at, seq limit 1) first
    limit 1;
    return;
  end if;
  select first.id, first.due into id, due_at from unnest(handlers) handler, lateral (
    select id, :request_due_at as due, place from mesh.requests
    where name = handler collate "default"
      and namespace = substr(of_group, 6, greatest(0, slash - 6)) collate "C"
      and :request_group = substr(of_group, slash + 1) collate "default"
      and place < coalesce(job_seq, 9223372036854775807)
    order by place limit 1) first
  order by place limit 1;
end $$;

-- Counts the Jobs that the requests will become, by handler, group and whether they are due. It
-- reads each handler's first requests by due time, and estimates the others from a sample.
create or replace function mesh.requested_jobs(at bigint)
returns table (namespace text, work text, group_name text, is_due boolean, due_at bigint,
  count bigint, is_estimate boolean)
language plpgsql stable :pinned_plans as $$
#variable_conflict use_column
declare
  sample_pages constant int := 500;
  handler text := '';
  handlers text[];
  max_rows int;
  share float8;
begin
  loop
    select name into handler from mesh.requests where kind = 'job' and name > handler
    order by name limit 1;
    exit when not found;
    handlers := handlers || handler;
  end loop;
  if handlers is null then
    return;
  end if;
  max_rows := greatest(200, 10000 / cardinality(handlers));
  share := least(1, sample_pages / (1.0 + pg_relation_size(to_regclass(:requests_table)) / 8192));
  return query
  with first as materialized (
    select page.* from unnest(handlers) one, lateral (
      select namespace, id, name, options, seq, called_at, :request_due_at as due
      from mesh.requests where kind = 'job' and name = one
      order by :request_due_at, seq limit max_rows) page),
  last as materialized (
    select name, max(array[due, seq]) as position from first
    group by name having count(*) = max_rows),
  sample as materialized (
    select namespace, id, name, options, seq, called_at, :request_due_at as due
    from mesh.requests tablesample system (100 * share) repeatable (0)
    where kind = 'job' and exists (select from last)),
  weighted as (
    select *, 1 as weight, false as is_sampled from first
    union all
    select sample.*, 1 / share, share < 1 from last join sample using (name)
    where array[due, seq] > position)
  -- The caller's estimate of the clock can be behind the time of a call that has been committed.
  select namespace, name, :request_group, due <= greatest(at, called_at),
    least(at, min(due))::bigint, sum(weight)::bigint, bool_or(is_sampled)
  from weighted
  where options = '{}' or not mesh.is_duplicate(
    namespace, case when options::jsonb ->> 'id' is not null then id end, name, :request_key, seq, at)
  group by 1, 2, 3, 4;
end $$;

-- Whether a Job or an earlier request has the id or the unique key. An expired Job holds no id.
create or replace function mesh.is_duplicate(
  job_namespace text, job_id text, handler text, job_key text, request_seq bigint, at bigint)
returns boolean language plpgsql stable as $$
begin
  if job_id is not null then
    if exists (select from mesh.jobs
      where namespace = job_namespace collate "default" and id = job_id collate "default"
        and (status in ('pending', 'running') or coalesce(wake_at > at, true)))
      or exists (select from mesh.requests
        where namespace = job_namespace and id = job_id and kind = 'job' and seq < request_seq)
    then
      return true;
    end if;
  end if;
  if job_key is null then
    return false;
  end if;
  return exists (select from mesh.jobs
      where work = handler collate "default" and unique_key = job_key
        and status in ('pending', 'running'))
    or exists (select from mesh.requests
      where name = handler collate "default" and :request_key = job_key and seq < request_seq);
end $$;
