import { isCutBySize } from "../listing.ts";
import type { InternalStore } from "../store.ts";
import { firstInstant, INDEX_ORDER } from "./base/builder.ts";
import type { ExpiryDriver, SqlDatabase, SqlDialect } from "./base/dialect.ts";
import { IS_FINISHED, IS_UNFINISHED } from "./base/job-rows.ts";
import { LISTED_COLUMNS, readListed } from "./large-jobs.ts";
import { latestRunConditions } from "./latest-runs.ts";

/**
 * The most expired Jobs that `deleteExpired` returns for its caller to delete, when the database's
 * own bulk deletion cannot be used.
 */
const UNDECIDED = 200;

/** The store calls that find deadlines and expiries, and apply retention settings. */
export function retentionMethods(database: SqlDatabase, deletePage: ExpiryDriver) {
  const { exec, now } = database;
  const sql = retentionStatements(database);
  return {
    overdueJobs: async (limit) =>
      readListed(database, await exec(sql.waking.deadlines, [now(), limit])),
    nextWakeAt: async (only) => firstInstant(await exec(sql.nextWake[only ?? "all"], [])),
    async deleteExpired(query) {
      const at = now() - (query.lagMs ?? 0);
      const page = await deletePage(query, at);
      if (page !== undefined) return page;
      const limit = Math.min(query.limit, UNDECIDED);
      const undecided = await readListed(database, await exec(sql.waking.expiries, [at, limit]));
      const hasMore = undecided.length === limit || isCutBySize(undecided);
      return { isBusy: false, hasMore, undecided };
    },
    async pruneHistory(keep, limit) {
      const { ledgerMs, evidenceMs } = keep;
      const prune = pruneStatements(database, keep.keepsLatestRuns === true);
      if ((await exec(prune.ledger, [now() - ledgerMs, limit])).length === limit) return true;
      if ((await exec(prune.evidence, [now() - evidenceMs, limit])).length === limit) return true;
      return (await exec(sql.expireRemovedSchedules, [ledgerMs, limit])).length === limit;
    },
  } satisfies Partial<InternalStore>;
}

function retentionStatements({
  table,
  skipLocked,
  isUnlocked,
  indexedBy,
  outcomeHold,
}: SqlDialect) {
  const jobs = table("jobs");
  const schedules = table("schedules");
  const isFree = isUnlocked("j.namespace", "j.id");
  return {
    /** Each lists up to $2 Jobs whose deadline or expiry (`wake_at`) has come by the time $1. */
    waking: {
      deadlines: `select ${LISTED_COLUMNS}
        from ${jobs} j ${indexedBy("jobs_deadlines")}
        where wake_at <= $1 and ${IS_UNFINISHED} and ${isFree}
        order by wake_at, created_at
        limit $2 ${INDEX_ORDER}`,

      expiries: `select ${LISTED_COLUMNS}
        from ${jobs} j ${indexedBy("jobs_wake")}
        where wake_at <= $1 and ${IS_FINISHED} and ${outcomeHold?.allows() ?? "true"}
          and ${isFree}
        order by wake_at
        limit $2 ${INDEX_ORDER}`,
    },

    nextWake: {
      all: `select wake_at as at from ${jobs} where wake_at is not null
        order by wake_at
        limit 1 ${INDEX_ORDER}`,

      deadlines: `select wake_at as at
        from ${jobs} ${indexedBy("jobs_deadlines")}
        where wake_at is not null and ${IS_UNFINISHED}
        order by wake_at, created_at
        limit 1 ${INDEX_ORDER}`,
    },

    /**
     * Brings the wake time of up to $2 removed schedules down to the end of the retention $1. A
     * removed schedule is deleted when it next wakes.
     */
    expireRemovedSchedules: `update ${schedules}
      set wake_at = deleted_at + $1
      where uid in (select uid from ${schedules}
        where wake_at > deleted_at + $1 and not waits_for_run
        limit $2${skipLocked})
      returning 1`,
  };
}

/** The statements that delete up to $2 rows of schedule history that are older than $1. */
function pruneStatements(dialect: SqlDialect, keepsLatest: boolean) {
  const { table, skipLocked } = dialect;
  const [ledger, decisions] = [table("ledger"), table("decisions")];
  const latest = latestRunConditions(dialect);
  const unless = (isLatest: string): string => (keepsLatest ? `and not ${isLatest}` : "");
  return {
    ledger: `delete from ${ledger}
      where (schedule_uid, last_at, origin) in (
        select schedule_uid, last_at, origin
        from ${ledger} l
        where last_at < $1 and decided_at < $1 ${unless(latest.ledgerRow("l"))}
        order by last_at
        limit $2${skipLocked})
      returning 1`,

    /**
     * Deletes old evidence of decisions. That table has no index by time alone, so the subquery
     * first finds the schedules that have old rows.
     */
    evidence: `delete from ${decisions}
      where (schedule_uid, at) in (
        select d.schedule_uid, d.at
        from ${decisions} d
        where d.at < $1 ${unless(latest.evidence("d"))} and d.schedule_uid in (
          select s.uid
          from ${table("schedules")} s
          where (select min(o.at) from ${decisions} o
            where o.schedule_uid = s.uid and o.at < $1 ${unless(latest.evidence("o"))}) < $1
          limit $2)
        limit $2${skipLocked})
      returning 1`,
  };
}
