import { factsOf } from "../../model/job-state.ts";
import type { JobKey, JobRecord } from "../../model/records.ts";
import type { Columns, Exec } from "../database.ts";
import type { JobDataEntry } from "../job-data.ts";
import { DELETED_CHILD } from "../needed-outcomes.ts";
import { worksOf } from "../notifications.ts";
import { entryNameOf, type WaitStore } from "../waits.ts";
import { INDEX_ORDER, select } from "./builder.ts";
import { sqlChildSummaries } from "./child-summaries.ts";
import type { SqlDatabase, SqlDialect } from "./dialect.ts";
import { flowStatements } from "./flow-statements.ts";
import { entryValues } from "./job-data-statements.ts";
import { JOB_KEY, keyRows } from "./job-rows.ts";
import { jobStatements } from "./job-statements.ts";
import { insertRows } from "./jobs.ts";
import { LISTED_COLUMNS, readListed } from "./large-jobs.ts";

const CALL: Columns = [...JOB_KEY, ["call", "call", "text"]];

/** The children and messages of a running Job, on a SQL database. */
export function sqlWaits(database: SqlDatabase): WaitStore {
  const { exec } = database;
  const sql = waitStatements(database);
  const ofJobs = jobStatements(database);
  const { queueBehindStopping } = flowStatements(database);
  const identity = ({ namespace, id, createdAt }: JobRecord): unknown[] => [
    namespace,
    id,
    createdAt,
  ];
  const writeStep = async (send: Exec, job: JobRecord, step: JobDataEntry): Promise<boolean> =>
    (await send(ofJobs.data.writeStep, entryValues(job, step))).length > 0;
  return {
    held: (jobs) => select<JobKey>(exec, ofJobs.data.held, [keyRows(jobs)]),
    watch: async (job) => void (await exec(sql.watch, identity(job))),
    async addChildren(parent, step, children) {
      let taken: JobRecord | undefined;
      const add = async (send: Exec): Promise<boolean> => {
        // This update locks the parent, so a repeated call waits for the first call, and then sees
        // whether it has committed.
        await send(sql.watch, identity(parent));
        const [stored] = await send(sql.entry, [...identity(parent), step.kind, step.name]);
        if (stored?.value === step.value) return true;
        if (!(await writeStep(send, parent, step))) return false;
        const added = await send(ofJobs.insert, [insertRows(children)]);
        const ids = new Set(added.map(({ id }) => id));
        taken = children.find(({ id }) => !ids.delete(id));
        if (taken) throw new Error("roll back");
        const unique = children.filter((child) => child.flow && factsOf(child).unique);
        if (unique.length > 0) await send(queueBehindStopping, [keyRows(unique)]);
        return true;
      };
      const result = await database.transact(add).catch((error) => taken ?? Promise.reject(error));
      if (result !== true) return result;
      database.grew(children.length);
      await database.notify("jobs", undefined, worksOf(children));
      return true;
    },
    async progress({ namespace, id }, calls) {
      const items = calls.map((call) => ({ namespace, id, call }));
      const rows = await exec(sql.progress, [{ columns: CALL, items }]);
      return new Map(
        rows.map(({ call, unfinished, failed }) => [
          call as string,
          { hasUnfinished: unfinished !== null, hasFailed: failed !== null },
        ]),
      );
    },
    children: sqlChildSummaries(database),
    withChildren(jobs, transaction) {
      const send = transaction === undefined ? exec : database.within(transaction);
      return select<JobKey>(send, sql.withChildren, [keyRows(jobs), DELETED_CHILD]);
    },
    async unfinished(
      { namespace, id },
      exceptPrefix,
      limit,
      unreservedAt = Number.MAX_SAFE_INTEGER,
    ) {
      const rows = await exec(sql.unfinished, [namespace, id, exceptPrefix, limit, unreservedAt]);
      // Keep large children that changed during the read. If all were dropped, the empty list would
      // wrongly mean that no unfinished child is left.
      return readListed(database, rows, { isListed: () => true });
    },
    async outcome(parent, call) {
      const [row] = await exec(sql.entry, [...identity(parent), "outcome", call]);
      return row?.value as string | undefined;
    },
    async oldestUnread(job, name) {
      const prefix = entryNameOf({ name, key: "" });
      const [row] = await select<JobDataEntry>(exec, sql.oldestUnread, [...identity(job), prefix]);
      return row && { name, key: row.name.slice(prefix.length), value: row.value };
    },
    markRead: (job, step, message) =>
      database.transact(async (send) => {
        if (!(await writeStep(send, job, step))) return false;
        await send(sql.markRead, [...identity(job), entryNameOf(message)]);
        return true;
      }),
  };
}

/**
 * The statements for a Job's children and messages. $1 and $2 are the namespace and id of
 * the Job, unless $1 is the batch of rows `i`.
 */
function waitStatements({ table, rows, seq, indexedBy }: SqlDialect) {
  const [jobs, data] = [table("jobs"), table("job_data")];
  const children = `${jobs} j ${indexedBy("jobs_children")}`;
  const anyChild = (status: string): string => `(select 1 from ${children}
    where parent_id = i."id" and namespace = i."namespace"
      and status = '${status}' and parent_call between i."call" and i."call"
    order by parent_call limit 1)`;
  const entries = "namespace = $1 and id = $2 and created_at = $3";
  return {
    watch: `update ${jobs} set has_waits = true
      where namespace = $1 and id = $2 and created_at + 0 = $3`,

    entry: `select value from ${data} where ${entries} and kind = $4 and name = $5`,

    progress: `select i."call" as "call",
        coalesce(${anyChild("running")}, ${anyChild("pending")}) as unfinished,
        coalesce(${anyChild("failed")}, ${anyChild("cancelled")}) as failed
      from ${rows(CALL)} i
      ${INDEX_ORDER}`,

    /**
     * Selects the Jobs in $1 that have a child, or the stored outcome of a deleted child. $2 is the
     * name prefix of such outcomes.
     */
    withChildren: `select i."namespace" as namespace, i."id" as id from ${rows(JOB_KEY)} i
      where coalesce(
        (select 1 from ${children} where parent_id = i."id" and namespace = i."namespace"
          order by status limit 1),
        (select 1 from ${data} d where d.namespace = i."namespace" and d.id = i."id"
          and kind = 'outcome' and substr(name, 1, length($2)) = $2 limit 1)) is not null
      ${INDEX_ORDER}`,

    /**
     * Lists up to $4 unfinished children, except those of calls that begin with $3, and those that
     * are reserved beyond $5.
     */
    unfinished: `select ${LISTED_COLUMNS} from ${children}
      where parent_id = $2 and namespace = $1 and status between 'pending' and 'running'
        and substr(parent_call, 1, length($3)) <> $3
        and coalesce(reserved_until <= $5, true)
      order by status, parent_call
      limit $4
      ${INDEX_ORDER}`,

    /** Finds the oldest unread message whose entry name begins with $4. Reading empties `value`. */
    oldestUnread: `select name, value from ${data}
      where ${entries} and kind = 'message' and substr(name, 1, length($4)) = $4 and value <> ''
      order by ${seq} limit 1`,

    markRead: `update ${data} set value = '' where ${entries} and kind = 'message' and name = $4`,
  };
}
