import type { Store } from "../store.ts";
import { type Dialect, indexedBy } from "./builder.ts";
import type { Database } from "./database.ts";
import { IS_HELD, JOB_COLUMNS, jobOf } from "./job-rows.ts";

/** The store calls that apply retention settings to existing rows. */
export function retentionMethods(database: Database): Pick<Store, "longKeptJobs" | "pruneHistory"> {
  const { run, now } = database;
  const sql = retentionStatements(database);
  return {
    async longKeptJobs({ keepMs, after, limit }) {
      const { createdAt = Number.MIN_SAFE_INTEGER, namespace = "", id = "" } = after ?? {};
      const values = [now() - keepMs, keepMs, createdAt, namespace, id, limit];
      const rows = await run(sql.listJobsPastRetention, values);
      return rows.map(jobOf);
    },
    async pruneHistory({ ledgerMs, evidenceMs }, limit) {
      if ((await run(sql.pruneLedger, [now() - ledgerMs, limit])).length === limit) return true;
      if ((await run(sql.pruneEvidence, [now() - evidenceMs, limit])).length === limit) return true;
      await run(sql.expireRemovedSchedules, [ledgerMs]);
      return false;
    },
  };
}

function retentionStatements({ table, skipLocked, isPostgres }: Dialect) {
  const jobs = table("jobs");
  const schedules = table("schedules");
  const ledger = table("ledger");
  const decisions = table("decisions");
  return {
    /** $1 is the newest creation time, $2 the retention, $3 to $5 the cursor, $6 the limit. */
    listJobsPastRetention: `select ${JOB_COLUMNS}
      from ${jobs} j ${indexedBy(isPostgres, "jobs_newest")}
      where created_at <= $1 and created_at >= $3 and (created_at, namespace, id) > ($3, $4, $5)
        and not ${IS_HELD} and status in ('succeeded', 'failed', 'cancelled')
        and wake_at > coalesce(ended_at, created_at) + $2
      order by created_at, namespace, id
      limit $6`,

    /** $1 is the cutoff, $2 the limit. */
    pruneLedger: `delete from ${ledger}
      where (schedule_uid, last_at, origin) in (
        select schedule_uid, last_at, origin
        from ${ledger}
        where last_at < $1 and decided_at < $1
        order by last_at
        limit $2${skipLocked})
      returning 1`,

    /** Evidence has no index by time: the subquery finds the schedules that have old rows. */
    pruneEvidence: `delete from ${decisions}
      where (schedule_uid, at) in (
        select d.schedule_uid, d.at
        from ${decisions} d
        where d.at < $1 and d.schedule_uid in (
          select s.uid
          from ${schedules} s
          where (select min(o.at) from ${decisions} o where o.schedule_uid = s.uid) < $1
          limit $2)
        limit $2${skipLocked})
      returning 1`,

    /** $1 is the retention. A removed schedule is deleted when it next wakes. */
    expireRemovedSchedules: `update ${schedules}
      set wake_at = deleted_at + $1
      where wake_at > deleted_at + $1 and not waits_for_run`,
  };
}
