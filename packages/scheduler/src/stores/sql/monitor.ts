import type { Columns, Statement } from "../database.ts";
import { type MonitorStore, type QueuedCount, type Rollup, rollupKey } from "../monitor.ts";
import { INDEX_ORDER, select } from "./builder.ts";
import type { SqlDatabase, SqlDialect } from "./dialect.ts";
import { sameKeyAheadOf } from "./flow-statements.ts";
import { WORK } from "./job-rows.ts";

const ROLLUP: Columns = [
  ["stepMs", "step_ms", "int"],
  ["at", "at", "bigint"],
  ["work", "work", "text"],
  ["tally", "tally", "text"],
];

/** The sample is this many pages, or runs of ten rows. */
const SAMPLE_BLOCKS = 1_000;

export function sqlMonitor(database: SqlDatabase): MonitorStore {
  const { run, now } = database;
  const columns = queuedColumns(database);
  const sql = {
    ...rollupStatements(database),
    countQueued: counted(database.census.queued(columns)),
    sampleQueued: counted(database.census.sample(columns)),
  };
  return {
    countQueued(works, limit) {
      const items = works.map((work) => ({ work }));
      return select<QueuedCount>(run, sql.countQueued, [{ columns: WORK, items }, now(), limit]);
    },
    sampleQueued: () => select<QueuedCount>(run, sql.sampleQueued, [SAMPLE_BLOCKS, now()]),
    rollups: ({ stepMs, since }, work) =>
      work === undefined
        ? select<Rollup>(run, sql.list, [stepMs, since])
        : select<Rollup>(run, sql.listOfHandler, [stepMs, since, work]),
    addRollups: (added, merge, kept) =>
      database.transact(async (send) => {
        // Row locks cannot order two writers of a row that does not exist yet.
        const { lockName, table } = database;
        if (lockName) await send(`${lockName} ${INDEX_ORDER}`, [table("rollups")]);
        const rows = await select<Rollup>(send, sql.load, [{ columns: ROLLUP, items: added }]);
        const stored = new Map(rows.map((row) => [rollupKey(row), row]));
        const items = added.map((row) => {
          const before = stored.get(rollupKey(row))?.tally;
          return before ? { ...row, tally: merge(before, row.tally) } : row;
        });
        const prunes = kept.map(({ stepMs, since }): Statement => [sql.prune, [stepMs, since]]);
        await database.sendAll(send, [[sql.save, [{ columns: ROLLUP, items }]], ...prunes], []);
      }),
  };
}

function rollupStatements({ table, rows }: SqlDialect) {
  const rollups = table("rollups");
  const list = `select step_ms as "stepMs", at, work, tally
    from ${rollups}
    where step_ms = $1 and at >= $2`;
  return {
    list,

    listOfHandler: `${list} and work = $3`,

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

/** `queuedStateOf` in SQL, with the handler and group of the Job `c`. $2 is now. */
function queuedColumns(dialect: SqlDialect): string {
  const { isSnoozed, isRetry } = dialect.census;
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
  group by 1, 2, 3
  ${INDEX_ORDER}`;
