-- The table requests has the calls of enqueue and send that releases up to 0.5.0 stored for a worker
-- to convert. This trigger makes each a Job or a message: those that the migration finds, and those
-- that wait for its locks. It refuses none, and the table stays empty.
create or replace function mesh.perform_request() returns trigger language plpgsql as $$
declare
  options constant jsonb := new.options::jsonb - 'digest';
  value constant jsonb := mesh.with_exact_numbers(new.value::jsonb);
begin
  :check_trigger_schema;
  if new.kind = 'job' then
    if work <> new.name from mesh.add_job(new.namespace collate "default",
      new.id collate "default", new.name, value, options, new.called_at, new.place)
    then
      raise warning 'no Job for % was enqueued, because % is a Job of another handler',
        new.name, new.id;
    end if;
    return null;
  end if;
  -- The default key is the one that an interrupted conversion has used.
  perform mesh.add_message(new.namespace collate "default", new.id collate "default", created_at,
    new.name, value, coalesce(options ->> 'idempotencyKey', format(e'\n%s.%s', new.called_at, new.seq)),
    new.called_at)
  from mesh.jobs where namespace = new.namespace collate "default" and id = new.id collate "default";
  if not found then
    raise warning 'the message % was not sent, because there is no Job %', new.name, new.id;
  end if;
  return null;
end $$;

create trigger perform_before_insert before insert on mesh.requests
for each row execute function mesh.perform_request();

-- A logical replica leaves its requests to the publisher's migration, whose Jobs it will receive.
with stored as (delete from mesh.requests r
  where not exists (select from pg_subscription_rel where srrelid = r.tableoid) returning *)
insert into mesh.requests select * from stored order by seq;
