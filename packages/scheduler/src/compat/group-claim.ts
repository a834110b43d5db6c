// The deprecated methods of `FlowTransaction` on a SQL database. Only a caller's code calls them.

import { compareQueued, type QueuePosition } from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import { groupBy } from "../model/collections.ts";
import { NO_GROUP } from "../model/flow-keys.ts";
import type { Row, Run } from "../stores/database.ts";
import type { FlowTransaction, GroupClaim } from "../stores/flow.ts";
import {
  firstOfGroupIn,
  GROUP,
  LEASE,
  nextGroupIn,
  type QueueSql,
  queueSql,
  type Scan,
  sameKeyAheadOf,
  TAKEN,
} from "../stores/sql/claim-statements.ts";
import type { JobDriver, SqlDatabase, SqlDialect } from "../stores/sql/dialect.ts";
import { takenJob } from "../stores/sql/job-rows.ts";

type TakeStatements = Record<"claimByPriority" | "claimInOrder" | "claimUngrouped", string>;

/** Returns a function from a transaction to its deprecated methods. */
export function groupClaims(database: SqlDatabase): JobDriver["groupClaims"] {
  const sql = groupClaimStatements(database);
  return (send) => ({
    groups: async (work, after, limit) =>
      (await send(sql.groups, [work, after, limit])).map(({ found }) => found as string),
    claim: (request) => claimGroups(send, sql, request, database.now()),
    saveTurn: async ({ work, groupKey }) => void (await send(sql.saveTurn, [work, groupKey])),
  });
}

/** The statements, by the names of their methods. */
export function groupClaimStatements(
  dialect: SqlDialect,
): TakeStatements & Record<"groups" | "saveTurn", string> {
  const nextGroup = nextGroupIn(dialect);
  return {
    ...takeStatements(dialect, queueSql(dialect).single),

    /**
     * Lists groups with waiting Jobs, with one index seek each. $1 is the handler, $2 the previous
     * group, and $3 the limit.
     */
    groups: `with recursive g(found, n) as (
        select (${nextGroup("$1", "> $2")}), 1
        union all
        select (${nextGroup("$1", "> g.found")}), n + 1 from g where found is not null and n < $3)
      select found from g where found is not null`,

    saveTurn: `update ${dialect.table("handlers")} set last_group = $2
      where work = $1 and (last_group is null or last_group <> $2)`,
  };
}

/** Leases each group's quota of Jobs: one statement for the groups, and one for ungrouped Jobs. */
async function claimGroups(
  send: Run,
  sql: TakeStatements,
  { work, quotas, isOrdered, worker, leaseMs }: GroupClaim,
  now: Instant,
): ReturnType<FlowTransaction["claim"]> {
  const hold = { worker, at: now, until: now + leaseMs };
  const ofGroups = isOrdered ? sql.claimInOrder : sql.claimByPriority;
  const byStatement = groupBy(
    Array.from(quotas, ([groupKey, count]) => ({ groupKey, count })),
    ({ groupKey }) => (groupKey === NO_GROUP ? sql.claimUngrouped : ofGroups),
  );
  let rows: Row[] = [];
  for (const [text, items] of byStatement) {
    rows = rows.concat(
      await send(text, [{ columns: GROUP, items }, work, now, hold.until, worker]),
    );
  }
  // Sorts without the due time, which a lease has cleared. The Jobs all start in the same tick.
  const positionOf = (row: Row): QueuePosition => ({
    priority: row.priority as number,
    dueAt: 0,
    seq: row.seq as number,
  });
  rows.sort((a, b) => compareQueued(positionOf(a), positionOf(b)));
  const byGroup = groupBy(rows, (row) => row.group_key as string);
  return new Map(
    Array.from(byGroup, ([key, own]) => [key, own.map((row) => takenJob(row, hold).record)]),
  );
}

/**
 * The statements that lease Jobs by group. $1 is the groups with their quotas, $2 the handler, and
 * $3 to $5 are as in `LEASE`.
 */
function takeStatements(dialect: SqlDialect, queues: QueueSql): TakeStatements {
  const { table, address, seq, skipLocked, among } = dialect;
  const { first } = queues;
  const firstInOrder = firstOfGroupIn(dialect, queues)(address, "$2", 'i."groupKey"');
  const unreserved = "(reserved_until is null or reserved_until <= $3)";
  const startable = `due_at <= $3 and worker is null and ${unreserved}
    and (debounce_key is null or (${sameKeyAheadOf(dialect)}) is null)`;
  const columns = `${address} as address, priority, due_at, ${seq} as seq`;
  const candidates = (scan: Pick<Scan, "index" | "where" | "order">): string =>
    `select ${columns} ${first({ ...scan, queue: "$2", limit: 'i."count"' })}
    ${skipLocked}`;
  const byPriority = candidates({
    index: "jobs_sorted",
    where: `lane = 'sorted' and group_key = i."groupKey" and ${startable}`,
    order: `priority desc, due_at, ${seq}`,
  });
  const fifo = candidates({
    where: `lane = 'fifo' and due_at <= $3 and worker is null and ${unreserved}`,
    order: `due_at, ${seq}`,
  });
  const claim = (picked: string): string => `update ${table("jobs")}
    set version = version + 1, ${LEASE}
    where ${address} ${among(`select address from ${dialect.forEachRow(GROUP, picked)} picked`)}
    returning ${TAKEN}, group_key, priority, ${seq} as "seq"`;
  return {
    claimByPriority: claim(byPriority),

    claimInOrder: claim(`select ${columns} from ${table("jobs")} c
      where ${address} = (${firstInOrder}) and ${startable}
      ${skipLocked}`),

    /**
     * Claims Jobs without a group. It merges two indexes: one of the Jobs that have a priority or a
     * debounce key, and one of all others.
     */
    claimUngrouped: claim(`select * from (${byPriority}) sorted
      union all
      select * from (${fifo}) fifo
      order by priority desc, due_at, seq
      limit i."count"`),
  };
}
