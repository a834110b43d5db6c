import type { Columns } from "../database.ts";
import type { SqlDialect } from "./base/dialect.ts";

// The statements with which a claim and `whyJob` read a queue. Every index that they use begins
// with the handler, so a queue that several handlers share is read once for each handler.

export const GROUP: Columns = [
  ["groupKey", "group_key", "text"],
  ["count", "count", "int"],
  ["expiresAt", "expires_at", "bigint"],
];
/** The columns that identify a group: its queue and its key. */
export const SCOPE: Columns = [
  ["queue", "work", "text"],
  ["groupKey", "group_key", "text"],
];

export const IS_QUEUED = "due_at is not null and worker is null";

/** The `set` list that leases a Job to the worker $5, from the time $3 until $4. */
export const LEASE = `status = 'running',
  worker = $5,
  claimed_at = $3,
  lease_expires_at = $4,
  due_at = null,
  reserved_until = null,
  unique_key = case when unique_key like 'unique:%' then unique_key end`;

/** The columns that a claim returns, and `takenJob` converts to a record. */
export const TAKEN = `namespace, id, version, work, spec, run, history, schedule_uid, created_at,
  wake_at, due_at, was_abandoned`;

/** Describes a query for the first `limit` Jobs of a queue in index order. Their alias is `c`. */
export interface Scan {
  readonly queue: string;
  readonly index?: string;
  readonly where: string;
  readonly order: string;
  readonly limit: string;
}

/** The SQL fragments that differ between a single-handler queue and a queue shared by several. */
export interface QueueSql {
  /** An SQL condition: `column` names the queue or one of its handlers. */
  has(column: string, queue: string): string;
  /** An SQL expression for the minimum of the scalar `query` over the queue's handlers. */
  least(queue: string, query: (work: string) => string): string;
  /** The query for `scan`, from its `from` clause on. The caller adds the select list. */
  first(scan: Scan): string;
}

export function queueSql(dialect: SqlDialect): Readonly<Record<"single" | "shared", QueueSql>> {
  const { table, address, among, firstOfEach, indexedBy } = dialect;
  const scanOf = (isOfWork: string, { index, where, order, limit }: Scan): string =>
    `from ${table("jobs")} c ${index ? indexedBy(index) : ""}
      where c.work ${isOfWork} and ${where}
      order by ${order} limit ${limit}`;
  const members = (queue: string): string =>
    `select h.work as name from ${table("handlers")} h where h.queue = ${queue}`;
  return {
    single: {
      has: (column, queue) => `${column} = ${queue}`,
      least: (queue, query) => `(${query(queue)})`,
      first: (scan) => scanOf(`= ${scan.queue}`, scan),
    },
    shared: {
      has: (column, queue) => `${column} in (${members(queue)})`,
      least: (queue, query) =>
        `(select min((${query("member.name")})) from (${members(queue)}) member)`,
      first(scan) {
        const handlers = `(${members(scan.queue)})`;
        if (firstOfEach === undefined) return scanOf(`in ${handlers}`, scan);
        const ofMember = `select c.${address} ${scanOf("= member.name", scan)}`;
        return `from ${table("jobs")} c
          where c.${address} ${among(firstOfEach(`${handlers} member`, ofMember))}
          order by ${scan.order} limit ${scan.limit}`;
      },
    },
  };
}

export type ClaimStatements = ReturnType<typeof statementsOf>;

/**
 * The claim statements for single-handler and for shared queues, each named after the method of
 * `FlowTransaction` or `FlowStore` that runs it.
 */
export function claimStatements(dialect: SqlDialect): Record<"single" | "shared", ClaimStatements> {
  const { single, shared } = queueSql(dialect);
  return { single: statementsOf(dialect, single), shared: statementsOf(dialect, shared) };
}

function statementsOf(dialect: SqlDialect, queues: QueueSql) {
  const { table, rows, address, seq, skipLocked, among, indexedBy } = dialect;
  const { has, least, first } = queues;
  const [jobs, handlers] = [table("jobs"), table("handlers")];
  const firstOfGroup = firstOfGroupIn(dialect, queues);
  const firstUngrouped = firstUngroupedIn(dialect, queues);
  /** SQL for a column of the queued Job that was enqueued first in a group. */
  const headOfGroup = (column: "id" | "due_at", queue: string, groupKey: string): string =>
    `(case when ${groupKey} = '' then (${firstUngrouped(column, queue)})
      else (${firstOfGroup(column, queue, groupKey)}) end)`;
  const nextGroup = nextGroupIn(dialect);
  const firstDueAt = (lane: string): string =>
    least(
      "$1",
      (work) => `select min(due_at) from ${jobs}
        where work = ${work} and lane = '${lane}' and ${IS_QUEUED}`,
    );

  return {
    /**
     * Reads the limits, pauses and earliest due times of the queue $1 at the time $2. `limits` is
     * null only if the queue has no row in `handlers`.
     */
    handler: `select
      (select case when override = '{}' then '' else coalesce(override, limits, '') end
        from ${handlers} where work = $1) as limits,
      (select queue from ${handlers} where work = $1) as is_shared,
      exists (select 1 from ${table("work_pauses")}
        where ${has("work", "$1")} and until_at > $2) as has_pauses,
      exists (select 1 from ${table("group_limits")} where work = $1) as has_group_limits,
      exists (select 1 from ${jobs} where ${has("work", "$1")} and debounce_key is not null
        and coalesce(due_at, lease_expires_at) is not null) as has_debounced,
      ${firstDueAt("fifo")} as fifo_at,
      ${least("$1", (work) => nextGroup(work, "is not null"))} as first_group,
      ${firstDueAt("delayed")} as delayed_at`,

    /**
     * Moves up to $3 Jobs of the queue $1 that are due at $2 from the lane `delayed` to the lane
     * `sorted`, where claims find them.
     */
    promote: `update ${jobs} set lane = 'sorted'
      where ${address} ${among(
        `select ${address} ${first({
          queue: "$1",
          where: "lane = 'delayed' and due_at <= $2 and worker is null",
          order: `due_at, ${seq}`,
          limit: "$3",
        })}${skipLocked}`,
      )}`,

    countLeases: `select group_key, count(*) as count from ${jobs}
      where ${has("work", "$1")} and lease_expires_at is not null
      group by group_key`,

    /** Counts the leased Jobs of each group in $1, in the queue $2. */
    countLeasesOfGroups: `select j.group_key, count(*) as count
      from ${rows(GROUP)} i
      join ${jobs} j ${indexedBy("jobs_leases_in_group")}
        on ${has("j.work", "$2")} and j.group_key = i."groupKey"
      where j.lease_expires_at is not null and j.group_key <> ''
      group by j.group_key`,

    /**
     * Lists the pauses of the groups $1 in the queue $2 that are active at $3. A group's longest
     * pause comes last.
     */
    pauses: `select p.group_key, p.until_at, p.reason
      from ${rows(GROUP)} i
      join ${table("work_pauses")} p on ${has("p.work", "$2")} and p.group_key = i."groupKey"
      where p.until_at > $3
      order by p.until_at`,

    /** Lists the own limits of the groups $1 in the queue $2. */
    groupLimits: `select g.* from ${rows(GROUP)} i
      join ${table("group_limits")} g on g.work = $2 and g.group_key = i."groupKey"`,

    /**
     * Sums the rate-limited starts of each group in $1, in the queue $2, that expire after $3 and
     * up to $4. Each sum gets the earliest expiry of its starts.
     */
    starts: `select s.group_key as "groupKey", sum(s.count) as count,
        min(s.expires_at) as "expiresAt"
      from ${rows(GROUP)} i
      join ${table("rate_starts")} s on s.work = $2 and s.group_key = i."groupKey"
      where s.expires_at > $3 and s.expires_at <= $4
      group by s.group_key`,

    /** Selects the groups in $1 whose first queued Job is not due yet at $2. */
    stalledGroups: `select i."queue" as "queue", i."groupKey" as "groupKey" from ${rows(SCOPE)} i
      where ${headOfGroup("due_at", 'i."queue"', 'i."groupKey"')} > $2`,

    addStarts: `insert into ${table("rate_starts")} as s (work, group_key, expires_at, count)
      select $2, i."groupKey", i."expiresAt", i."count" from ${rows(GROUP)} i where true
      on conflict (work, group_key, expires_at) do update set count = s.count + excluded.count`,

    /** Finds what may hold back the Job $2 of the namespace $1. $3 is 1 if its queue is ordered. */
    predecessors: `select (${sameKeyAheadOf(dialect)}) as same_key,
        case when own.own_group <> '' or $3 = 1
          then nullif(${headOfGroup("id", "own.queue_name", "own.own_group")}, c.id)
        end as in_group,
        ${dialect.isRowLocked ?? "null"} as is_locked
      from ${jobs} c
      join (select coalesce(h.queue, j.work) as queue_name, j.group_key as own_group
        from ${jobs} j left join ${handlers} h on h.work = j.work
        where j.namespace = $1 and j.id = $2) own on true
      where c.namespace = $1 and c.id = $2`,
  };
}

/** Builds the query for a column of the queued Job that was enqueued first in a group. */
const firstOfGroupIn =
  ({ seq }: SqlDialect, { first }: QueueSql) =>
  (column: string, queue: string, groupKey: string): string =>
    `select ${column} ${first({
      queue,
      where: `group_key = ${groupKey} and group_key <> '' and ${IS_QUEUED}`,
      order: seq,
      limit: "1",
    })}`;

/**
 * Like `firstOfGroupIn`, for the Jobs without a group. It reads the whole lane `fifo`, which the
 * claims of an ordered queue keep short.
 */
const firstUngroupedIn =
  ({ seq }: SqlDialect, { first }: QueueSql) =>
  (column: string, queue: string): string => {
    const firstIn = (index: string, lanes: string): string => `select * from (
      select ${column} as value, ${seq} as place
      ${first({ queue, index, where: `${lanes} and ${IS_QUEUED}`, order: seq, limit: "1" })}) part`;
    return `select value from (${firstIn("jobs_queue", "lane = 'fifo'")}
      union all ${firstIn("jobs_ungrouped", "group_key = '' and lane <> 'fifo'")}) heads
      order by place limit 1`;
  };

/** Builds the query for a handler's first group with due Jobs whose key meets a condition. */
export const nextGroupIn =
  ({ table }: SqlDialect) =>
  (work: string, condition: string): string =>
    `select group_key from ${table("jobs")}
    where work = ${work} and lane = 'sorted' and group_key ${condition} and ${IS_QUEUED}
    order by group_key limit 1`;

/**
 * Builds the query for a Job that blocks the Job `c`: one with the same debounce key that is
 * running, or was enqueued earlier and is unfinished.
 */
export function sameKeyAheadOf({ table, seq }: SqlDialect): string {
  return `select o.id from ${table("jobs")} o
    where o.work = c.work and o.debounce_key = c.debounce_key and o.id <> c.id
      and coalesce(o.due_at, o.lease_expires_at) is not null
      and (o.${seq} < c.${seq} or o.lease_expires_at is not null)
    limit 1`;
}
