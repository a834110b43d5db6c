import type { Columns } from "../database.ts";
import type { IndexedFailureGroup } from "../listing.ts";
import type { InternalStore } from "../store.ts";
import { INDEX_ORDER, select } from "./base/builder.ts";
import type { SqlDatabase, SqlDialect } from "./base/dialect.ts";
import { jobOf } from "./base/job-rows.ts";
import { COLUMNS_WITHOUT_ATTEMPTS } from "./large-jobs.ts";

const CURSOR: Columns = [
  ["indexKey", "index_key", "text"],
  ["createdAt", "created_at", "bigint"],
  ["id", "id", "text"],
];

/** The store's methods that list failed Jobs grouped by schedule or handler. */
export function failureGroupMethods(
  database: SqlDatabase,
): Pick<InternalStore, "failureGroups" | "failuresOfGroups"> {
  const { exec } = database;
  const sql = failureGroupStatements(database);
  return {
    failureGroups: (since, limit) => select<IndexedFailureGroup>(exec, sql.groups, [since, limit]),
    failuresOfGroups: async (items, since, limit) =>
      (await exec(sql.failures, [{ columns: CURSOR, items }, since, limit])).map(jobOf),
  };
}

function failureGroupStatements({ table, indexedBy, forEachRow, address, bytewise }: SqlDialect) {
  const jobs = table("jobs");
  const failed = `${jobs} j ${indexedBy("jobs_failure_groups")} where status = 'failed'`;
  /**
   * The key of a failure group, spelled exactly as in the index. The tilde sorts handlers after
   * schedules, so a descending scan reaches them before the possibly very many schedules.
   */
  const key = `coalesce(schedule_uid, '~' || namespace || ' ' || work) ${bytewise}`;
  const newestOfNextGroup = (condition: string): string => `(select ${address} from ${failed}
        and ${condition}
      order by ${key} desc, created_at desc, id desc
      limit 1)`;
  return {
    /**
     * Lists the failure groups whose newest Job was created at $1 or later. It seeks from each
     * group to the next in the index, and visits at most $2 groups.
     */
    groups: `with recursive walk(n, index_key, newest_at) as (
        select 1, ${key}, created_at from ${jobs} where ${address} = ${newestOfNextGroup("true")}
        union all
        select n + 1, ${key}, created_at from walk cross join ${jobs}
        where n < $2 and ${jobs}.${address} = ${newestOfNextGroup(`${key} < walk.index_key`)})
      select index_key as "indexKey", ltrim(index_key, '~') as "storeKey"
      from walk
      where newest_at >= $1
      order by newest_at desc, n
      ${INDEX_ORDER}`,

    /**
     * Lists up to $3 failed Jobs of each group in $1, newest first, from the group's cursor back to
     * the creation time $2.
     */
    failures: `select found.* from ${forEachRow(
      CURSOR,
      `select ${COLUMNS_WITHOUT_ATTEMPTS} from ${failed}
        and ${key} = i."indexKey" and created_at >= $2
          and (created_at, id) < (i."createdAt", i."id")
      order by created_at desc, id desc
      limit $3`,
    )} found
      order by found.created_at desc, found.id desc
      ${INDEX_ORDER}`,
  };
}
