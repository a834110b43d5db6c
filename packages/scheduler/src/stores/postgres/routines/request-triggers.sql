-- When a request (a stored SQL call) of an ordered group is converted, gives its Job the sequence
-- number that the call drew, so that it goes before the Jobs enqueued since. Until then,
-- ordered_head holds those Jobs back. The trigger is deferred, because a conversion can delete a
-- request before it inserts the Job.
create or replace function mesh.restore_place() returns trigger
language plpgsql :pinned_plans as $$
begin
  :check_trigger_schema;
  if mesh.ordered_handlers(old.name) is null then
    return null;
  end if;
  -- The setting spares the triggers of the table, because no count or turn changes.
  perform set_config('mesh.claim_step', 'place', true);
  -- A place from before a restarted sequence was advanced says nothing of the order.
  update mesh.jobs set seq = old.place
  where namespace = old.namespace collate "default" and id = old.id collate "default"
    and version = 1 and seq - old.place between 1 and :seq_gap - 1;
  perform set_config('mesh.claim_step', '', true);
  return null;
end $$;

create constraint trigger restore_place_on_delete after delete on mesh.requests
deferrable initially deferred
for each row when (old.kind = 'job'
  and current_setting('mesh.is_page_ordered', true) is distinct from 'false')
execute function mesh.restore_place();
