import type { Columns, Database, Dialect, Statement } from "../database.ts";
import { type MonitorStore, type QueuedCount, type Rollup, rollupKey } from "../monitor.ts";
import { INDEX_ORDER } from "./builder.ts";
import { sameKeyAheadOf } from "./flow-statements.ts";

const ROLLUP: Columns = [
  ["stepMs", "step_ms", "int"],
  ["at", "at", "bigint"],
  ["work", "work", "text"],
  ["tally", "tally", "text"],
];
const WORK: Columns = [["work", "work", "text"]];

/** The sample is this many PostgreSQL pages, or runs of ten SQLite rows. */
const SAMPLE_BLOCKS = 1_000;
/** No PostgreSQL index has the Jobs without a due time by handler, so all share one bound. */
const MAX_HELD = 20_000;

export function sqlMonitor(database: Database): MonitorStore {
  const { run, now } = database;
  const sql = {
    ...rollupStatements(database),
    ...(database.isPostgres ? postgresStatements(database) : sqliteStatements(database)),
  };
  const select = async <T>(...statement: Statement): Promise<readonly T[]> =>
    (await run(...statement)) as readonly T[];
  return {
    countQueued(works, limit) {
      const items = works.map((work) => ({ work }));
      return select<QueuedCount>(sql.countQueued, [{ columns: WORK, items }, now(), limit]);
    },
    sampleQueued: () => select<QueuedCount>(sql.sampleQueued, [SAMPLE_BLOCKS, now()]),
    rollups: ({ stepMs, since }, work) =>
      work === undefined
        ? select<Rollup>(sql.list, [stepMs, since])
        : select<Rollup>(sql.listOfHandler, [stepMs, since, work]),
    addRollups: (added, merge, kept) =>
      database.transact(async (send) => {
        if (database.isPostgres) await send(sql.lock, [database.table("rollups")]);
        const rows = await send(sql.load, [{ columns: ROLLUP, items: added }]);
        const stored = new Map((rows as unknown as Rollup[]).map((row) => [rollupKey(row), row]));
        const items = added.map((row) => {
          const before = stored.get(rollupKey(row))?.tally;
          return before ? { ...row, tally: merge(before, row.tally) } : row;
        });
        const prunes = kept.map(({ stepMs, since }): Statement => [sql.prune, [stepMs, since]]);
        await database.sendAll(send, [[sql.save, [{ columns: ROLLUP, items }]], ...prunes], []);
      }),
  };
}

function rollupStatements({ table, rows }: Dialect) {
  const rollups = table("rollups");
  const list = `select step_ms as "stepMs", at, work, tally
    from ${rollups}
    where step_ms = $1 and at >= $2`;
  return {
    list,

    listOfHandler: `${list} and work = $3`,

    /** Row locks cannot order two writers of a row that does not exist yet. */
    lock: `select pg_advisory_xact_lock(hashtextextended($1, 0)) ${INDEX_ORDER}`,

    load: `select i."stepMs" as "stepMs", i."at" as at, i."work" as work,
        (select tally from ${rollups}
          where step_ms = i."stepMs" and at = i."at" and work = i."work") as tally
      from ${rows(ROLLUP)} i`,

    save: `insert into ${rollups} (step_ms, at, work, tally)
      select i."stepMs", i."at", i."work", i."tally" from ${rows(ROLLUP)} i where true
      on conflict (step_ms, at, work) do update set tally = excluded.tally`,

    prune: `delete from ${rollups} where step_ms = $1 and at < $2`,
  };
}

/** The columns of a `QueuedCount` but its count, for the Job `c`. $2 is now. */
function queuedColumns(dialect: Dialect): string {
  // The current attempt is the last object in the history.
  const isSnoozed = dialect.isPostgres
    ? `strpos(c.history, '"snoozedAt"') > 0 and c.history ~ '"snoozedAt"[^{]*$'`
    : `instr(c.history, '"snoozedAt"') and json_extract(c.history, '$.tasks[#-1].snoozedAt')`;
  const isRetry = dialect.isPostgres
    ? `c.history ~ '"restartCount":[1-9]'`
    : `c.history glob '*"restartCount":[1-9]*'`;
  return `c.work, c.group_key as "groupKey", case
      when c.due_at is null and c.schedule_uid is null then 'dependency'
      when c.due_at is null then 'ordered'
      when c.due_at <= $2 and c.debounce_key is null then 'due'
      when c.due_at <= $2 and (${sameKeyAheadOf(dialect)}) is null then 'due'
      when c.due_at <= $2 then 'debounced'
      when ${isSnoozed} then 'snoozed'
      when ${isRetry} then 'backoff'
      when c.debounce_key like 'debounce:%' then 'debounced'
      else 'delayed'
    end as state`;
}

const counted = (jobs: string): string => `select work, "groupKey", state, count(*) as count
  from (${jobs}) queued
  group by 1, 2, 3`;

function postgresStatements(dialect: Dialect) {
  const jobs = dialect.table("jobs");
  const columns = queuedColumns(dialect);
  return {
    countQueued: `${counted(`select waiting.* from ${dialect.rows(WORK)} i, lateral (
        select ${columns} from ${jobs} c
        where work = i."work" and due_at is not null and worker is null
        order by lane, due_at, seq
        limit $3) waiting
      union all
      select * from (
        select ${columns} from ${jobs} c
        where due_at is null and worker is null and status = 'pending'
        order by created_at
        limit ${MAX_HELD}) held
      where work = any(array(select i."work" from ${dialect.rows(WORK)} i))`)}
      ${INDEX_ORDER}`,

    sampleQueued: `${counted(`select ${columns} from ${jobs} c
      tablesample system (least(100, 100.0 * $1 / (1 + pg_relation_size('${jobs}') / 8192)))
        repeatable (0)
      where status = 'pending'`)}
      ${INDEX_ORDER}`,
  };
}

function sqliteStatements(dialect: Dialect) {
  const columns = queuedColumns(dialect);
  return {
    countQueued: counted(`select ${columns} from mesh_jobs c indexed by mesh_jobs_by_status
      where status = 'pending' and work = i."work"
      limit $3`),

    /** The offset within each stride varies, because Jobs are often enqueued in a cycle. */
    sampleQueued: `with recursive block(n, start, stride) as (
        select 0, first, max(10, (last - first) / cast($1 as int) + 1)
        from (select (select min(rowid) from mesh_jobs) as first,
          (select max(rowid) from mesh_jobs) as last)
        union all
        select n + 1, start + stride, stride from block where n + 1 < $1)
      ${counted(`select ${columns}
        from (select start + n * n * 7919 % 1000003 % (stride - 9) as first from block)
        cross join mesh_jobs c not indexed on c.rowid between first and first + 9
        where status = 'pending'`)}`,
  };
}
