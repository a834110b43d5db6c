import type { JobRecord } from "../records.ts";
import type { Store } from "../store.ts";
import { JOB, members, recordOf } from "./builder.ts";
import type { Database } from "./database.ts";

/** The store calls that apply retention settings to existing rows. */
export function retentionCalls(database: Database): Pick<Store, "longKeptJobs" | "pruneHistory"> {
  const { run, now, table, skipLocked } = database;
  /** $1 is the newest creation time, $2 the retention, $3 to $5 the cursor, $6 the limit. */
  const longKeptJobs = `select ${members(JOB, "j")} from ${table("jobs")} j
    where created_at <= $1 and created_at >= $3 and (created_at, namespace, id) > ($3, $4, $5)
      and due_at is null and status in ('succeeded', 'failed', 'cancelled')
      and wake_at > coalesce(ended_at, created_at) + $2
    order by created_at, namespace, id limit $6`;
  const pruneLedger = `delete from ${table("ledger")} where (schedule_uid, last_at, origin) in (
      select schedule_uid, last_at, origin from ${table("ledger")}
      where last_at < $1 and decided_at < $1 order by last_at limit $2${skipLocked})
    returning 1`;
  /** Evidence has no index by time: the subquery finds the schedules that have old rows. */
  const pruneEvidence = `delete from ${table("decisions")} where (schedule_uid, at) in (
      select d.schedule_uid, d.at from ${table("decisions")} d
      where d.at < $1 and d.schedule_uid in (
        select s.uid from ${table("schedules")} s
        where (select min(o.at) from ${table("decisions")} o where o.schedule_uid = s.uid) < $1
        limit $2)
      limit $2${skipLocked})
    returning 1`;
  const expireRemoved = `update ${table("schedules")} set wake_at = deleted_at + $1
    where wake_at > deleted_at + $1 and not waits_for_run`;
  return {
    async longKeptJobs({ keepMs, after, limit }) {
      const { createdAt = Number.MIN_SAFE_INTEGER, namespace = "", id = "" } = after ?? {};
      const rows = await run(longKeptJobs, [
        now() - keepMs,
        keepMs,
        createdAt,
        namespace,
        id,
        limit,
      ]);
      return rows.map((row) => recordOf<JobRecord>(JOB, row));
    },
    async pruneHistory({ ledgerMs, evidenceMs }, limit) {
      if ((await run(pruneLedger, [now() - ledgerMs, limit])).length === limit) return true;
      if ((await run(pruneEvidence, [now() - evidenceMs, limit])).length === limit) return true;
      await run(expireRemoved, [ledgerMs]);
      return false;
    },
  };
}
