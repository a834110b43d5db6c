import type { PostgresMigration } from "./base/upgrade.ts";

/**
 * Adds `handlers.patch` for the limits that `setLimits` has named, and lets the Jobs without a
 * group run in order. The new index leaves out the lane `fifo`, so a plain Job is not in it.
 */
export const orderAndPatches = (schema: string): PostgresMigration => ({
  marker: "has_limit_patches",
  locks: ["handlers", "jobs"],
  statements: [
    `alter table ${schema}.handlers add column patch text`,
    `create index jobs_ungrouped on ${schema}.jobs (work, seq)
      where due_at is not null and worker is null and group_key = '' and lane <> 'fifo'`,
    moveParentsBack(schema),
    // An empty type whose existence shows that this migration was applied.
    `create type ${schema}.has_limit_patches as ()`,
  ],
});

/**
 * PL/pgSQL that moves each Job without a group to the back of its ordered queue, if it waits for a
 * descendant that is in such a queue too. It could otherwise hold back that descendant for ever.
 */
const moveParentsBack = (schema: string): string => `declare
      parent record;
    begin
      for parent in
        with recursive in_order as (
          select j.namespace, j.id, j.parent_id, j.seq
          from ${schema}.handlers h
          join ${schema}.handlers q on q.work = coalesce(h.queue, h.work)
          join ${schema}.jobs j on j.work = h.work
          where coalesce(q.override, q.limits) like '%"ordered":true%' and j.group_key = ''
            and (j.due_at is not null and j.worker is null or j.lease_expires_at is not null)),
        ancestors (namespace, id, height) as (
          select namespace, parent_id, 1 from in_order where parent_id is not null
          union
          select j.namespace, j.parent_id, height + 1
          from ancestors join ${schema}.jobs j using (namespace, id)
          where j.parent_id is not null and height < 100)
        select namespace, id from ancestors join in_order using (namespace, id)
        group by namespace, id, seq order by max(height), seq
      loop
        update ${schema}.jobs set seq = default
        where namespace = parent.namespace and id = parent.id;
      end loop;
    end`;
