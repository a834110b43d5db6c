import type { Migration } from "./upgrade.ts";

/**
 * Moves each Job without a group to the back of its ordered queue, if it waits for a descendant
 * that is in such a queue too. It could otherwise hold back that descendant for ever.
 */
const MOVE_PARENTS_BACK = `update mesh_jobs set rowid = moved.place
  from (with recursive in_order as (
      select j.namespace, j.id, j.parent_id, j.rowid as seq
      from mesh_handlers h
      join mesh_handlers q on q.work = coalesce(h.queue, h.work)
      join mesh_jobs j on j.work = h.work
      where coalesce(q.override, q.limits) like '%"ordered":true%' and j.group_key = ''
        and (j.due_at is not null and j.worker is null or j.lease_expires_at is not null)),
    ancestors (namespace, id, height) as (
      select namespace, parent_id, 1 from in_order where parent_id is not null
      union
      select j.namespace, j.parent_id, height + 1
      from ancestors join mesh_jobs j using (namespace, id)
      where j.parent_id is not null and height < 100)
    select seq,
      (select max(rowid) from mesh_jobs) + row_number() over (order by max(height), seq) as place
    from ancestors join in_order using (namespace, id)
    group by seq) moved
  where mesh_jobs.rowid = moved.seq`;

/**
 * Adds `mesh_handlers.patch` for the limits that `setLimits` has named, and lets the Jobs without a
 * group run in order. The new index leaves out the lane `fifo`, so a plain Job is not in it.
 */
export const orderAndPatches: Migration = {
  statements: [
    "alter table mesh_handlers add column patch text",
    `create index mesh_jobs_ungrouped on mesh_jobs (work)
      where due_at is not null and worker is null and group_key = '' and lane <> 'fifo'`,
    MOVE_PARENTS_BACK,
  ],
};
