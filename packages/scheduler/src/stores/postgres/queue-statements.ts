import type { Dialect } from "../sql/builder.ts";
import { hasControls } from "../sql/job-statements.ts";
import type { QueueStatements } from "../sql/queue.ts";
import { INDEX_ORDER } from "./session.ts";

/** The statements on lanes; `QueueStatements` explains the parameters. */
export function queueStatements({ table }: Dialect): QueueStatements {
  const jobs = table("jobs");
  const firstDue = (lane: string): string => `(select due_at from ${jobs}
    where work = i.work and lane = '${lane}' and due_at >= i."dueAt" and worker is null
    order by due_at, seq limit 1)`;
  const lanes = `json_to_recordset($1::json)
    as i(work text, "dueAt" bigint, seq bigint, quota int)`;
  const inLane = "work = i.work and worker is null and lane = 'fifo'";
  const picked = `select next.* from ${lanes}, lateral (
      select ctid, due_at from ${jobs}
      where ${inLane}
        and (due_at, seq) >= (i."dueAt", i.seq) and due_at <= $3
        and (reserved_until is null or reserved_until <= $2)
      order by due_at, seq
      limit i.quota
      for update skip locked) next
    where not ${hasControls(table)} and ${firstDue("sorted")} is null`;
  return {
    heads: `select i.work, head.due_at, head.seq, first.reserved_until,
        ${hasControls(table)} as has_controls,
        ${firstDue("sorted")} as sorted_at,
        ${firstDue("delayed")} as delayed_at,
        extract(epoch from clock_timestamp() - statement_timestamp()) * 1000 as elapsed_ms
      from ${lanes}
      left join lateral (
        select due_at, seq, reserved_until from ${jobs}
        where ${inLane} and due_at is not null and (due_at, seq) >= (i."dueAt", i.seq)
        order by due_at, seq
        limit 1) first on true
      left join lateral (
        select due_at, seq from ${jobs}
        where ${inLane} and due_at is not null and (due_at, seq) >= (first.due_at, first.seq)
          and (reserved_until is null or reserved_until <= $2)
        order by due_at, seq
        limit 1) head on true
      ${INDEX_ORDER}`,

    claim: `with picked as materialized (${picked})
      update ${jobs} j
      set version = version + 1,
        status = 'running',
        worker = $5,
        claimed_at = $3,
        lease_expires_at = $4,
        due_at = null,
        reserved_until = null
      from picked
      where j.ctid = picked.ctid
      returning namespace, id, version, work, spec, run, history, schedule_uid, created_at,
        wake_at, picked.due_at, seq
      ${INDEX_ORDER}`,

    /** Changes no indexed column, so that PostgreSQL updates the row within its page (HOT). */
    reserve: `update ${jobs} j
      set version = version + 1,
        reserved_until = $4,
        was_abandoned = was_abandoned or reserved_until is not null
      where ctid = any(array(select ctid from (${picked}) picked))
      returning namespace, id, version, work, spec, run, history, schedule_uid, created_at,
        wake_at, nullif(was_abandoned, false) as was_abandoned, j.due_at, seq
      ${INDEX_ORDER}`,
  };
}

/** Takes the lock named $1 until commit. Its pinned plans hold for the rest of the transaction. */
export const LOCK_HANDLER = `select pg_try_advisory_xact_lock(hashtextextended($1, 0)) as is_locked
  ${INDEX_ORDER}`;

/** Waits for the locks named in the JSON array $1, and holds them until commit. */
export const AWAIT_HANDLERS = `select count(pg_advisory_xact_lock(hashtextextended(name, 0)))
  from json_array_elements_text($1::json) name`;
