import type { GroupLimits } from "@mesh/concurrency";
import { carryStarts, changeGroupLimits, groupRateChange } from "@mesh/concurrency/internal";
import type { Exec, Row } from "../database.ts";
import type { FlowStore, GroupLimitsRecord, HandlerRecord, RateStarts, Scope } from "../flow.ts";
import { queueLimitsOf } from "../queue-directory.ts";
import { fields, INDEX_ORDER, select } from "./base/builder.ts";
import type { JobDriver, SqlDatabase, SqlDialect } from "./base/dialect.ts";
import { claimStatements, GROUP, SCOPE } from "./claim-statements.ts";

type GroupLimitStore = Pick<FlowStore, "saveGroupLimits" | "groupLimits" | "listGroupLimits">;

/**
 * The groups' own limits on a SQL database. `lockHandlers` excludes other writers of limits until
 * the commit, and returns the stored handler records.
 */
export function sqlGroupLimits(
  database: SqlDatabase,
  driver: JobDriver,
  lockHandlers: (send: Exec) => Promise<readonly HandlerRecord[]>,
): GroupLimitStore {
  const { exec, now } = database;
  const sql = statementsOf(database);
  return {
    async saveGroupLimits(group, changes) {
      const { queue, groupKey } = group;
      const key = [queue, groupKey];
      await database.transact(async (send) => {
        const limits = queueLimitsOf(await lockHandlers(send), queue);
        // Wait for claims in progress, which block the group and count starts by the old limits.
        await driver.lock?.(send, [queue]);
        const before = (await findGroupLimits(database, send, [group]))[0]?.limits;
        const after = changeGroupLimits(before, changes);
        await (after ? send(sql.save, [...key, ...valuesOf(after)]) : send(sql.remove, key));
        const change = groupRateChange(limits, { before, after });
        if (change === undefined) return;
        const items = carryStarts(
          await select<RateStarts>(send, sql.takeStarts, key),
          change,
          now(),
        );
        if (items.length > 0) await send(sql.addStarts, [{ columns: GROUP, items }, queue]);
      });
      await database.notify("jobs");
      await database.notify("changes");
    },
    groupLimits: (groups) => findGroupLimits(database, exec, groups),
    listGroupLimits: async (queue, after, limit) =>
      (await exec(sql.list, [queue, after, limit])).map(groupRecordOf),
  };
}

/** The records of those `groups` that have limits of their own. */
export async function findGroupLimits(
  { table, rows }: SqlDialect,
  send: Exec,
  groups: readonly Scope[],
): Promise<readonly GroupLimitsRecord[]> {
  if (groups.length === 0) return [];
  const text = `select g.* from ${rows(SCOPE)} i
    join ${table("group_limits")} g on g.work = i."queue" and g.group_key = i."groupKey"`;
  const items = groups.map(({ queue, groupKey }) => ({ queue, groupKey }));
  return (await send(text, [{ columns: SCOPE, items }])).map(groupRecordOf);
}

/** Converts a row of `group_limits`. */
export function groupRecordOf(row: Row): GroupLimitsRecord {
  const rateLimit = { starts: Number(row.starts), perSeconds: Number(row.per_seconds) };
  return {
    queue: row.work as string,
    groupKey: row.group_key as string,
    limits: {
      ...(row.concurrency !== null && { concurrency: { perGroup: Number(row.concurrency) } }),
      ...(row.starts !== null && { rateLimit }),
    },
  };
}

const valuesOf = ({ concurrency, rateLimit }: GroupLimits): readonly (number | null)[] => [
  concurrency?.perGroup ?? null,
  rateLimit?.starts ?? null,
  rateLimit?.perSeconds ?? null,
];

function statementsOf(dialect: SqlDialect) {
  const { table } = dialect;
  return {
    save: `insert into ${table("group_limits")} (work, group_key, concurrency, starts, per_seconds)
      values ($1, $2, $3, $4, $5)
      on conflict (work, group_key) do update
      set concurrency = excluded.concurrency,
        starts = excluded.starts,
        per_seconds = excluded.per_seconds`,

    remove: `delete from ${table("group_limits")} where work = $1 and group_key = $2`,

    /** Lists $3 groups of the queue $1 after the path $2, which is a key without its hash. */
    list: `select * from ${table("group_limits")}
      where work = $1 and length(group_key) > 0 and substr(group_key, 6) > $2
      order by substr(group_key, 6) limit $3
      ${INDEX_ORDER}`,

    takeStarts: `delete from ${table("rate_starts")} where work = $1 and group_key = $2
      returning ${fields(GROUP)}`,

    addStarts: claimStatements(dialect).single.addStarts,
  };
}
