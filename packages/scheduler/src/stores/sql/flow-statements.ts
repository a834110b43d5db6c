import type { Columns } from "../database.ts";
import { INDEX_ORDER, nameWithin } from "./builder.ts";
import type { SqlDialect } from "./dialect.ts";
import { JOB_COLUMNS, JOB_INSERT, JOB_KEY } from "./job-rows.ts";

/** A claim that read the clock before a start expired must still find that start. */
const KEEP_STARTS_MS = 60_000;
/** An expired listing tells claims that its worker may have left reservations behind. */
const KEEP_LISTINGS_MS = 600_000;

export const GROUP: Columns = [
  ["groupKey", "group_key", "text"],
  ["count", "count", "int"],
  ["expiresAt", "expires_at", "bigint"],
];
export const UNIQUE_KEY: Columns = [
  ["work", "work", "text"],
  ["uniqueKey", "unique_key", "text"],
];
export const KEY_LOCK: Columns = [["name", "name", "text"]];
export const HANDLER: Columns = [
  ["work", "work", "text"],
  ["limits", "limits", "text"],
  ["defaults", "defaults", "text"],
];

/** The statements of `FlowStore` and `FlowTransaction`, by the names of their methods. */
export function flowStatements(dialect: SqlDialect) {
  const { table, rows, address, seq, skipLocked, locked, among, indexedBy } = dialect;
  const { workerFlags } = dialect;
  const jobs = table("jobs");
  const job = nameWithin(jobs);
  const waiting = "due_at is not null and worker is null";
  const sameKeyAhead = sameKeyAheadOf(dialect);
  const firstOfGroup = (column: string, work: string, groupKey: string): string =>
    `select ${column} from ${jobs}
      where work = ${work} and group_key = ${groupKey} and group_key <> '' and ${waiting}
      order by ${seq} limit 1`;
  const nextGroup = (after: string): string => `select group_key from ${jobs}
    where work = $1 and lane = 'sorted' and group_key > ${after} and ${waiting}
    order by group_key limit 1`;

  // In a claim, $1 is the groups with their quotas, $2 the handler, $3 now, $4 the end of the lease
  // or reservation, and $5 the latest end of a reservation that counts as expired.
  const unreserved = "(reserved_until is null or reserved_until <= $5)";
  const startable = `due_at <= $3 and worker is null and ${unreserved}
    and (debounce_key is null or (${sameKeyAhead}) is null)`;
  const candidate = `select ${address} as address, priority, due_at, ${seq} as seq from ${jobs} c`;
  const byPriority = `${candidate} ${indexedBy("jobs_sorted")}
    where work = $2 and lane = 'sorted' and group_key = i."groupKey" and ${startable}
    order by priority desc, due_at, ${seq}
    limit i."count"${skipLocked}`;
  const take = (changes: string, picked: string): string => `update ${jobs}
    set version = version + 1, ${changes}
    where ${address} ${among(`select address from ${dialect.forEachRow(GROUP, picked)} picked`)}
    returning namespace, id, version, work, spec, run, history, schedule_uid, created_at, wake_at,
      due_at, was_abandoned, group_key, priority, ${seq} as "seq"`;
  const claim = (picked: string): { readonly lease: string; readonly reserve: string } => ({
    /** $6 is the worker. */
    lease: take(
      `status = 'running',
      worker = $6,
      claimed_at = $3,
      lease_expires_at = $4,
      due_at = null,
      reserved_until = null,
      unique_key = case when unique_key like 'unique:%' then unique_key end`,
      picked,
    ),
    reserve: take(
      "reserved_until = $4, was_abandoned = was_abandoned or reserved_until is not null",
      picked,
    ),
  });
  const findByKey = `select ${JOB_COLUMNS}
    from ${rows(UNIQUE_KEY)} i
    join ${jobs} j on j.work = i."work" and j.unique_key = i."uniqueKey"
    where j.status in ('pending', 'running')`;

  return {
    /** $1 is the handler, $2 now. `limits` is null only if the handler has no row. */
    handler: `select
      (select coalesce(limits, '') from ${table("handlers")} where work = $1) as limits,
      (select last_group from ${table("handlers")} where work = $1) as last_group,
      exists (select 1 from ${table("work_pauses")}
        where work = $1 and until_at > $2) as has_pauses,
      exists (select 1 from ${jobs} where work = $1 and debounce_key is not null
        and coalesce(due_at, lease_expires_at) is not null) as has_debounced,
      (select min(due_at) from ${jobs} where work = $1 and lane = 'fifo' and ${waiting}) as fifo_at,
      (select group_key from ${jobs} where work = $1 and lane = 'sorted' and ${waiting}
        order by group_key limit 1) as first_group,
      (select min(due_at) from ${jobs}
        where work = $1 and lane = 'delayed' and ${waiting}) as delayed_at`,

    /** $1 is the handler, $2 now, $3 the limit. */
    promote: `update ${jobs} set lane = 'sorted'
      where ${address} ${among(`select ${address} from ${jobs}
        where work = $1 and lane = 'delayed' and due_at <= $2 and worker is null
        order by due_at, ${seq} limit $3${skipLocked}`)}`,

    /** One seek per group. $1 is the handler, $2 the previous group, $3 the limit. */
    groups: `with recursive g(found, n) as (
        select (${nextGroup("$2")}), 1
        union all
        select (${nextGroup("g.found")}), n + 1 from g where found is not null and n < $3)
      select found from g where found is not null`,

    countLeases: `select group_key, count(*) as count from ${jobs}
      where work = $1 and lease_expires_at is not null
      group by group_key`,

    /** $2 is the handler. */
    countLeasesOfGroups: `select j.group_key, count(*) as count
      from ${rows(GROUP)} i
      join ${jobs} j ${indexedBy("jobs_leases_in_group")}
        on j.work = $2 and j.group_key = i."groupKey"
      where j.lease_expires_at is not null and j.group_key <> ''
      group by j.group_key`,

    /** $2 is the handler, $3 now. */
    pauses: `select p.group_key, p.until_at, p.reason
      from ${rows(GROUP)} i
      join ${table("work_pauses")} p on p.work = $2 and p.group_key = i."groupKey"
      where p.until_at > $3`,

    /**
     * $2 is the handler, $3 and $4 bound the expiry. A group's starts are summed, and dated by the
     * first to expire.
     */
    starts: `select s.group_key as "groupKey", sum(s.count) as count,
        min(s.expires_at) as "expiresAt"
      from ${rows(GROUP)} i
      join ${table("rate_starts")} s on s.work = $2 and s.group_key = i."groupKey"
      where s.expires_at > $3 and s.expires_at <= $4
      group by s.group_key`,

    /** $2 is the handler, $3 now. */
    stalledGroups: `select i."groupKey" as found from ${rows(GROUP)} i
      where (${firstOfGroup("due_at", "$2", 'i."groupKey"')}) > $3`,

    claimByPriority: claim(byPriority),

    claimInOrder: claim(`${candidate}
      where ${address} = (${firstOfGroup(address, "$2", 'i."groupKey"')}) and ${startable}
      ${skipLocked}`),

    /** Merges the Jobs that have a priority or a debounce key with the plain ones. */
    claimUngrouped: claim(`select * from (${byPriority}) sorted
      union all
      select * from (${candidate}
        where work = $2 and lane = 'fifo' and due_at <= $3 and worker is null and ${unreserved}
        order by due_at, ${seq}
        limit i."count"${skipLocked}) fifo
      order by priority desc, due_at, seq
      limit i."count"`),

    addStarts: `insert into ${table("rate_starts")} as s (work, group_key, expires_at, count)
      select $2, i."groupKey", i."expiresAt", i."count" from ${rows(GROUP)} i where true
      on conflict (work, group_key, expires_at) do update set count = s.count + excluded.count`,

    saveTurn: `update ${table("handlers")} set last_group = $2
      where work = $1 and (last_group is null or last_group <> $2)`,

    predecessors: `select (${sameKeyAhead}) as same_key,
        nullif((${firstOfGroup("id", "c.work", "c.group_key")}), c.id) as in_group
      from ${jobs} c where c.namespace = $1 and c.id = $2`,

    /**
     * Only for a shared database. An uncommitted row makes other inserts of its key wait, even
     * once it is deleted. Advisory locks would overflow the server's lock table in a large import.
     */
    lockKeys: [
      `insert into ${table("key_locks")} (hash)
        select distinct hashtextextended(i."name", 0) from ${rows(KEY_LOCK)} i order by 1
        on conflict do nothing`,
      `delete from ${table("key_locks")}
        where hash = any(array(select hashtextextended(i."name", 0) from ${rows(KEY_LOCK)} i))`,
    ],

    /**
     * Puts waiting unique Jobs behind one with their key that has ended but is still stopping.
     * Claims never start two Jobs with the same `debounce_key`, so both get their unique key there.
     */
    queueBehindStopping: `update ${jobs} as c
      set debounce_key = c.unique_key,
        lane = case when c.due_at = c.created_at then 'sorted' else 'delayed' end
      from ${rows(JOB_KEY)} i
      where c.namespace = i."namespace" and c.id = i."id"
        and (select true from ${jobs} o
          where o.work = c.work and o.debounce_key = c.unique_key and o.id <> c.id
            and coalesce(o.due_at, o.lease_expires_at) is not null
          limit 1)`,

    /** For each debounced Job, a later one with its key, unless that was cancelled unstarted. */
    successors: `select c.namespace, c.id, (select o.id from ${jobs} o
        where o.work = c.work and o.debounce_key = c.debounce_key
          and o.debounce_key like 'debounce:%' and o.${seq} > c.${seq}
          and (o.status <> 'cancelled' or o.history like '%"startedAt"%')
        order by o.${seq} desc limit 1) as "laterId"
      from ${rows(JOB_KEY)} i
      join ${jobs} c on c.namespace = i."namespace" and c.id = i."id"`,

    findByKey,

    lockByKey: `${findByKey}${locked && `${locked} of j`}`,

    replace: `update ${jobs}
      set version = i."version",
        spec = i."spec",
        due_at = i."dueAt",
        wake_at = i."wakeAt",
        lane = case when ${job}.worker is null or ${job}.priority <> i."priority" then 'delayed'
          else ${job}.lane end,
        group_key = i."groupKey",
        priority = i."priority"
      from ${rows(JOB_INSERT)} i
      where ${job}.namespace = i."namespace" and ${job}.id = i."id"
        and ${job}.version = i."version" - 1
        and coalesce(${job}.worker, '') = coalesce(i."worker", '')
      returning ${job}.namespace, ${job}.id`,

    /** Only for a shared database. $2 is now. */
    releaseKeys: `update ${jobs} c set unique_key = null
      from ${rows(JOB_KEY)} i
      where c.namespace = i."namespace" and c.id = i."id"
        and c.due_at + 0 <= $2 and c.worker is null
        and (${sameKeyAhead}) is null
        and not exists (select 1 from ${table("work_pauses")} p
          where p.work = c.work and p.group_key in ('', c.group_key) and p.until_at > $2)
        and exists (select 1 from ${table("workers")} w
          where w.expires_at > $2 and w.works::jsonb @> to_jsonb(c.work))
      returning c.namespace, c.id`,

    handlers: `select work, limits, defaults from ${table("handlers")}`,

    saveHandlers: `insert into ${table("handlers")} (work, limits, defaults)
      select i."work", i."limits", i."defaults" from ${rows(HANDLER)} i where true
      on conflict (work) do update set limits = excluded.limits, defaults = excluded.defaults`,

    pause: `insert into ${table("work_pauses")} as p (work, group_key, until_at, reason)
      values ($1, $2, $3, $4)
      on conflict (work, group_key)
      do update set until_at = excluded.until_at, reason = excluded.reason
      where p.until_at <= excluded.until_at`,

    resume: `delete from ${table("work_pauses")} where work = $1 and group_key = $2`,

    /** $1 is now. */
    allPauses: `select work, group_key as "groupKey", until_at as until, reason
      from ${table("work_pauses")}
      where until_at > $1
      order by work, group_key`,

    /** $1 is the handler, $2 now. */
    allStarts: `select group_key as "groupKey", sum(count) as count, min(expires_at) as "expiresAt"
      from ${table("rate_starts")}
      where work = $1 and expires_at > $2
      group by group_key`,

    leases: `select namespace, id, work, group_key as "groupKey", coalesce(worker, '') as worker
      from ${jobs}
      where lease_expires_at is not null
      order by work, lease_expires_at
      ${INDEX_ORDER}`,

    workers: `select id, host, pid, works, concurrency,
        started_at as "startedAt", seen_at as "seenAt", expires_at as "expiresAt"
      from ${table("workers")} where expires_at > $1
      order by started_at, id`,

    saveWorker: `insert into ${table("workers")} (
        id, host, pid, works, concurrency, started_at, seen_at, expires_at
        ${workerFlags.map((flag) => `, ${flag}`).join("")})
      values ($1, $2, $3, $4, $5, $6, $7, $8${", true".repeat(workerFlags.length)})
      on conflict (id) do update
      set concurrency = excluded.concurrency,
        seen_at = excluded.seen_at,
        expires_at = excluded.expires_at`,

    prune: [
      `delete from ${table("workers")}
        where expires_at <= cast($1 as bigint) - ${KEEP_LISTINGS_MS}`,
      `delete from ${table("work_pauses")} where until_at <= $1`,
      `delete from ${table("rate_starts")}
        where expires_at <= cast($1 as bigint) - ${KEEP_STARTS_MS}`,
    ],
  };
}

/** Of the Job `c`: one with its debounce key that runs, or is earlier and unfinished. */
export function sameKeyAheadOf({ table, seq }: SqlDialect): string {
  return `select o.id from ${table("jobs")} o
    where o.work = c.work and o.debounce_key = c.debounce_key and o.id <> c.id
      and coalesce(o.due_at, o.lease_expires_at) is not null
      and (o.${seq} < c.${seq} or o.lease_expires_at is not null)
    limit 1`;
}
