-- The writes of enqueue and send in public-calls.sql. They compute only what the indexes and
-- retention read, and system/sql-law.prop.test.ts holds that equal to recordOfJob. The rest of a
-- spec is added when it is read: see parseSpec in model/spec.ts.

-- Inserts a Job, and returns it, or the Job that already has its id or unique key. `options` are
-- checked, and `place` is the Job's seq if it has drawn one.
create or replace function mesh.add_job(job_namespace text, job_id text, job_work text,
  input jsonb, options jsonb, called_at bigint, place bigint, out id text, out work text)
language plpgsql as $$
#variable_conflict use_variable
declare
  -- Null if no worker has declared the handler, so that the first one adds the defaults.
  defaults constant jsonb := (select coalesce(h.defaults, '{}')::jsonb - 'hasOnFailed' - 'hasUndo'
    from mesh.handlers h where h.work = job_work and not h.is_queue_only);
  spec jsonb := coalesce(defaults, '{}') || '{"given": []}';
  facts jsonb := case when defaults is not null then '{}'::jsonb
    when options ? 'backoffLimit' then '{"awaitsDefaults": "exceptBackoffLimit"}'
    else '{"awaitsDefaults": "all"}' end;
  created_at bigint := called_at;
  start_at bigint;
  group_key text;
  job_key text;
begin
  if options <> '{}' then
    spec := mesh.spec_of(options, coalesce(defaults, '{}'));
    start_at := coalesce(called_at + nullif(mesh.whole_ms(options -> 'delaySeconds'), 0),
      (options -> 'startAt')::bigint);
    if spec -> 'activeDeadlineSeconds' = '0' or spec -> 'attemptDeadlineSeconds' = '0' then
      -- As expiredStart in jobs/enqueue.ts.
      spec := spec || '{"activeDeadlineSeconds": 1}' || case spec -> 'attemptDeadlineSeconds'
        when '0' then jsonb '{"attemptDeadlineSeconds": 1}' else '{}' end;
      created_at := called_at - 1000;
      start_at := called_at;
      options := options - 'unique';
    elsif start_at > called_at and spec ? 'activeDeadlineSeconds' then
      spec := spec || jsonb_build_object('activeDeadlineSeconds',
        (spec -> 'activeDeadlineSeconds')::bigint + (start_at - called_at + 999) / 1000);
    end if;
    if options ->> 'id' ~ '-[0-9]{12}(s[0-9]{2})?$' then
      spec := jsonb_set(spec, '{unchecked}',
        coalesce(spec -> 'unchecked', '{}') || jsonb_build_object('id', job_id));
      -- The Job fails at its start, and must not displace the schedule's run until then.
      if exists (select from mesh.schedules s where s.namespace = job_namespace
        and s.name = substring(job_id from :run_id_pattern) and s.deleted_at is null)
      then
        job_id := mesh.new_id();
        options := options - 'unique';
      end if;
    end if;
    facts := facts || jsonb_strip_nulls(jsonb_build_object('startAt', start_at,
      'unique', options -> 'unique', 'uid', case when options ? 'id' then mesh.new_id() end));
    group_key := mesh.group_key(job_namespace || '/' || (options ->> 'group'));
    job_key := mesh.unique_key(job_namespace, options ->> 'unique');
  end if;
  -- The loop repeats if the Job that holds the id has expired, or the one with the key has ended.
  for round in 1 .. 20 loop
    insert into mesh.jobs (namespace, id, version, work, status, spec, run, created_at, due_at,
      wake_at, lane, group_key, priority, unique_key, seq)
    values (job_namespace, job_id, 1, job_work, 'pending',
      (spec || case when input is null then jsonb_build_object('work', job_work)
        else jsonb_build_object('work', job_work, 'input', input) end)::text,
      nullif(facts, '{}')::text, created_at, greatest(created_at, start_at),
      created_at + (spec -> 'activeDeadlineSeconds')::bigint * 1000,
      case when group_key is null and coalesce(spec -> 'priority', '0') = '0' then 'fifo'
        when start_at > created_at then 'delayed' else 'sorted' end,
      coalesce(group_key, ''), coalesce((spec -> 'priority')::int, 0), job_key,
      coalesce(place, nextval(:jobs_sequence)))
    on conflict do nothing;
    if found then
      id := job_id;
      work := job_work;
      perform mesh.notify_workers(job_work);
      return;
    end if;
    continue when mesh.remove_expired(job_namespace, job_id);
    select * into id, work from mesh.existing_job(job_namespace, job_id, job_work, job_key);
    if found then
      return;
    end if;
  end loop;
  raise serialization_failure using hint = 'Repeat the transaction.',
    message = 'the Job that holds an id or unique key keeps changing';
end $$;

-- The Job with this id, or else the unfinished one with this key.
create or replace function mesh.existing_job(
  job_namespace text, job_id text, job_work text, job_key text)
returns table (id text, work text) language plpgsql :pinned_plans as $$
begin
  return query select j.id, j.work from mesh.jobs j
    where j.namespace = job_namespace and j.id = job_id
    union all
    select j.id, j.work from mesh.jobs j
    where j.work = job_work and j.unique_key = job_key and j.status in ('pending', 'running')
    limit 1;
end $$;

-- The options of a Job's spec, over its handler's defaults. Durations are whole seconds, and 0 if
-- they have passed. The options that decide a retry are kept apart, for TypeScript to check.
create or replace function mesh.spec_of(options jsonb, defaults jsonb)
returns jsonb language plpgsql immutable as $$
declare
  spec jsonb := '{}';
  unchecked jsonb := '{}';
  given jsonb := '[]';
  field text;
begin
  foreach field in array :defaulted_fields loop
    continue when not options ? field;
    given := given || to_jsonb(field);
    if field in ('backoff', 'failurePolicy', 'countsLost') then
      unchecked := unchecked || jsonb_build_object(field, options -> field);
    elsif field like '%Seconds%' then
      spec := spec || jsonb_build_object(field, greatest(
        (mesh.whole_ms(options -> field) + 999) / 1000,
        (field like '%Deadline%' and options -> field > '0')::int));
    else
      spec := spec || jsonb_build_object(field, options -> field);
    end if;
  end loop;
  -- As overlapsOf in @mesh/jobs.
  if spec ? 'ttlSecondsAfterFinished' then
    defaults := defaults - 'ttlSecondsAfterSucceeded' - 'ttlSecondsAfterFailed';
  end if;
  if options -> 'attemptDeadlineSeconds' > defaults -> 'activeDeadlineSeconds' then
    defaults := defaults - 'activeDeadlineSeconds';
  end if;
  return defaults || spec || jsonb_build_object('given', given)
    || case when options ? 'group' then jsonb_build_object('group', options -> 'group') else '{}' end
    || case when unchecked <> '{}' then jsonb_build_object('unchecked', unchecked) else '{}' end;
end $$;

-- Seconds as whole milliseconds, as wholeMs in @mesh/jobs. 0 if they are null or negative.
create or replace function mesh.whole_ms(seconds jsonb) returns bigint language sql immutable as $$
  select greatest(0, ceil(seconds::numeric * 1000 - 0.001))::bigint
$$;

-- Ascending ids are appended to the primary key instead of being scattered over it.
create or replace function mesh.new_id() returns text language sql as $$
  select to_hex((date_part('epoch', clock_timestamp()) * 1e6)::bigint)
    || left(gen_random_uuid()::text, 8)
$$;

-- As groupKeyOf in model/flow-keys.ts, whose hash is over the UTF-16 code units of the name.
create or replace function mesh.group_key(name text) returns text language plpgsql strict as $$
declare
  bytes constant bytea := convert_to(name || ' ', 'UTF8');
  hash bigint := 2166136261;
  byte int;
  point int;
begin
  for i in 0 .. length(bytes) - 2 loop
    byte := get_byte(bytes, i);
    point := case when byte < 128 then byte when byte < 192 then point * 64 + byte - 128
      when byte < 224 then byte - 192 when byte < 240 then byte - 224 else byte - 240 end;
    continue when get_byte(bytes, i + 1) between 128 and 191;
    if point > 65535 then
      hash := (hash # (55232 + point / 1024)) * 16777619 % 4294967296;
      point := 56320 + point % 1024;
    end if;
    hash := (hash # point) * 16777619 % 4294967296;
  end loop;
  return lpad(to_hex(hash / 65536), 4, '0') || ':' || name;
end $$;

-- As flowColumns in model/flow-keys.ts. It fails without the index, which alone finds a duplicate.
create or replace function mesh.unique_key(job_namespace text, job_key text)
returns text language plpgsql strict as $$
declare
  bytes constant bytea := convert_to(job_key, 'UTF8');
  index constant regclass := :unique_index::text::regclass;
begin
  return 'unique:' || job_namespace || case when length(bytes) > :max_stored_key_bytes
    then '#' || encode(sha256(bytes), 'hex') else '/' || job_key end;
end $$;

-- Deletes the Job with this id if it has expired, and returns whether it did. A schedule's run,
-- and a Job that its parent or its undoing may read, are left to retention.
create or replace function mesh.remove_expired(job_namespace text, job_id text)
returns boolean language plpgsql :pinned_plans as $$
declare
  now_ms constant float8 := date_part('epoch', clock_timestamp()) * 1000;
  removed text;
begin
  delete from mesh.jobs c
  where c.namespace = job_namespace and c.id = job_id and c.status not in ('pending', 'running')
    and c.wake_at <= now_ms and not :is_kept_by_period
    and c.lease_expires_at is null and c.remote_state is null and c.schedule_uid is null
    and :parent_may_run is not true
    and (strpos(c.history, '"undo":{') > 0 and :dependent_may_run) is not true
  returning json_build_array(json_build_object('namespace', c.namespace, 'id', c.id,
    'status', replace(c.status, 'failed', 'expired'))) into removed;
  if not found then
    return false;
  end if;
  :remove_related;
  return true;
end $$;

-- As channelOf in stores/waits.ts, with the shortKey of model/stored-names.ts.
create or replace function mesh.message_channel(message_name text, call_key text)
returns text language plpgsql immutable as $$
declare
  bytes constant bytea := convert_to(call_key, 'UTF8');
  printable constant text := regexp_replace(call_key, e'[\x01-\x1f]', ' ', 'g');
begin
  if call_key is null then
    return message_name;
  elsif printable = call_key and length(bytes) <= :max_message_key_bytes then
    return message_name || chr(9) || call_key;
  end if;
  return message_name || chr(9) || left(printable, 40) || '... '
    || left(encode(sha256(bytes), 'hex'), 32);
end $$;

-- Stores a message, unless its channel has one with this idempotency key, which is new if null.
create or replace function mesh.add_message(job_namespace text, job_id text, job_created_at bigint,
  channel text, message jsonb, idempotency_key text, sent_at bigint)
returns void language plpgsql as $$
begin
  insert into mesh.job_data (namespace, id, created_at, kind, name, value, at)
  values (job_namespace, job_id, job_created_at, 'message',
    channel || chr(10) || coalesce(idempotency_key, chr(10) || mesh.new_id()),
    jsonb_build_object('value', message)::text, sent_at)
  on conflict do nothing;
  perform mesh.notify_workers(:has_notices);
end $$;

-- The number in a notification, from which workers compute which of them acts, is the transaction's
-- id. So the notifications of one transaction for one handler are equal, and PostgreSQL merges them.
create or replace function mesh.notify_workers(work text) returns void language sql as $$
  select pg_notify(:channel, format('jobs -.%s %s', pg_current_xact_id(), json_build_array(work)))
$$;

-- The value with a string of its digits for each number that JavaScript would change: an integer
-- beyond 2^53, and a decimal that is too large for a number.
create or replace function mesh.with_exact_numbers(value jsonb)
returns jsonb language plpgsql immutable strict as $$
begin
  if not value @? 'strict $.** ? (@ > 9007199254740992 || @ < -9007199254740992)' then
    return value;
  end if;
  return string_agg(case when token[1] !~ '^-?[0-9]' then token[1]
      when abs(token[1]::numeric) <= case when token[1] like '%.%'
        then 1.7976931348623157e308 else 9007199254740992 end then token[1]
      else '"' || token[1] || '"' end, '' order by place)::jsonb
    from regexp_matches(value::text, $token$"(?:[^"\\]|\\.)*"|-?[0-9.]+|[^"0-9-]+$token$, 'g')
      with ordinality tokens (token, place);
end $$;
