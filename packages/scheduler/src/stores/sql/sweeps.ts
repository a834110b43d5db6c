import type { Instant } from "@mesh/input";
import type { SweepPage, SweepPosition, SweepQuery, SweepStore } from "../sweeps.ts";
import { INDEX_ORDER, select } from "./base/builder.ts";
import type { SqlDatabase, SqlDialect } from "./base/dialect.ts";
import { IS_CLAIMED } from "./base/job-rows.ts";

/**
 * The store's part of the retention sweep, which finds finished Jobs whose stored expiry is later
 * than the current settings allow.
 */
export function sqlSweeps(database: SqlDatabase): SweepStore {
  const { exec, now } = database;
  const sweeps = database.table("sweeps");
  return {
    async examine({ status, keepMs, after, limit }) {
      const sql = pageStatements(database, status);
      const [page] = await exec(sql.findEnd, [after, now() - keepMs, limit]);
      if (!page?.count) return undefined;
      const throughAt = page.at as Instant;
      const jobs = await select<SweepPage["jobs"][number]>(exec, sql.longKept, [
        after,
        throughAt,
        keepMs,
      ]);
      return { jobs, throughAt, hasMore: page.count === limit };
    },
    positions: (settings) =>
      select<SweepPosition>(
        exec,
        `select subject, started_at as "startedAt", through_at as "throughAt"
          from ${sweeps} where settings = $1`,
        [settings],
      ),
    async save(settings, { subject, startedAt, throughAt }, keptSince) {
      const upsert = `insert into ${sweeps} (settings, subject, started_at, through_at)
        values ($1, $2, $3, $4)
        on conflict (settings, subject)
        do update set started_at = excluded.started_at, through_at = excluded.through_at`;
      await exec(upsert, [settings, subject, startedAt, throughAt]);
      if (subject === "history")
        await exec(`delete from ${sweeps} where started_at < $1`, [keptSince]);
    },
  };
}

/** The statements on one page of a sweep: the Jobs that were created after $1 and up to $2. */
function pageStatements({ table, indexedBy }: SqlDialect, status: SweepQuery["status"]) {
  // Succeeded Jobs have no partial index, so their pages are read from the index of all Jobs, and
  // Jobs of any status count towards the page size.
  const [index, predicate] =
    status === "succeeded" ? ["jobs_newest", "true"] : [`jobs_${status}`, `status = '${status}'`];
  const page = `${table("jobs")} j ${indexedBy(index)}
    where ${predicate} and created_at > $1 and created_at <= $2`;
  return {
    /** Finds where a page of at most $3 Jobs ends: its last creation time, and its size. */
    findEnd: `select max(created_at) as at, count(*) as count
      from (select created_at from ${page} order by created_at limit $3) page
      ${INDEX_ORDER}`,

    /**
     * Lists the Jobs of the page that would be kept longer than the retention $3. Only a
     * first-attempt success has `ended_at`, so other Jobs are measured from their creation.
     */
    longKept: `select namespace, id, work from ${page}
        and status = '${status}' and not ${IS_CLAIMED}
        and wake_at > coalesce(ended_at, created_at) + $3
      order by created_at
      ${INDEX_ORDER}`,
  };
}
