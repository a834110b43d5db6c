import type { JobRecord } from "../../model/records.ts";
import type { Exec, Row } from "../database.ts";
import { worksOf } from "../notifications.ts";
import type { JobDriver, SqlDatabase } from "../sql/base/dialect.ts";
import { isFresh } from "../sql/base/job-rows.ts";
import { NEW_EDGE } from "../sql/job-data-statements.ts";
import { jobStatements } from "../sql/job-statements.ts";
import { insertRows } from "../sql/jobs.ts";
import { GUARD, MAIN_QUERY } from "../sql/postgres-dialect.ts";

/** Enqueues in transactions of the caller. */
export function callerEnqueue(
  database: SqlDatabase,
): Pick<JobDriver, "insertWithin" | "insertWithEdges"> {
  const { table, rows } = database;
  const insertMany = jobStatements(database).insert;
  /**
   * A short insert for the common case of one plain Job. Statements on the caller's connection are
   * not prepared, so the general insert would be planned again each time.
   */
  const insertOne = `insert into ${table("jobs")} (
      namespace, id, version, work, status, spec, run, created_at, due_at, wake_at)
    select $1, $2, 1, $3, 'pending', $4, $5, $6, $7, $8
    where true ${GUARD}
    on conflict do nothing
    returning namespace, id`;
  /** Inserts the Jobs in $1 and, only if all $3 of them are new, their dependency edges in $2. */
  const insertWithEdges = `with added as (${insertMany}),
    edges as (
      insert into ${table("dependencies")} (namespace, id, after_id, state)
      select e."namespace", e."id", e."afterId",
        case when e."hasSucceeded" then 'succeeded' else 'new' end
      from ${rows(NEW_EDGE).replace("$1", () => "$2")} e
      where (select count(*) from added) = $3::int
      on conflict (namespace, id, after_id) do update set state = excluded.state)
    ${MAIN_QUERY} select namespace, id from added`;
  const insert = (exec: Exec, jobs: readonly JobRecord[]): Promise<readonly Row[]> => {
    const [job] = jobs;
    if (job === undefined || jobs.length > 1 || !isFresh(job)) {
      return exec(insertMany, [insertRows(jobs)]);
    }
    const { namespace, id, work, spec, facts = null, createdAt } = job;
    const { dueAt = null, deadlineAt = null } = job;
    return exec(insertOne, [namespace, id, work, spec, facts, createdAt, dueAt, deadlineAt]);
  };
  return {
    async insertWithin(transaction, jobs) {
      const exec = database.within(transaction);
      const added = await insert(exec, jobs);
      if (added.length > 0) await database.notify("jobs", exec, worksOf(jobs));
      return added;
    },
    insertWithEdges: (exec, jobs, items) =>
      exec(insertWithEdges, [insertRows(jobs), { columns: NEW_EDGE, items }, jobs.length]),
  };
}
