import { newsOf } from "../notifications.ts";
import type { JobKey, JobRecord, JobWrite, WaitingWork } from "../records.ts";
import { isFree, keyText } from "../records.ts";
import type { Store } from "../store.ts";
import {
  type Columns,
  changes,
  type Dialect,
  fewRows,
  insert,
  instantOf,
  JOB,
  JOB_CHANGES,
  JOB_KEY,
  members,
  names,
  nameWithin,
  type Row,
  RUN_KEY,
  RUN_RESULT,
  recordOf,
  SCHEDULE_KEY,
  sameKey,
} from "./builder.ts";
import type { Database, Run } from "./database.ts";

/** Versions restart when an id is reused, so a guarded write also compares the creation time. */
const JOB_IDENTITY: Columns = [...JOB_KEY, ["createdAt", "created_at", "bigint"]];
const JOB_VERSION: Columns = [...JOB_IDENTITY, ["version", "version", "int"]];
const JOB_WRITTEN: Columns = [...JOB_IDENTITY, ...JOB_CHANGES];

export type JobStatements = ReturnType<typeof jobStatements>;

export function jobStatements(dialect: Dialect) {
  const { table, rows, skipLocked, isPostgres } = dialect;
  const [jobs, schedules] = [table("jobs"), table("schedules")];
  // SQLite returns columns of an update under the table's name only, and not under another.
  const job = nameWithin(jobs);
  const returning = `returning ${JOB_KEY.map(([, column]) => `${job}.${column}`).join(", ")}`;
  // `+ 0` keeps the planner on the primary key: many Jobs can share a creation time.
  const sameJob = `${sameKey(job, "i", JOB_KEY)} and ${job}.created_at + 0 = i."createdAt"`;
  const uids = rows(SCHEDULE_KEY);
  const works = dialect.isPostgres ? "json_array_elements_text($1::json)" : "json_each($1)";
  const nextDue = (condition: string): string => `select min((
      select min(due_at) from ${jobs} where work = w.value and due_at is not null and ${condition}
    )) as at from ${works} w`;
  return {
    insert: `${insert(dialect, jobs, JOB)} on conflict do nothing returning ${names(JOB_KEY)}`,
    /** A caller's open transaction may have one of the ids: the others need not wait for it. */
    insertMany: `${insert(dialect, jobs, JOB, dialect.impatient)} on conflict do nothing
      returning ${names(JOB_KEY)}`,
    load: `select ${members(JOB, "j")} from ${rows(JOB_KEY)} i
      join ${jobs} j on ${sameKey("j", "i", JOB_KEY)}`,
    save: `update ${jobs} set ${changes(JOB_CHANGES, "i")} from ${rows(JOB_WRITTEN)} i
      where ${sameJob} and ${job}.version = i."version" - 1 ${returning}`,
    remove: `delete from ${jobs} where (namespace, id, version, created_at + 0) in
      (select i."namespace", i."id", i."version", i."createdAt" from ${rows(JOB_VERSION)} i)
      ${returning}`,
    /** $2 is the end of the lease. A Job that has ended has none. */
    keep: `update ${jobs} set due_at = $2 from ${rows(JOB_VERSION)} i
      where ${sameJob} and ${job}.version = i."version"
      and ${job}.due_at is not null ${returning}`,
    waking: `select ${members(JOB, "j")} from ${jobs} j
      where wake_at <= $1 order by wake_at limit $2`,
    /** $1 is the handlers as a JSON array, $2 is now, $3 the limit. */
    lapsed: `select ${members(JOB, "j")} from ${jobs} j
      where work in (select value from ${works}) and due_at <= $2 and worker is not null
      order by due_at limit $3`,
    nextDue: { waiting: nextDue("worker is null"), claimed: nextDue("worker is not null") },
    nextWake: `select min(wake_at) as at from ${jobs} where wake_at is not null`,
    /** Steps from one kind of work to the next, so that it never reads all that waits. */
    waiting: `with recursive w(work) as (
        select min(work) from ${jobs} where due_at is not null and worker is null
        union all
        select (select min(j.work) from ${jobs} j
          where j.work > w.work and j.due_at is not null and j.worker is null)
        from w where w.work is not null)
      select w.work as "work",
        (select min(j.due_at) from ${jobs} j
          where j.work = w.work and j.due_at is not null and j.worker is null) as "since"
      from w where w.work is not null`,
    finish: `update ${table("ledger")} as l set ${changes(RUN_RESULT, "i")}
      from ${rows([...RUN_KEY, ...RUN_RESULT])} i where ${sameKey("l", "i", RUN_KEY)}`,
    /** Waits for a decision, but not for an edit in a caller's open transaction. */
    lockSchedules: `select uid from ${schedules} where uid in (select i."uid" from ${uids} i)
      order by uid${isPostgres ? " for key share" : ""}`,
    /** $2 is now: those that wait for the end of a run decide again. */
    wakeSchedules: `update ${schedules} set wake_at = $2, waits_for_run = false
      where uid in (select uid from ${schedules}
        where waits_for_run and uid in (select i."uid" from ${uids} i)
        ${isPostgres ? "for no key update skip locked" : ""}) returning uid`,
    skipLocked,
    jobs,
  };
}

/**
 * $1 is now, $2 the limit, $3 the worker, $4 the end of the lease, then the kinds of work. Each of
 * them is looked up in the index by itself, and they take turns: a backlog of one delays no other.
 */
function claimText(sql: JobStatements, works: number): string {
  return `${pickedText(sql, works, 5)}
    update ${sql.jobs} as j
    set worker = $3, claimed_at = $1, due_at = $4, status = 'running', version = version + 1
    where (namespace, id) in (select namespace, id from picked where ${fewRows("id")})
    returning ${members(JOB)}`;
}

/** Locks due Jobs: $1 is now, $2 the limit, and the kinds of work begin at parameter `first`. */
export function pickedText(
  { jobs, skipLocked }: Pick<JobStatements, "jobs" | "skipLocked">,
  works: number,
  first: number,
): string {
  const ofEach = Array.from(
    { length: works },
    (_, i) => `select *, row_number() over (order by due_at) as turn, ${i} as place
      from (select namespace, id, due_at from ${jobs}
        where work = $${i + first} and due_at <= $1 and worker is null
        order by due_at limit $2${skipLocked}) w${i}`,
  );
  return `with picked as materialized (
      select namespace, id from (${ofEach.join(" union all ")}) w order by turn, place limit $2)`;
}

/** How many handlers one claim covers: each is a subquery, and SQLite allows 500 of those. */
const MAX_WORKS = 64;

const jobsOf = (rows: readonly Row[]) => rows.map((row) => recordOf<JobRecord>(JOB, row));
const keysOf = (rows: readonly Row[]) =>
  rows.map(({ namespace, id }) => ({ namespace, id }) as JobKey);

/** The calls of a store that are about Jobs alone. */
export function jobCalls(database: Database) {
  const sql = jobStatements(database);
  const { run, now } = database;
  let first = -1;
  const waitingWorks = async (): Promise<readonly WaitingWork[]> =>
    (await run(sql.waiting, [])) as unknown as readonly WaitingWork[];
  const dueWorks = async (works: readonly string[]): Promise<readonly string[]> => {
    const known = new Set(works);
    const waiting = await waitingWorks();
    return waiting.flatMap(({ work, since }) => (since <= now() && known.has(work) ? [work] : []));
  };
  return {
    async insertJobs(jobs, transaction) {
      const own = transaction === undefined ? run : database.within(transaction);
      const isShared = transaction === undefined && jobs.length > 1;
      const text = isShared ? sql.insertMany : sql.insert;
      const added = await own(text, [{ columns: JOB, items: jobs }]);
      database.grew(added.length);
      if (added.length > 0 && jobs.some(isFree)) {
        await database.notify("jobs", transaction === undefined ? undefined : own);
      }
      return keysOf(added);
    },
    loadJobs: (keys, transaction) =>
      loadJobs(transaction === undefined ? run : database.within(transaction), sql, keys),
    async claimJobs({ works, worker, limit, leaseMs }) {
      const wanted = works.length > MAX_WORKS ? await dueWorks(works) : works;
      if (wanted.length === 0) return [];
      const at = now();
      first = (first + 1) % wanted.length;
      const inTurn = [...wanted.slice(first), ...wanted.slice(0, first)].slice(0, MAX_WORKS);
      // Padding with a name that no handler has keeps the number of prepared statements small.
      while (wanted !== works && !Number.isInteger(Math.log2(inTurn.length))) inTurn.push("");
      const values = [at, limit, worker, at + leaseMs, ...inTurn];
      return jobsOf(await run(claimText(sql, inTurn.length), values));
    },
    async lapsedJobs(works, limit) {
      return jobsOf(await run(sql.lapsed, [JSON.stringify(works), now(), limit]));
    },
    nextDueAt: async (works, of) => instantOf(await run(sql.nextDue[of], [JSON.stringify(works)])),
    async saveJobs(writes) {
      const written = await saveJobs(database, sql, writes);
      for (const news of newsOf(writes)) void database.notify(news);
      return written;
    },
    async keepJobs(jobs, leaseMs) {
      const kept = { columns: JOB_VERSION, items: [...jobs].sort(byKey).map(versionOf) };
      return keysOf(await database.urgent(sql.keep, [kept, now() + leaseMs]));
    },
    wakingJobs: async (limit) => jobsOf(await run(sql.waking, [now(), limit])),
    nextWakeAt: async () => instantOf(await run(sql.nextWake, [])),
    waitingWorks,
  } satisfies Partial<Store>;
}

export async function loadJobs(
  run: Run,
  sql: JobStatements,
  keys: readonly JobKey[],
): Promise<readonly JobRecord[]> {
  const items = keys.map(({ namespace, id }) => ({ namespace, id }));
  return jobsOf(await run(sql.load, [{ columns: JOB_KEY, items }]));
}

/** A schedule may wait for the end of its run, so it is locked before the Job is written. */
async function saveJobs(
  database: Database,
  sql: JobStatements,
  writes: readonly JobWrite[],
): Promise<readonly JobKey[]> {
  const watched = writes.filter(({ endsRun, before }) => endsRun && before.scheduleUid);
  if (watched.length === 0 && writes.every(({ next, final }) => next && final === undefined)) {
    return writeJobs(database.run, sql, writes);
  }
  const uids = [...new Set(watched.map(({ before }) => before.scheduleUid as string))];
  const schedules = { columns: SCHEDULE_KEY, items: uids.sort().map((uid) => ({ uid })) };
  return database.transact(async (own) => {
    if (uids.length > 0) await own(sql.lockSchedules, [schedules]);
    const written = await writeJobs(own, sql, writes);
    if (uids.length > 0) {
      const woken = await own(sql.wakeSchedules, [schedules, database.now()]);
      if (woken.length > 0) await database.notify("schedules", own);
    }
    return written;
  });
}

/** Changes and removals, in the order of their keys. Answers which of them took place. */
export async function writeJobs(
  run: Run,
  sql: JobStatements,
  writes: readonly JobWrite[],
): Promise<readonly JobKey[]> {
  const inOrder = [...writes].sort((a, b) => byKey(a.before, b.before));
  const changed = inOrder.flatMap(({ next }) => (next === undefined ? [] : [changesOf(next)]));
  const removed = inOrder.filter(({ next }) => next === undefined);
  const done: Row[] = [];
  if (changed.length > 0) {
    done.push(...(await run(sql.save, [{ columns: JOB_WRITTEN, items: changed }])));
  }
  if (removed.length > 0) {
    const items = removed.map(({ before }) => versionOf(before));
    done.push(...(await run(sql.remove, [{ columns: JOB_VERSION, items }])));
  }
  const written = keysOf(done);
  if (inOrder.some(({ final }) => final !== undefined)) {
    const known = new Set(written.map(keyText));
    const items = inOrder.flatMap(({ before, final }) =>
      final !== undefined && known.has(keyText(before)) ? [final] : [],
    );
    if (items.length > 0) await run(sql.finish, [{ columns: [...RUN_KEY, ...RUN_RESULT], items }]);
  }
  return written;
}

const versionOf = ({ namespace, id, createdAt, version }: JobRecord) => ({
  namespace,
  id,
  createdAt,
  version,
});

const compare = (a: string, b: string) => (a < b ? -1 : a > b ? 1 : 0);
const byKey = (a: JobKey, b: JobKey) => compare(a.namespace, b.namespace) || compare(a.id, b.id);

type Fixed = "work" | "spec" | "scheduleUid" | "run";

/** The identity of a Job, and everything about it that can change. */
function changesOf(job: JobRecord): Record<Exclude<keyof JobRecord, Fixed>, unknown> {
  return {
    namespace: job.namespace,
    id: job.id,
    createdAt: job.createdAt,
    version: job.version,
    status: job.status,
    dueAt: job.dueAt,
    wakeAt: job.wakeAt,
    worker: job.worker,
    claimedAt: job.claimedAt,
    endedAt: job.endedAt,
    history: job.history,
  };
}
