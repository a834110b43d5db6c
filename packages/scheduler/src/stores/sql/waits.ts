import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import { factsOf } from "../../model/job-state.ts";
import type { JobKey, JobRecord } from "../../model/records.ts";
import { type Columns, ignoreEnded, type Run } from "../database.ts";
import type { InternalWaits, WaitParts } from "../internal.ts";
import type { JobDataEntry } from "../job-data.ts";
import { HAS_NOTICES, worksOf } from "../notifications.ts";
import {
  type ChildRow,
  entryNameOf,
  MAX_UNREAD,
  messageNameOf,
  type Notice,
  unreadMessageOf,
  type WaitStore,
} from "../waits.ts";
import { INDEX_ORDER, select } from "./builder.ts";
import type { SqlDatabase, SqlDialect } from "./dialect.ts";
import { flowStatements } from "./flow-statements.ts";
import { entryValues } from "./job-data-statements.ts";
import { JOB_COLUMNS, JOB_KEY, jobOf, keyRows } from "./job-rows.ts";
import { jobStatements } from "./job-statements.ts";
import { insertRows } from "./jobs.ts";
import { GUARD } from "./postgres-dialect.ts";

const CALL: Columns = [...JOB_KEY, ["call", "call", "text"]];
const TOKEN: Columns = [["token", "token", "text"]];

/** Children, messages and notices on a SQL database. Triggers add the notices. */
export function sqlWaits(database: SqlDatabase): WaitParts {
  const { run } = database;
  const sql = waitStatements(database);
  const ofJobs = jobStatements(database);
  const { queueBehindStopping } = flowStatements(database);
  const identity = ({ namespace, id, createdAt }: JobRecord): unknown[] => [
    namespace,
    id,
    createdAt,
  ];
  const writeStep = async (send: Run, job: JobRecord, step: JobDataEntry): Promise<boolean> =>
    (await send(ofJobs.data.writeStep, entryValues(job, step))).length > 0;
  const waits: WaitStore = {
    held: (jobs) => select<JobKey>(run, ofJobs.data.held, [keyRows(jobs)]),
    watch: async (job) => void (await run(sql.watch, identity(job))),
    async addChildren(parent, step, children) {
      let taken: JobRecord | undefined;
      const add = async (send: Run): Promise<boolean> => {
        // This locks the parent, so a repeated call sees whether the first one has committed.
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
      const rows = await run(sql.progress, [{ columns: CALL, items }]);
      return new Map(
        rows.map(({ call, unfinished, failed }) => [
          call as string,
          { hasUnfinished: unfinished !== null, hasFailed: failed !== null },
        ]),
      );
    },
    async children({ namespace, id }, call, maxBytes) {
      const found = await run(sql.children, [namespace, id, call, maxBytes]);
      const rows = found.map(({ id, status, run, result, history }) => {
        return { id, status, run, result: result ?? undefined, history: history ?? undefined };
      });
      return { rows: rows as readonly ChildRow[], bytes: Number(found[0]?.bytes ?? 0) };
    },
    unfinished: async ({ namespace, id }, exceptPrefix, limit) =>
      (await run(sql.unfinished, [namespace, id, exceptPrefix, limit])).map(jobOf),
    async outcome(parent, call) {
      const [row] = await run(sql.entry, [...identity(parent), "outcome", call]);
      return row?.value as string | undefined;
    },
    async send({ namespace, id }, message, transaction) {
      const caller = transaction === undefined ? undefined : database.within(transaction);
      const key = [namespace, id, entryNameOf(message)];
      const sent = await (caller ?? run)(sql.send, [...key, message.value, database.now()]);
      if (sent.length > 0) {
        await database.notify("jobs", caller, [HAS_NOTICES]).catch(ignoreEnded);
        return "sent";
      }
      const [job] = await (caller ?? run)(sql.whyNotSent, key);
      if (job === undefined) return "unknown";
      if (job.earlier === null) return isTerminalJob(job.status as JobStatus) ? "finished" : "full";
      if (caller === undefined) await database.awaitStandby?.();
      return "repeated";
    },
    async oldestUnread(job, name) {
      const prefix = entryNameOf({ name, key: "" });
      const [row] = await select<JobDataEntry>(run, sql.oldestUnread, [...identity(job), prefix]);
      return row && { name, key: row.name.slice(prefix.length), value: row.value };
    },
    unreadNames: async (job) =>
      (await select<JobDataEntry>(run, sql.unread, identity(job))).map(messageNameOf),
    markRead: (job, step, message) =>
      database.transact(async (send) => {
        if (!(await writeStep(send, job, step))) return false;
        await send(sql.markRead, [...identity(job), entryNameOf(message)]);
        return true;
      }),
    notices: (limit) => select<Notice>(run, sql.notices, [limit]),
    dismiss: (items) => select<Notice>(run, sql.dismiss, [{ columns: TOKEN, items }]),
  };
  const internal: InternalWaits = {
    unread: async (job) =>
      (await select<JobDataEntry>(run, sql.unread, identity(job))).map(unreadMessageOf),
  };
  return { waits, internal };
}

/** $1 and $2 are the namespace and id of a Job, unless $1 is the batch of rows `i`. */
function waitStatements({ table, rows, seq, indexedBy, among, isUnlocked }: SqlDialect) {
  const [jobs, data, notices] = [table("jobs"), table("job_data"), table("notices")];
  const children = `${jobs} j ${indexedBy("jobs_children")}`;
  const anyChild = (status: string): string => `(select 1 from ${children}
    where parent_id = i."id" and namespace = i."namespace"
      and status = '${status}' and parent_call between i."call" and i."call"
    order by parent_call limit 1)`;
  const entries = "namespace = $1 and id = $2 and created_at = $3";
  const messages = `${data} m
    where m.namespace = $1 and m.id = $2 and m.created_at = j.created_at and m.kind = 'message'`;
  return {
    watch: `update ${jobs} set has_waits = true
      where namespace = $1 and id = $2 and created_at + 0 = $3`,

    entry: `select value from ${data} where ${entries} and kind = $4 and name = $5`,

    progress: `select i."call" as "call",
        coalesce(${anyChild("running")}, ${anyChild("pending")}) as unfinished,
        coalesce(${anyChild("failed")}, ${anyChild("cancelled")}) as failed
      from ${rows(CALL)} i
      ${INDEX_ORDER}`,

    /** $3 is the call, $4 the most bytes. */
    children: `select id, status, run, bytes,
        case when bytes <= $4 then result end as result,
        case when status <> 'succeeded' then history end as history
      from (select *, sum(length(result)) over () as bytes
        from (select id, status, run, result, history from ${children}
          where parent_id = $2 and namespace = $1 and parent_call = $3
            and status in ('cancelled', 'failed', 'pending', 'running', 'succeeded')
          order by status) found) sized
      ${INDEX_ORDER}`,

    /** $3 is the prefix, $4 the limit. */
    unfinished: `select ${JOB_COLUMNS} from ${children}
      where parent_id = $2 and namespace = $1 and status between 'pending' and 'running'
        and substr(parent_call, 1, length($3)) <> $3
      order by status, parent_call
      limit $4
      ${INDEX_ORDER}`,

    /** $3 to $5 are the entry's name, value and time. It does not lock the Job. */
    send: `insert into ${data} (namespace, id, created_at, kind, name, value, at)
      select namespace, id, created_at, 'message', $3, $4, $5 from ${jobs} j
      where namespace = $1 and id = $2 and status || '' in ('pending', 'running')
        and (select count(*) from ${messages} and m.value <> '') < ${MAX_UNREAD}
        ${GUARD}
      on conflict do nothing
      returning id`,

    whyNotSent: `select status, (select 1 from ${messages} and m.name = $3) as earlier
      from ${jobs} j where namespace = $1 and id = $2`,

    /** $4 is the start of the entry's name. */
    oldestUnread: `select name, value from ${data}
      where ${entries} and kind = 'message' and substr(name, 1, length($4)) = $4 and value <> ''
      order by ${seq} limit 1`,

    unread: `select name, at from ${data}
      where ${entries} and kind = 'message' and value <> '' order by ${seq}`,

    markRead: `update ${data} set value = '' where ${entries} and kind = 'message' and name = $4`,

    /** $1 is the limit. The notices of a locked Job stay for a later pass. */
    notices: `select namespace, id, cause, token from ${notices} n
      where ${isUnlocked("n.namespace", "n.id")}
      limit $1`,

    dismiss: `delete from ${notices} where token ${among(`select i."token" from ${rows(TOKEN)} i`)}
      returning namespace, id, cause, token, after_id as "afterId"`,
  };
}
