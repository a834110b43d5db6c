-- The two functions that applications call: see docs/library/sql.md. Their names, arguments and
-- results never change. They check names, types and sizes, and write a request. The conversion
-- applies all other rules: see jobs/requests.ts. No block catches an error, which needs a
-- subtransaction.

create or replace function :schema.enqueue(
  work text, input jsonb default null, options jsonb default '{}')
returns text language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
  checked constant jsonb := mesh.checked_options(options, array[
    'id', 'namespace', 'group', 'priority', 'startAt', 'delaySeconds', 'unique', 'backoffLimit',
    'backoff', 'failurePolicy', 'countsLost', 'activeDeadlineSeconds', 'attemptDeadlineSeconds',
    'ttlSecondsAfterFinished', 'ttlSecondsAfterSucceeded', 'ttlSecondsAfterFailed']);
  -- Ascending ids are appended to the primary key instead of being scattered over it.
  job_id constant text := coalesce(checked ->> 'id',
    to_hex((date_part('epoch', clock_timestamp()) * 1e6)::bigint)
      || left(gen_random_uuid()::text, 8));
begin
  perform mesh.check_name('work', work, 500);
  if checked ?& array['startAt', 'delaySeconds'] then
    raise invalid_parameter_value using message = 'delaySeconds cannot be combined with startAt',
      hint = 'Remove one of them: both set the earliest start.';
  end if;
  if input @? 'strict $.**{33 to last}' then
    raise program_limit_exceeded using message = 'input is nested more than 32 levels deep',
      hint = 'Flatten it, or pass it as a string.';
  end if;
  if checked ? 'id' then
    perform mesh.check_id(coalesce(checked ->> 'namespace', 'default'), job_id, work);
  end if;
  -- The limit of 256 KiB for a Job includes its options.
  perform mesh.add_request('job', job_id, work, mesh.checked_size('input', input, 255), checked);
  return job_id;
end $$;

create or replace function :schema.send(
  job_id text, name text, value jsonb default null, options jsonb default '{}')
returns void language plpgsql security definer set search_path = pg_catalog, pg_temp
:pinned_plans as $$
declare
  checked constant jsonb := mesh.checked_options(options, array['namespace', 'idempotencyKey']);
  job_namespace constant text := coalesce(checked ->> 'namespace', 'default');
  job record;
begin
  perform mesh.check_name('job_id', job_id, 500), mesh.check_name('name', name, 200);
  -- One snapshot, because a worker may be turning the request into the Job.
  select j.status, j.created_at, exists (select from mesh.requests r
      where r.namespace = job_namespace and r.id = job_id and r.kind = 'job') as is_requested
  into job
  from (select) one left join mesh.jobs j on j.namespace = job_namespace and j.id = job_id;
  if job.is_requested or job.status in ('pending', 'running') then
    perform mesh.check_mailbox(job_namespace, job_id, job.created_at,
      name || chr(10) || (checked ->> 'idempotencyKey'));
    perform mesh.add_request(
      'message', job_id, name, mesh.checked_size('value', value, 64), checked);
  elsif job.status is null then
    raise no_data_found using message = format('there is no Job %s in %s', job_id, job_namespace),
      hint = 'Check the id and the namespace. The duplicate of a unique key never becomes a Job.';
  elsif not exists (select from mesh.job_data m
    where m.namespace = job_namespace and m.id = job_id and m.created_at = job.created_at
      and m.kind = 'message' and m.name = send.name || chr(10) || (checked ->> 'idempotencyKey'))
  then
    raise object_not_in_prerequisite_state using
      message = format('the message %s was not sent to %s: the Job has finished', name, job_id),
      hint = 'Send messages only to a Job that is pending or running.';
  end if;
end $$;

-- Raises an error if the id belongs to a Job of another handler that has not expired.
create or replace function mesh.check_id(job_namespace text, job_id text, job_work text)
returns void language plpgsql
:pinned_plans as $$
declare
  owner constant text := coalesce(
    (select work from mesh.jobs where namespace = job_namespace and id = job_id
      and (status in ('pending', 'running')
        or wake_at > date_part('epoch', clock_timestamp()) * 1000 is not false)),
    (select name from mesh.requests
      where namespace = job_namespace and id = job_id and kind = 'job' order by seq limit 1));
begin
  if owner <> job_work then
    raise unique_violation using
      message = format('no Job for %s was enqueued, because %s is a Job of %s',
        job_work, job_id, owner),
      hint = 'All handlers share one set of ids, so add a prefix.';
  end if;
end $$;

-- Raises an error if the Job has as many unread messages as it may, unless the new one repeats an
-- idempotencyKey. entry_name is that of the new message in job_data, or null without such a key.
create or replace function mesh.check_mailbox(
  job_namespace text, job_id text, job_created_at bigint, entry_name text)
returns void language plpgsql as $$
begin
  if (select count(*) filter (where is_unread) >= :max_unread
      and bool_or(name = entry_name) is not true
    from (select name, bool_and(is_unread) as is_unread
      from (select name collate "C", value <> '' as is_unread from mesh.job_data
        where namespace = job_namespace and id = job_id and created_at = job_created_at
          and kind = 'message'
        union all
        select name || chr(10) || coalesce(options::jsonb ->> 'idempotencyKey', chr(10) || seq), true
        from mesh.requests
        where namespace = job_namespace and id = job_id and kind = 'message') sent
      group by name) messages)
  then
    raise program_limit_exceeded using
      message = format('no message was sent to %s: a Job can have at most %s unread messages',
        job_id, :max_unread),
      hint = 'Send it once some were received.';
  end if;
end $$;

-- Stores a request, and notifies the workers. The number in the notification, from which workers
-- compute which of them acts, is the transaction's id. So all notifications of one transaction are
-- equal, and PostgreSQL merges them.
create or replace function mesh.add_request(
  kind text, job_id text, name text, value text, options jsonb)
returns void language plpgsql as $$
begin
  insert into mesh.requests (namespace, id, kind, name, value, options, called_at)
  values (coalesce(options ->> 'namespace', 'default'), job_id, kind, name, value,
    (options - 'namespace')::text, floor(date_part('epoch', clock_timestamp()) * 1000));
  perform pg_notify(:channel,
    format('jobs -.%s %s', pg_current_xact_id(), json_build_array(:has_requests)));
end $$;

-- The options without those that are null, with startAt in epoch milliseconds, and with the digest
-- of a long unique key.
create or replace function mesh.checked_options(given jsonb, allowed text[])
returns jsonb language plpgsql as $$
declare
  options jsonb := coalesce(nullif(given, 'null'), '{}');
  name text;
  value jsonb;
  number numeric;
  wanted text;
begin
  if options = '{}' then
    return options;
  elsif jsonb_typeof(options) <> 'object' then
    raise invalid_parameter_value using
      message = format('options must be a JSON object, found %s', left(options::text, 60)),
      hint = 'Build it with jsonb_build_object.';
  end if;
  for name, value in select * from jsonb_each(options) loop
    if name <> all(allowed) then
      raise invalid_parameter_value using
        message = format('unknown option %s', to_json(left(name, 60))),
        hint = format('Use one of %s.', array_to_string(allowed, ', '));
    end if;
    continue when value = 'null';
    number := case jsonb_typeof(value) when 'number' then value::numeric end;
    wanted := mesh.unmet_rule(
      name, value, number, case jsonb_typeof(value) when 'string' then value #>> '{}' end);
    if wanted is not null then
      raise invalid_parameter_value using
        message = format('%s must be %s, found %s', name, wanted, left(value::text, 60)),
        hint = case when name = 'startAt' then 'Pass a timestamptz, or use delaySeconds.'
          when number is not null and wanted like 'a string%' then 'Cast it to text.'
          else 'Correct the option, or leave it out.' end;
    end if;
    if name = 'startAt' then
      options := options || jsonb_build_object(name, floor(coalesce(number,
        date_part('epoch', (case when number is null then value #>> '{}' end)::timestamptz)::numeric
          * 1000)));
    end if;
  end loop;
  -- As storedKey in model/flow-keys.ts. An index cannot compute this: convert_to is not immutable.
  if octet_length(convert_to(options ->> 'unique', 'UTF8')) > :max_stored_key_bytes then
    options := options || jsonb_build_object(
      'digest', encode(sha256(convert_to(options ->> 'unique', 'UTF8')), 'hex'));
  end if;
  return jsonb_strip_nulls(options);
end $$;

-- Returns the rule that an option's value breaks, or null if the value is valid. `number` and
-- `string` are the value as that type, or null if it has another type.
create or replace function mesh.unmet_rule(name text, value jsonb, number numeric, string text)
returns text language plpgsql immutable as $$
declare
  is_met boolean;
  rule text;
begin
  case
  when name = 'unique' then
    is_met := length(string) between 1 and 4096 and string !~ '[[:cntrl:]]';
    rule := 'a string of 1 to 4096 characters, without control characters';
  when name in ('id', 'group', 'idempotencyKey') then
    is_met := length(string) between 1 and 200 and string !~ '[[:cntrl:]]';
    rule := 'a string of 1 to 200 characters, without control characters';
  when name = 'namespace' then
    is_met := length(string) <= 63 and string ~ '^[a-z0-9]([a-z0-9-]*[a-z0-9])?$';
    rule := '1 to 63 lower-case letters, digits and inner hyphens';
  when name = 'priority' then
    is_met := number = trunc(number) and number between -2147483648 and 2147483647;
    rule := 'a whole number from -2147483648 to 2147483647';
  when name = 'backoffLimit' then
    is_met := number = trunc(number) and number between 0 and 10000;
    rule := 'a whole number from 0 to 10000';
  when name = 'startAt' then
    -- A smaller number is a duration, or epoch seconds.
    is_met := number between 1e10 and 253402300799999 or string ~ ('^[0-9]{4}-[0-9]{2}-[0-9]{2}[T ]'
      || '[0-9]{2}:[0-9]{2}(:[0-9]{2}([.][0-9]+)?)? ?(Z|[+-][0-9]{2}(:?[0-9]{2}){0,2})$');
    rule := 'epoch milliseconds, or a time with its offset such as 2026-12-17T01:00Z';
  when name = 'countsLost' then
    is_met := jsonb_typeof(value) = 'boolean';
    rule := 'true or false';
  when name in ('backoff', 'failurePolicy') then
    is_met := jsonb_typeof(value) = 'object' and octet_length(value::text) <= 65536;
    rule := 'an object of at most 64 KiB';
  when name = 'attemptDeadlineSeconds' then
    is_met := abs(number) <= 1e9 and number <> 0;
    rule := 'a number of seconds up to 1000000000, other than 0';
  else
    is_met := abs(number) <= 1e9;
    rule := 'a number of seconds up to 1000000000';
  end case;
  return case when is_met is not true then rule end;
end $$;

create or replace function mesh.check_name(argument text, name text, max_length int)
returns void language plpgsql as $$
begin
  if (length(name) between 1 and max_length and name !~ '[[:cntrl:]]') is not true then
    raise invalid_parameter_value using
      message = format('%s must be a string of 1 to %s characters, without control characters, '
        || 'found %s', argument, max_length, coalesce(to_json(left(name, 60))::text, 'null')),
      hint = 'Check the order of the arguments.';
  end if;
end $$;

-- Returns the value as text, or raises an error if that exceeds max_kib.
create or replace function mesh.checked_size(argument text, value jsonb, max_kib int)
returns text language plpgsql as $$
declare
  serialized constant text := value::text;
begin
  if octet_length(serialized) > max_kib * 1024 then
    raise program_limit_exceeded using
      message = format('%s has %s KiB, at most %s are allowed',
        argument, ceil(octet_length(serialized) / 1024.0), max_kib),
      hint = 'Store it elsewhere and pass its key.';
  end if;
  return serialized;
end $$;
