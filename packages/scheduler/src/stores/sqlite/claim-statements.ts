import { FOREVER } from "@mesh/views";
import { IS_QUEUED, LEASE, sameKeyAheadOf, TAKEN } from "../sql/claim-statements.ts";
import { SQLITE_DIALECT } from "./dialect.ts";

// The statements of a `QueueTransaction`. Two parameters are JSON lists of handlers: `members` has
// all handlers of the queue, and `works` those that the claim is for. With an order and a limit,
// SQLite stops reading each handler's index range once it has enough rows.
//
// `mesh_turns` is the round-robin of groups, with one row (a "turn") for each group with due Jobs.
// `ready_at` is 0 for a ready group, and those are served in rowid order. Otherwise it is the time
// until which the group is blocked. Triggers make a group ready when it may be able to start a Job.
//
// In a shared queue, a worker that finds no Job of its own in a group "marks" the turn: it sets
// `only_for` to the handlers that do have a Job there, so that later claims skip the group. An
// empty list means unmarked, and the triggers empty it again. In a queue that is not shared it is
// null, which keeps the row out of the index `mesh_turns_by_handlers`.

const WORKS = '(select value from json_each(i."works"))';
const MEMBERS = '(select value from json_each(i."members"))';
const FREE_AT = "max(due_at, coalesce(reserved_until, 0))";
const IS_UNRESERVED = 'coalesce(reserved_until <= i."expiredBy", true)';
const IS_FIRST_OF_KEY = `(debounce_key is null or (${sameKeyAheadOf(SQLITE_DIALECT)}) is null)`;
const IS_STARTABLE = `due_at <= i."now" and ${IS_UNRESERVED} and ${IS_FIRST_OF_KEY}`;

/**
 * Builds the `from` and `where` clauses for a group's queued Jobs (alias `c`) of these handlers.
 */
type Offered = (works: string, groupKey: string) => string;

const sorted: Offered = (works, groupKey) => `from mesh_jobs c indexed by mesh_jobs_sorted
  where c.work in ${works} and group_key = ${groupKey} and lane = 'sorted' and ${IS_QUEUED}`;

const orderedHead: Offered = (works, groupKey) => `from mesh_jobs c
  where +c.work in ${works} and rowid = (select rowid from mesh_jobs c indexed by mesh_jobs_ordered
    where c.work in ${MEMBERS} and group_key = ${groupKey} and group_key <> '' and ${IS_QUEUED}
    order by rowid limit 1)`;

/**
 * Like `orderedHead`, for the Jobs without a group; it has no row while one of them holds a lease.
 * It reads the whole lane `fifo`, which `leaveFifo` keeps short.
 */
const UNGROUPED_HEAD = `from mesh_jobs c
  where +c.work in ${WORKS} and rowid = (select min(seq) from (
      select min(rowid) as seq from mesh_jobs indexed by mesh_jobs_queue
        where work in ${MEMBERS} and lane = 'fifo' and ${IS_QUEUED}
      union all
      select (select min(rowid) from mesh_jobs indexed by mesh_jobs_ungrouped
          where work = member.value and group_key = '' and lane <> 'fifo' and ${IS_QUEUED})
        from json_each(i."members") member))
    and not exists (select 1 from mesh_jobs indexed by mesh_jobs_leases
      where work in ${MEMBERS} and lease_expires_at is not null and group_key = '')`;

const inLane = (lane: string): string => `from mesh_jobs c indexed by mesh_jobs_queue
  where c.work in ${WORKS} and lane = '${lane}' and ${IS_QUEUED}`;

const READY_TURNS = `from mesh_turns t indexed by mesh_turns_by_handlers
  where work = i."queue" and ready_at = 0 and only_for is not null`;

/**
 * The values of `only_for` in the turns that this worker may serve: the empty list, which sorts
 * last, and each list that has one of `works`. It costs one index seek for each distinct list.
 */
const OWN_LISTS = `(with recursive lists(list) as (
    select '[]'
    union all
    select (select only_for ${READY_TURNS} and only_for < list order by only_for desc limit 1)
    from lists where list is not null)
  select list from lists
  where list = '[]' or exists (select 1 from json_each(list) where value in ${WORKS}))`;

const isForOthers = (offered: Offered): string => `(group_key <> ''
  and not exists (select 1 ${offered(WORKS, "t.group_key")} and ${IS_STARTABLE})
  and exists (select 1 ${offered(MEMBERS, "t.group_key")} and ${IS_STARTABLE}))`;

export function pickStatements() {
  const candidate = `work, group_key as "groupKey", priority, due_at as "dueAt", rowid as seq,
    octet_length(spec) + coalesce(octet_length(history), 0) as bytes`;
  const ofGroups = (offered: Offered) => ({
    /**
     * The next groups for a worker that lacks some of the queue's handlers. A group that only other
     * workers can serve is returned too, as `isForOthers`, until `markTurns` has marked it.
     */
    ownTurns: `select group_key as "groupKey", ${isForOthers(offered)} as "isForOthers"
      from mesh_turns t where rowid in (select rowid ${READY_TURNS} and only_for in ${OWN_LISTS}
          and (only_for = '[]' or not ${isForOthers(offered)})
        order by rowid limit i."limit")
      order by rowid`,

    /**
     * Records in `only_for` which handlers have a Job in each of these groups. A reserved Job
     * counts, because no trigger fires when its reservation expires.
     */
    markTurns: `update mesh_turns as t set only_for = (select json_group_array(value) from (
        select value from json_each(i."members") member
        where exists (select 1 ${offered("(member.value)", "t.group_key")} and ${IS_FIRST_OF_KEY})
        order by value))
      where work = i."queue" and group_key in (select value from json_each(i."groups"))`,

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
    ungroupedHead: `select ${candidate} ${UNGROUPED_HEAD} and ${IS_STARTABLE}`,
    firstPlainJobs: `select ${candidate} ${inLane("fifo")}
        and due_at <= i."now" and ${IS_UNRESERVED}
      order by due_at, rowid limit i."limit"`,
  };
}

/**
 * Applies a lease or a reservation to Jobs. $1 is their rowids as JSON; the rest is as in `LEASE`.
 */
const hold = (changes: string): string => `update mesh_jobs set version = version + 1, ${changes}
  where rowid in (select value from json_each($1))
  returning ${TAKEN}, rowid as "seq"`;

const nextGroup = (work: string, groupKey: string): string => `(
  select rowid from mesh_jobs indexed by mesh_jobs_sorted
  where work = ${work} and group_key > ${groupKey} and lane = 'sorted' and ${IS_QUEUED}
  order by group_key limit 1)`;
const nextWork = (work: string): string => `(
  select rowid from mesh_jobs indexed by mesh_jobs_sorted
  where work > ${work} and lane = 'sorted' and ${IS_QUEUED}
  order by work, group_key limit 1)`;

/**
 * Builds the query for when a Job or a blocked group of the queue is next claimable, and whether
 * any group waits. `ungrouped` selects such times for the Jobs without a group.
 */
const outlook = (ungrouped: string): string => `select min(at) as at,
    exists (select 1 from mesh_turns where work = i."queue") as has_turns
  from (select (select due_at ${inLane("delayed")} order by due_at limit 1) as at
    union all select min(ready_at) from mesh_turns
      where work = i."queue" and ready_at between 1 and ${FOREVER - 1}
    union all ${ungrouped})`;

export const CLAIM = {
  /**
   * The handlers of the shared queue $1. The queue's own record counts as a handler only if Jobs
   * wait under its name, as those enqueued before the queue was declared can.
   */
  members: `select work from mesh_handlers h
    where queue = $1
      and (not is_queue_only
        or exists (select 1 from mesh_jobs where work = h.work and ${IS_QUEUED}))`,

  workers: "select id, works, concurrency from mesh_workers where expires_at > $1",

  leases: `select work, worker from mesh_jobs indexed by mesh_jobs_leases
    where lease_expires_at is not null`,

  turns: `select group_key as "groupKey" from mesh_turns
    where work = i."queue" and ready_at = 0
    order by rowid limit i."limit"`,

  promoteTurns: `insert or replace into mesh_turns (work, group_key, ready_at, only_for)
    select work, group_key, 0, i."unmarked" from mesh_turns
    where work = i."queue" and ready_at between 1 and i."now"
    order by ready_at limit i."limit"`,

  addUngroupedTurn: `insert or ignore into mesh_turns (work, group_key, ready_at)
    values (i."queue", '', 0)`,

  moveTurn: `insert or replace into mesh_turns (work, group_key, ready_at, only_for)
    values (i."queue", i."groupKey", 0, i."unmarked")`,

  removeTurn: `delete from mesh_turns where work = i."queue" and group_key = i."groupKey"`,

  /** Moves the Jobs of an ordered queue to the lanes that have an index in enqueue order. */
  leaveFifo: `update or fail mesh_jobs
    set lane = case when due_at <= i."now" then 'sorted' else 'delayed' end
    where rowid in (select rowid ${inLane("fifo")} limit i."limit")`,

  lease: hold(LEASE),

  reserve: hold("reserved_until = $4, was_abandoned = was_abandoned or reserved_until is not null"),

  /** A reserved first Job is free only when its reservation ends, so the next is read as well. */
  outlook: outlook(`select (select ${FREE_AT} ${inLane("fifo")} order by due_at, rowid limit 1)
    union all select (select due_at ${inLane("fifo")} and ${IS_UNRESERVED} order by due_at limit 1)
    union all select min(${FREE_AT}) ${sorted(WORKS, "''")} and ${IS_FIRST_OF_KEY}`),

  orderedOutlook: outlook(`select ${FREE_AT} ${UNGROUPED_HEAD} and ${IS_FIRST_OF_KEY}`),

  /** The next $3 groups with due Jobs after the handler $1 and group $2. $4 is now. */
  nextGroups: `with recursive found(address, n) as (
      select coalesce(${nextGroup("$1", "$2")}, ${nextWork("$1")}), 1
      union all
      select coalesce(${nextGroup("j.work", "j.group_key")}, ${nextWork("j.work")}), n + 1
      from found join mesh_jobs j on j.rowid = address where n < $3)
    select j.work, j.group_key as "groupKey", h.queue,
      j.group_key <> '' and not exists (select 1 from mesh_turns
        where work = coalesce(h.queue, j.work) and group_key = j.group_key and +ready_at <= $4
          and (h.queue is null or only_for = '[]'
            or j.work in (select value from json_each(only_for)))
      ) as "lacksTurn"
    from found
    join mesh_jobs j on j.rowid = address
    left join mesh_handlers h on h.work = j.work`,
};
