import { hasControls } from "../sql/job-statements.ts";
import type { QueueStatements } from "../sql/queue.ts";

// SQLite has no dead rows, so these statements ignore the cursor. The rowid is the enqueue order.

const LANE = `mesh_jobs indexed by mesh_jobs_queue
  where work = i."work" and due_at is not null and worker is null and lane = 'fifo'`;

const HAS_CONTROLS = hasControls((name) => `mesh_${name}`);

const firstDue = (lane: string): string => `(
  select min(due_at) from mesh_jobs indexed by mesh_jobs_queue
  where work = i."work" and due_at is not null and worker is null and lane = '${lane}')`;

const PICKED = `select rowid from ${LANE}
    and due_at <= $3 and (reserved_until is null or reserved_until <= $2)
  order by due_at, rowid
  limit case when ${HAS_CONTROLS} or ${firstDue("sorted")} is not null then 0 else i."quota" end`;

/** Each statement runs once per lane; `QueueStatements` explains the parameters. */
export const QUEUE_STATEMENTS: QueueStatements = {
  heads: `select i."work" as work, 0 as seq,
    ${HAS_CONTROLS} as has_controls,
    ${firstDue("sorted")} as sorted_at,
    ${firstDue("delayed")} as delayed_at,
    (select reserved_until from ${LANE} order by due_at, rowid limit 1) as reserved_until,
    (select due_at from ${LANE} and (reserved_until is null or reserved_until <= $2)
      order by due_at limit 1) as due_at`,

  claim: `update mesh_jobs
    set version = version + 1,
      status = 'running',
      worker = $5,
      claimed_at = $3,
      lease_expires_at = $4,
      due_at = null,
      reserved_until = null
    where rowid in (${PICKED})
    returning namespace, id, version, work, spec, run, history, schedule_uid, created_at,
      wake_at, created_at as due_at, rowid as seq`,

  reserve: `update mesh_jobs
    set version = version + 1,
      reserved_until = $4,
      was_abandoned = was_abandoned or reserved_until is not null
    where rowid in (${PICKED})
    returning namespace, id, version, work, spec, run, history, schedule_uid, created_at,
      wake_at, was_abandoned, due_at, rowid as seq`,
};
