import type { Instant } from "@mesh/input";
import { FOREVER } from "@mesh/views";
import type { Columns, Run } from "../database.ts";
import { type Exchange, type ServedQueue, storedFlags } from "../exchange.ts";
import type { Scope } from "../flow.ts";
import { claimQueues, type QueueTransaction } from "../local-claim.ts";
import { firstInstant, select } from "../sql/builder.ts";
import { claimOperations, takeOperation } from "../sql/claim-operations.ts";
import {
  claimStatements,
  type QueueSql,
  queueSql,
  sameKeyAheadOf,
} from "../sql/claim-statements.ts";
import type { JobDriver, SqlDatabase } from "../sql/dialect.ts";
import { WORK } from "../sql/job-rows.ts";
import { resultWriter } from "./batch-writes.ts";

const TURN: Columns = [
  ["groupKey", "group_key", "text"],
  ["readyAt", "ready_at", "bigint"],
  ["works", "works", "text"],
];

const WAITING = "due_at is not null and worker is null";
/** When to try a group again whose first Job waits for a debounce key in another group. */
const RETRY_MS = 250;

const nextGroup = (work: string, groupKey: string): string => `(
  select rowid from mesh_jobs indexed by mesh_jobs_sorted
  where work = ${work} and group_key > ${groupKey} and lane = 'sorted' and ${WAITING}
  order by group_key limit 1)`;
const nextWork = (work: string): string => `(
  select rowid from mesh_jobs indexed by mesh_jobs_sorted
  where work > ${work} and lane = 'sorted' and ${WAITING}
  order by work, group_key limit 1)`;

/** The next $3 groups with due Jobs after the handler $1 and group $2. */
export const NEXT_GROUPS = `with recursive found(address, n) as (
    select coalesce(${nextGroup("$1", "$2")}, ${nextWork("$1")}), 1
    union all
    select coalesce(${nextGroup("j.work", "j.group_key")}, ${nextWork("j.work")}), n + 1
    from found join mesh_jobs j on j.rowid = address where n < $3)
  select work, group_key as "groupKey" from found join mesh_jobs j on j.rowid = address`;

const WAKE_GROUP = `insert into mesh_turns (work, group_key, ready_at)
  select coalesce((select queue from mesh_handlers where work = i."work"), i."work"),
    i."groupKey", 0
  where true
  on conflict (work, group_key) do update set ready_at = 0`;

export const sqliteGroupWaker =
  ({ run }: SqlDatabase): JobDriver["wakeGroups"] =>
  async (after, limit) => {
    const items = await select<Scope>(run, NEXT_GROUPS, [after.work, after.groupKey, limit]);
    if (items.length > 0) await run(WAKE_GROUP, [{ columns: [...WORK, ...TURN], items }]);
    return items;
  };

/** The statements on `mesh_turns`, and those that find when a queue is due again. */
export function turnStatements(database: SqlDatabase, kind: keyof ReturnType<typeof queueSql>) {
  const { least, first: firstJobs }: QueueSql = queueSql(database)[kind];
  const isShared = kind === "shared";
  const first = (column: string, lane: string, condition = "true"): string =>
    least(
      "$1",
      (work) => `select ${column} from mesh_jobs indexed by mesh_jobs_queue
        where work = ${work} and lane = '${lane}' and ${WAITING} and ${condition}
        order by due_at, rowid limit 1`,
      "$3",
    );
  const freeAt = "max(due_at, coalesce(reserved_until, 0))";
  return {
    /** $1 is the queue, $2 now, $3 the limit. */
    wakeTimed: `insert or replace into mesh_turns (work, group_key, ready_at)
      select work, group_key, 0 from mesh_turns
      where work = $1 and ready_at between 1 and $2
      order by ready_at limit $3`,

    addUngrouped: `insert or ignore into mesh_turns (work, group_key, ready_at)
      select $1, '', 0 where exists (select 1 from mesh_turns where work = $1 and ready_at = 0)`,

    /** $1 is the queue, $2 the limit. */
    readyTurns: `select group_key from mesh_turns where work = $1 and ready_at = 0
      order by rowid limit $2`,

    lastTurns: `select group_key from mesh_turns where work = $1 and ready_at = 0
      order by rowid desc limit $2`,

    removeTurn: `delete from mesh_turns where work = $2 and group_key = i."groupKey"`,

    /** $2 is the queue, $3 now. A group without waiting Jobs gets no row. */
    addTurn: `insert into mesh_turns (work, group_key, ready_at)
      select $2, group_key, coalesce(i."readyAt", case
        when ${freeAt} > $3 then ${freeAt}
        ${isShared ? `when work not in (select value from json_each(i."works")) then 0` : ""}
        else $3 + ${RETRY_MS} end)
      ${firstJobs({
        queue: "$2",
        index: "jobs_sorted",
        where: `group_key = i."groupKey" and lane = 'sorted' and ${WAITING}`,
        order: "priority desc, due_at",
        limit: "1",
      })}`,

    /** $2 is the queue. */
    findReady: `select 1 from mesh_turns
      where work = $2 and group_key = i."groupKey" and ready_at = 0`,

    /** $1 is the queue, $3 the worker's handlers. Reservations that ended by $2 do not count. */
    nextAt: `select min(at) as at, exists (select 1 from mesh_turns where work = $1) as has_turns
      from (select ${first(freeAt, "fifo")} as at
        union all select ${first("due_at", "fifo", "coalesce(reserved_until <= $2, true)")}
        union all select ${first("due_at", "delayed")}
        union all select min(ready_at) from mesh_turns
          where work = $1 and ready_at between 1 and ${FOREVER - 1}
        union all select ${least(
          "$1",
          (work) => `select ${freeAt} from mesh_jobs c indexed by mesh_jobs_sorted
            where work = ${work} and group_key = '' and lane = 'sorted' and ${WAITING}
              and (debounce_key is null or (${sameKeyAheadOf(database)}) is null)
            order by priority desc, due_at limit 1`,
          "$3",
        )})`,
  };
}

/** Stores the results and claims in one transaction. The database is in this process. */
export function sqliteExchange(database: SqlDatabase, lastLimits: Map<string, unknown>): Exchange {
  const { now } = database;
  const writeResults = resultWriter(database);
  const ofClaims = claimStatements(database);
  const single = { ...ofClaims.single, ...turnStatements(database, "single") };
  const shared = { ...ofClaims.shared, ...turnStatements(database, "shared") };

  /** For a shared queue, `works` is the worker's handlers as JSON. */
  const operations = (send: Run, sql: typeof single, works?: string): QueueTransaction => ({
    ...claimOperations(send, sql, now, lastLimits),
    canReserve: true,
    take: takeOperation(send, sql, works),
    async turns(work, { limit, hasUngroupedJobs, isFromBack }) {
      await send(sql.wakeTimed, [work, now(), limit]);
      if (hasUngroupedJobs) await send(sql.addUngrouped, [work]);
      return (await send(isFromBack ? sql.lastTurns : sql.readyTurns, [work, limit])).map(
        (row) => row.group_key as string,
      );
    },
    async endTurns(work, ends) {
      await send(sql.removeTurn, [{ columns: TURN, items: ends }, work]);
      const items = ends.flatMap(({ groupKey, readyAt }) =>
        groupKey === "" ? [] : { groupKey, works, readyAt: readyAt && Math.min(readyAt, FOREVER) },
      );
      await send(sql.addTurn, [{ columns: TURN, items }, work, now()]);
      if (works === undefined) return false;
      const drained = items.filter(({ readyAt }) => readyAt === undefined);
      return (await send(sql.findReady, [{ columns: TURN, items: drained }, work])).length > 0;
    },
    async outlook(work, expiredBy: Instant) {
      const rows = await send(sql.nextAt, [work, expiredBy, works]);
      return { nextAt: firstInstant(rows) ?? Infinity, hasGroups: Boolean(rows[0]?.has_turns) };
    },
  });
  return (request) =>
    database.transact(async (send) => {
      const { writes } = request;
      const updated = await writeResults(send, writes);
      const ofHandler = operations(send, single);
      const transactionOf = ({ works }: ServedQueue): QueueTransaction =>
        works === undefined ? ofHandler : operations(send, shared, JSON.stringify(works));
      const claimed = await claimQueues(transactionOf, request, now);
      return { stored: storedFlags(writes, updated), ...claimed };
    });
}
