import { FOREVER } from "@mesh/views";
import { LEASE, sameKeyAheadOf, TAKEN, WAITING } from "../sql/claim-statements.ts";
import { SQLITE_DIALECT } from "./dialect.ts";

// The statements of a `QueueTransaction`. Every queue is a list of handlers: `members` is all of
// them and `works` some, as JSON. With an order and a limit, SQLite leaves the index range of each
// handler once it has enough rows.
//
// A group with due Jobs has one row in `mesh_turns`: ready (0, in the order of the rowid), or
// blocked until a time or for ever. Triggers make it ready when it may have become able to start.

const WORKS = '(select value from json_each(i."works"))';
const MEMBERS = '(select value from json_each(i."members"))';
const FREE_AT = "max(due_at, coalesce(reserved_until, 0))";
const IS_UNRESERVED = 'coalesce(reserved_until <= i."expiredBy", true)';
const IS_FIRST_OF_KEY = `(debounce_key is null or (${sameKeyAheadOf(SQLITE_DIALECT)}) is null)`;
const IS_STARTABLE = `due_at <= i."now" and ${IS_UNRESERVED} and ${IS_FIRST_OF_KEY}`;

/** The Jobs `c` that a group offers to these handlers. */
type Offered = (works: string, groupKey: string) => string;

const sorted: Offered = (works, groupKey) => `from mesh_jobs c indexed by mesh_jobs_sorted
  where c.work in ${works} and group_key = ${groupKey} and lane = 'sorted' and ${WAITING}`;

const orderedHead: Offered = (works, groupKey) => `from mesh_jobs c
  where +c.work in ${works} and rowid = (select rowid from mesh_jobs c indexed by mesh_jobs_ordered
    where c.work in ${MEMBERS} and group_key = ${groupKey} and group_key <> '' and ${WAITING}
    order by rowid limit 1)`;

const inLane = (lane: string): string => `from mesh_jobs c indexed by mesh_jobs_queue
  where c.work in ${WORKS} and lane = '${lane}' and ${WAITING}`;

/** `octet_length`, from SQLite 3.43 on, measures a large input without reading it. */
export function pickStatements(hasOctetLength: boolean) {
  const candidate = `work, group_key as "groupKey", priority, due_at as "dueAt", rowid as seq,
    ${hasOctetLength ? "octet_length(spec)" : "length(cast(spec as blob))"} as bytes`;
  const ofGroups = (offered: Offered) => ({
    turns: `select group_key from mesh_turns t
      where work = i."queue" and ready_at = 0 and (i."works" = i."members" or group_key = ''
        or exists (select 1 ${offered(WORKS, "t.group_key")} and ${IS_STARTABLE})
        or not exists (select 1 ${offered(MEMBERS, "t.group_key")} and ${IS_STARTABLE}))
      order by rowid limit i."limit"`,

    firstJobs: `select ${candidate} ${offered(WORKS, 'i."groupKey"')} and ${IS_STARTABLE}
      order by priority desc, due_at, rowid limit i."limit"`,

    blockTurn: `insert into mesh_turns (work, group_key, ready_at)
      select i."queue", i."groupKey", min(${FOREVER}, coalesce(i."readyAt",
        (select min(${FREE_AT}) ${offered(MEMBERS, 'i."groupKey"')} and ${IS_FIRST_OF_KEY}),
        ${FOREVER}))
      where i."groupKey" <> '' and exists (select 1 ${sorted(MEMBERS, 'i."groupKey"')})`,
  });
  return {
    byPriority: ofGroups(sorted),
    inOrder: ofGroups(orderedHead),
    firstPlainJobs: `select ${candidate} ${inLane("fifo")}
        and due_at <= i."now" and ${IS_UNRESERVED}
      order by due_at, rowid limit i."limit"`,
  };
}

/** $1 is the rowids as JSON, and the rest as in `LEASE`. */
const hold = (changes: string): string => `update mesh_jobs set version = version + 1, ${changes}
  where rowid in (select value from json_each($1))
  returning ${TAKEN}, rowid as "seq"`;

const nextGroup = (work: string, groupKey: string): string => `(
  select rowid from mesh_jobs indexed by mesh_jobs_sorted
  where work = ${work} and group_key > ${groupKey} and lane = 'sorted' and ${WAITING}
  order by group_key limit 1)`;
const nextWork = (work: string): string => `(
  select rowid from mesh_jobs indexed by mesh_jobs_sorted
  where work > ${work} and lane = 'sorted' and ${WAITING}
  order by work, group_key limit 1)`;

export const CLAIM = {
  /** A shared queue has a record too, and Jobs may have named it before it was declared. */
  members: `select work from mesh_handlers h
    where queue = $1
      and (not is_queue_only
        or exists (select 1 from mesh_jobs where work = h.work and ${WAITING}))`,

  workers: "select id, works, concurrency from mesh_workers where expires_at > $1",

  leases: `select work, worker from mesh_jobs indexed by mesh_jobs_leases
    where lease_expires_at is not null`,

  promoteTurns: `insert or replace into mesh_turns (work, group_key, ready_at)
    select work, group_key, 0 from mesh_turns
    where work = i."queue" and ready_at between 1 and i."now"
    order by ready_at limit i."limit"`,

  addUngroupedTurn: `insert or ignore into mesh_turns (work, group_key, ready_at)
    values (i."queue", '', 0)`,

  moveTurn: `insert or replace into mesh_turns (work, group_key, ready_at)
    values (i."queue", i."groupKey", 0)`,

  removeTurn: `delete from mesh_turns where work = i."queue" and group_key = i."groupKey"`,

  lease: hold(LEASE),

  reserve: hold("reserved_until = $4, was_abandoned = was_abandoned or reserved_until is not null"),

  /** The first Job is free when its reservation ends. The first unreserved one may be earlier. */
  outlook: `select min(at) as at,
      exists (select 1 from mesh_turns where work = i."queue") as has_turns
    from (select (select ${FREE_AT} ${inLane("fifo")} order by due_at, rowid limit 1) as at
      union all select (select due_at ${inLane("fifo")} and ${IS_UNRESERVED}
        order by due_at limit 1)
      union all select (select due_at ${inLane("delayed")} order by due_at limit 1)
      union all select min(${FREE_AT}) ${sorted(WORKS, "''")} and ${IS_FIRST_OF_KEY}
      union all select min(ready_at) from mesh_turns
        where work = i."queue" and ready_at between 1 and ${FOREVER - 1})`,

  /** The next $3 groups with due Jobs after the handler $1 and group $2. $4 is now. */
  nextGroups: `with recursive found(address, n) as (
      select coalesce(${nextGroup("$1", "$2")}, ${nextWork("$1")}), 1
      union all
      select coalesce(${nextGroup("j.work", "j.group_key")}, ${nextWork("j.work")}), n + 1
      from found join mesh_jobs j on j.rowid = address where n < $3)
    select j.work, j.group_key as "groupKey", h.queue,
      j.group_key <> '' and not exists (select 1 from mesh_turns
        where work = coalesce(h.queue, j.work) and group_key = j.group_key and +ready_at <= $4
      ) as "lacksTurn"
    from found
    join mesh_jobs j on j.rowid = address
    left join mesh_handlers h on h.work = j.work`,
};
