import type { Instant } from "@mesh/input";
import { FOREVER } from "@mesh/views";
import type { Columns, Run } from "../database.ts";
import { type Exchange, storedFlags } from "../exchange.ts";
import { claimQueues, type QueueTransaction } from "../local-claim.ts";
import { firstInstant } from "../sql/builder.ts";
import type { SqlDatabase } from "../sql/dialect.ts";
import { claimOperations, takeOperation } from "../sql/flow.ts";
import { flowStatements, sameKeyAheadOf } from "../sql/flow-statements.ts";
import { jobStatements } from "../sql/job-statements.ts";
import { writeRows } from "../sql/jobs.ts";

const TURN: Columns = [
  ["groupKey", "group_key", "text"],
  ["readyAt", "ready_at", "bigint"],
];

const WAITING = "due_at is not null and worker is null";
/** When to try a group again whose first Job waits for a debounce key in another group. */
const RETRY_MS = 250;

/** The statements on `mesh_turns`, and those that find when a queue is due again. */
export function turnStatements(database: SqlDatabase) {
  const first = (column: string, lane: string, condition = "true"): string => `(
    select ${column} from mesh_jobs indexed by mesh_jobs_queue
    where work = $1 and lane = '${lane}' and ${WAITING} and ${condition}
    order by due_at, rowid limit 1)`;
  const freeAt = "max(due_at, coalesce(reserved_until, 0))";
  const nextGroup = (work: string, groupKey: string): string => `(
    select rowid from mesh_jobs indexed by mesh_jobs_sorted
    where work = ${work} and group_key > ${groupKey} and lane = 'sorted' and ${WAITING}
    order by group_key limit 1)`;
  const nextWork = (work: string): string => `(
    select rowid from mesh_jobs indexed by mesh_jobs_sorted
    where work > ${work} and lane = 'sorted' and ${WAITING}
    order by work, group_key limit 1)`;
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
      select work, group_key,
        coalesce(i."readyAt", case when ${freeAt} > $3 then ${freeAt} else $3 + ${RETRY_MS} end)
      from mesh_jobs indexed by mesh_jobs_sorted
      where work = $2 and group_key = i."groupKey" and lane = 'sorted' and ${WAITING}
      order by priority desc, due_at limit 1`,

    /** $1 is the queue. Reservations that ended by $2 do not count. */
    nextAt: `select min(at) as at, exists (select 1 from mesh_turns where work = $1) as has_turns
      from (select ${first(freeAt, "fifo")} as at
        union all select ${first("due_at", "fifo", "coalesce(reserved_until <= $2, true)")}
        union all select ${first("due_at", "delayed")}
        union all select min(ready_at) from mesh_turns
          where work = $1 and ready_at between 1 and ${FOREVER - 1}
        union all select (select ${freeAt} from mesh_jobs c indexed by mesh_jobs_sorted
          where work = $1 and group_key = '' and lane = 'sorted' and ${WAITING}
            and (debounce_key is null or (${sameKeyAheadOf(database)}) is null)
          order by priority desc, due_at limit 1))`,

    /** Gives a turn to each of $3 groups after the handler $1 and group $2, and returns them. */
    wakeGroups: `with recursive found(address, n) as (
        select coalesce(${nextGroup("$1", "$2")}, ${nextWork("$1")}), 1
        union all
        select coalesce(${nextGroup("j.work", "j.group_key")}, ${nextWork("j.work")}), n + 1
        from found join mesh_jobs j on j.rowid = address where n < $3)
      insert into mesh_turns (work, group_key, ready_at)
      select work, group_key, 0 from found join mesh_jobs j on j.rowid = address where true
      on conflict (work, group_key) do update set ready_at = 0
      returning work, group_key as "groupKey"`,
  };
}

/** Stores the results and claims in one transaction. The database is in this process. */
export function sqliteExchange(database: SqlDatabase, lastLimits: Map<string, unknown>): Exchange {
  const { now } = database;
  const { update } = jobStatements(database);
  const ofFlow = flowStatements(database);
  const sql = turnStatements(database);

  const operations = (send: Run): QueueTransaction => ({
    ...claimOperations(send, ofFlow, now, lastLimits),
    canReserve: true,
    take: takeOperation(send, ofFlow),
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
        groupKey === "" ? [] : { groupKey, readyAt: readyAt && Math.min(readyAt, FOREVER) },
      );
      await send(sql.addTurn, [{ columns: TURN, items }, work, now()]);
    },
    async outlook(work, expiredBy: Instant) {
      const rows = await send(sql.nextAt, [work, expiredBy]);
      return { nextAt: firstInstant(rows) ?? Infinity, hasGroups: Boolean(rows[0]?.has_turns) };
    },
  });
  return (request) =>
    database.transact(async (send) => {
      const { writes } = request;
      const updated = writes.length === 0 ? [] : await send(update, [writeRows(writes)]);
      const claimed = await claimQueues(operations(withFixedPlans(send)), request, now);
      return { stored: storedFlags(writes, updated), ...claimed };
    });
}

const fixedTexts = new Map<string, string>();

/**
 * SQLite compiles a statement again for each new value of a parameter that could change its plan,
 * such as a limit. That costs ten times the claim itself. A plus sign hides the value.
 */
function withFixedPlans(send: Run): Run {
  return (text, values) => {
    const fixed = fixedTexts.get(text) ?? text.replace(/\$\d+|\bi\."\w+"/g, "+$&");
    fixedTexts.set(text, fixed);
    return send(fixed, values);
  };
}
