import { byKeyText, type JobKey, type JobRecord, keyText } from "../../model/records.ts";
import { splitWrites } from "../../model/sizes.ts";
import type { Columns, Row, Statement } from "../database.ts";
import type { EdgeState } from "../job-data.ts";
import { emitter, HAS_NOTICES, worksOf } from "../notifications.ts";
import { addressOf } from "../waits.ts";
import type { Notice, PendingWork, WakeStore } from "../wakes.ts";
import { INDEX_ORDER } from "./base/builder.ts";
import type { JobDriver, SqlDatabase, SqlDialect } from "./base/dialect.ts";
import { JOB_KEY } from "./base/job-rows.ts";
import { JOB_J, messageRows } from "./base/message-rows.ts";
import { EDGE, HAS_ENDED } from "./job-data-statements.ts";
import { jobStatements } from "./job-statements.ts";
import { endsToNotify, notifyEnds, type Waker, writeRows } from "./jobs.ts";
import { LISTED_COLUMNS, readListed } from "./large-jobs.ts";

/** The most dependency edges that one statement changes, because any number can wait for a Job. */
const EDGES = 2_000;

const SPENT_NOTICE: Columns = [
  ...JOB_KEY,
  ["token", "token", "text"],
  ["wokenAt", "woken_at", "bigint"],
];
const SPENT_EDGE: Columns = [
  ...EDGE,
  ["createdAt", "created_at", "bigint"],
  ["version", "version", "bigint"],
];

export interface SqlWakes extends WakeStore, Waker {}

/** Notices and dependency edges on a SQL database. */
export function sqlWakes(database: SqlDatabase, { lockEdges }: JobDriver): SqlWakes {
  const { exec, execAll } = database;
  const sql = wakeStatements(database);
  const { update } = jobStatements(database);
  const local = emitter<[PendingWork]>();
  /** Pairs each row with its Job. It omits the large Jobs that must wait for another call. */
  const withJobs = async (rows: readonly Row[]) => {
    const stored = rows.filter(({ id }) => id !== null);
    const records = byKeyText(await readListed(database, stored));
    return rows.flatMap((row) => {
      const key = { namespace: row.key_namespace, id: row.key_id } as JobKey;
      const record: JobRecord | undefined = records.get(keyText(key));
      return record === undefined && row.id !== null ? [] : { row, key, record };
    });
  };
  return {
    pending: async () => pendingOf(await exec(sql.pending, [])),
    checks: async (limit) =>
      (await withJobs(await exec(sql.checks, [limit]))).map(({ row, key, record }) => ({
        ...key,
        record,
        notices: pairsOf(row.notices).map(([cause, token]) => ({ ...key, cause, token }) as Notice),
        unread: listOf(row.unread).map(addressOf),
        mayHaveUnfinishedChildren: row.unfinished !== null,
        isWatched: Boolean(row.has_waits),
      })),
    async settle(limit) {
      const results = await execAll([
        ...(lockEdges ? [lockEdges] : []),
        [sql.markAwaited, []],
        [sql.watchEdges, []],
        [sql.recordEnds, [limit]],
        [sql.clearAwaited, [limit]],
        [sql.forgetPartial, []],
        [sql.dependents, [limit]],
      ]);
      const dependents = (await withJobs(results.at(-1) ?? [])).map(({ row, key, record }) => ({
        ...key,
        record,
        edges: pairsOf(row.edges).map(
          ([status, afterId]) => ({ ...key, afterId, status }) as EdgeState,
        ),
      }));
      return { dependents, hasChanged: results.some(([first]) => first?.changed !== undefined) };
    },
    async commit({ writes = [], notices = [], edges = [] }) {
      const woken = byKeyText(writes.map(({ before }) => before));
      const now = database.now();
      const items = notices.map((one) =>
        woken.has(keyText(one)) ? { ...one, wokenAt: now } : one,
      );
      const updates = splitWrites(writes).flatMap((part): Statement[] =>
        part.length > 0 ? [[update, [writeRows(part)]]] : [],
      );
      const statements = [...updates];
      if (items.length > 0) statements.push([sql.dismiss, [{ columns: SPENT_NOTICE, items }]]);
      if (edges.length > 0) statements.push([sql.forget, [{ columns: SPENT_EDGE, items: edges }]]);
      const results = await execAll([...statements, [sql.pending, []]]);
      const updated = results.slice(0, updates.length).flat();
      const count = updated.length;
      await notifyEnds(database, endsToNotify(database, writes, updated));
      if (count > 0) await database.notify("jobs", undefined, worksOf([...woken.values()]));
      const dismissed = items.length > 0 ? results[updates.length] : [];
      return {
        count,
        dismissed: dismissed as readonly object[] as readonly Notice[],
        left: pendingOf(results.at(-1) ?? []),
      };
    },
    onWork: local.listen,
    isLocal: local.hasListeners,
    announce(work) {
      if (!local.hasListeners()) return database.notify("jobs", undefined, [HAS_NOTICES]);
      local.emit(work);
      return database.notify("waits");
    },
  };
}

const pendingOf = ([row]: readonly Row[]): PendingWork => ({
  hasNotices: row?.notice !== null,
  hasEdges: row?.edge !== null,
});

/** Parses the result of `jsonArrayOf`. */
const listOf = (json: unknown): readonly string[] => JSON.parse((json as string | null) ?? "[]");

/** Parses a list of texts, and splits each after its first word. */
const pairsOf = (json: unknown): readonly (readonly [string, string])[] =>
  listOf(json).map((text) => [text.slice(0, text.indexOf(" ")), text.slice(text.indexOf(" ") + 1)]);

/**
 * The statements of `WakeStore`. A dependency edge is `new` until the Job that it waits for is
 * flagged `is_awaited`, then `watched`, and finally has that Job's last status. When a flagged Job
 * ends, it enters the index `jobs_awaited`.
 */
export function wakeStatements(dialect: SqlDialect) {
  const { table, rows, indexedBy, among, isUnlocked, rowLock, skipLocked } = dialect;
  const { jsonArrayOf } = dialect;
  const { channel, unreadOf } = messageRows(dialect);
  const jobs = table("jobs");
  const [notices, edges] = [table("notices"), table("dependencies")];
  const unfinishedChild = `(select 1 from ${jobs} c ${indexedBy("jobs_children")}
    where c.parent_id = k.id and c.namespace = k.namespace
      and c.status between 'pending' and 'running'
    order by c.status limit 1)`;
  const awaitedJob = `${jobs} j where j.namespace = e.namespace and j.id = e.after_id`;
  const newEdges = `(select * from ${edges} d
    where state <> 'watched' and state = 'new' and ${isUnlocked("d.namespace", "d.after_id")}
    limit ${EDGES}${skipLocked}) e`;
  const endedJobs = `(select namespace, id from ${jobs} ${indexedBy("jobs_awaited")}
    where ${HAS_ENDED} limit $1${skipLocked}) ended`;
  const watchedEdge = `e.namespace = ended.namespace and e.after_id = ended.id
    and e.state = 'watched'`;
  const jobOfKey = `k.namespace as key_namespace, k.id as key_id, ${LISTED_COLUMNS}`;
  const joinJob = `left join ${jobs} j on j.namespace = k.namespace and j.id = k.id`;
  return {
    /** A `watched` edge needs no work until the Job that it waits for has ended. */
    pending: `select (select min(token) from ${notices}) as notice,
        case when (select min(namespace) from ${edges}) is not null then coalesce(
          (select 1 from ${edges} where state <> 'watched' order by state limit 1),
          (select 1 from ${jobs} ${indexedBy("jobs_awaited")} where ${HAS_ENDED} limit 1))
        end as edge
      ${INDEX_ORDER}`,

    /** Reads the Jobs of up to $1 notices. */
    checks: `select ${jobOfKey}, k.notices, j.has_waits, ${unfinishedChild} as unfinished,
        (select ${jsonArrayOf}(distinct ${channel("sent")})
          from (select m.name from ${unreadOf(JOB_J)}) sent) as unread
      from (select namespace, id, ${jsonArrayOf}(cause || ' ' || token) as notices
        from (select * from ${notices} n where ${isUnlocked("n.namespace", "n.id")} limit $1) page
        group by namespace, id) k
      ${joinJob}
      ${INDEX_ORDER}`,

    markAwaited: `update ${jobs} set is_awaited = true
      where (namespace, id) in (
        select j.namespace, j.id from ${newEdges}, ${awaitedJob} and not j.is_awaited
        ${rowLock("for no key update of j skip locked")})`,

    /**
     * Moves on the new edges whose Job is flagged or deleted. It locks that Job, so that a failure
     * is seen either by this statement's trigger or by that of the failure.
     */
    watchEdges: `update ${edges} as e
      set state = coalesce((select 'watched' from ${awaitedJob}), 'expired')
      where (namespace, id, after_id) in (
        select namespace, id, after_id from ${newEdges}
        where coalesce(
            (select j.is_awaited from ${awaitedJob} ${rowLock("for no key update skip locked")}),
            (select false from ${awaitedJob}), true))
      returning 1 as changed`,

    /** Copies the status of up to $1 flagged Jobs that have ended to their edges. */
    recordEnds: `update ${edges} as e set state = (select j.status from ${awaitedJob})
      where (namespace, id, after_id) in (
        select e.namespace, e.id, e.after_id from ${endedJobs}
        cross join ${edges} e ${indexedBy("dependencies_after")} where ${watchedEdge}
        limit ${EDGES} ${rowLock("for update of e skip locked")})
      returning 1 as changed`,

    /** Clears the flag of those Jobs, unless some of their edges were locked or too many. */
    clearAwaited: `update ${jobs} set is_awaited = false
      where (namespace, id) in (
        select namespace, id from ${endedJobs}
        where (select true from ${edges} e ${indexedBy("dependencies_after")}
          where ${watchedEdge} limit 1) is null)
      returning 1 as changed`,

    /**
     * Deletes succeeded edges whose Job still waits for another dependency. Otherwise each success
     * would make `dependents` read all edges of that Job.
     */
    forgetPartial: `delete from ${edges} where (namespace, id, after_id) in (
      select namespace, id, after_id from ${edges} e
      where state <> 'watched' and state = 'succeeded'
        and (select true from ${edges} o
          where o.namespace = e.namespace and o.id = e.id and o.state || '' in ('new', 'watched')
            and (select status <> 'failed' from ${jobs} j
              where j.namespace = o.namespace and j.id = o.after_id)
          order by o.after_id limit 1)
      limit ${EDGES}${skipLocked})
      returning 1 as changed`,

    /** Reads the Jobs of up to $1 edges that have a final status, each with all of its edges. */
    dependents: `select ${jobOfKey},
        (select ${jsonArrayOf}(case when e.state in ('new', 'watched')
            then coalesce((select j.status from ${awaitedJob}), 'expired') else e.state end
            || ' ' || e.after_id)
          from ${edges} e where e.namespace = k.namespace and e.id = k.id) as edges
      from (select distinct namespace, id from (select * from ${edges} e
        where state <> 'watched' and state in ('succeeded', 'cancelled', 'expired')
          and ${isUnlocked("e.namespace", "e.id")}
        limit $1) page) k
      ${joinJob}
      ${INDEX_ORDER}`,

    dismiss: `delete from ${notices} where token ${among(`select i."token"
        from ${rows(SPENT_NOTICE)} i
        where i."wokenAt" is null or (select j.due_at > i."wokenAt"
            or j.status = 'pending' and j.due_at is null and j.worker is null
          from ${jobs} j where j.namespace = i."namespace" and j.id = i."id") is not true`)}
      returning namespace, id, cause, token, after_id as "afterId"`,

    /**
     * Deletes the edges in $1. An edge stays if its Job is blocked and is not the version that was
     * processed: its write had a conflict, or it is a later Job with the same id.
     */
    forget: `delete from ${edges} where (namespace, id, after_id) in (
      select i."namespace", i."id", i."afterId" from ${rows(SPENT_EDGE)} i
      where (select status = 'pending' and due_at is null
          and (j.created_at = i."createdAt" and j.version = i."version") is not true
        from ${jobs} j
        where j.namespace = i."namespace" and j.id = i."id") is not true)`,
  };
}
