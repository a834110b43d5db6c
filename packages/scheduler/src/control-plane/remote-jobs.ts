import { interleave } from "../model/collections.ts";
import { type JobRecord, keyText } from "../model/records.ts";
import { assignmentOf, successorOf } from "../model/writes.ts";
import type { Columns, Exec, Rows } from "../stores/database.ts";
import { select } from "../stores/sql/base/builder.ts";
import type { SqlDatabase } from "../stores/sql/base/dialect.ts";
import { JOB_COLUMNS, jobOf, WORK } from "../stores/sql/base/job-rows.ts";
import { jobStatements } from "../stores/sql/job-statements.ts";
import { insertRows, writeJobs } from "../stores/sql/jobs.ts";

/** The store's side of Jobs that run on remote workers. */
export interface RemoteJobs {
  /** Locks due Jobs of these handlers, and assigns them to the workers that `choose` picks. */
  place(
    request: { readonly works: readonly string[]; readonly limit: number },
    choose: (
      due: readonly JobRecord[],
    ) => readonly { readonly job: JobRecord; readonly worker: string }[],
  ): Promise<readonly JobRecord[]>;
  /** Lists the Jobs assigned to a worker, or only those that must stop. */
  list(worker: string, only?: "stopping"): Promise<readonly JobRecord[]>;
  /** Counts the Jobs assigned to these workers, by worker and handler. */
  count(workers: readonly string[]): Promise<readonly PlacedWork[]>;
  /** Renames the finished Job `before` to `id`, and stores the new `job`. False on a conflict. */
  replace(before: JobRecord, id: string, job: JobRecord): Promise<boolean>;
}

/** How many Jobs of one handler are assigned to a remote worker. */
export type PlacedWork = {
  readonly worker: string;
  readonly work: string;
  readonly count: number;
};

const WORKER: Columns = [["worker", "worker", "text"]];

function assignmentStatements({ table, rows, forEachRow, skipLocked }: SqlDatabase) {
  const jobs = table("jobs");
  const ofWorkers = `${rows(WORKER)} i join ${jobs} j on j.worker = i."worker"`;
  const oldest = `select ${JOB_COLUMNS} from ${jobs} j
    where j.work = i."work" and j.lane = 'fifo' and j.due_at <= $2 and j.worker is null
      and (j.reserved_until is null or j.reserved_until <= $2)
    order by j.due_at
    limit $3`;
  return {
    /** Locks up to $3 Jobs that are due at $2, for each kind of work in $1. */
    lockDue: `select due.* from ${forEachRow(WORK, oldest + skipLocked)} due`,

    assigned: `select ${JOB_COLUMNS} from ${ofWorkers} where j.remote_state is not null`,

    toStop: `select ${JOB_COLUMNS} from ${ofWorkers} where j.remote_state = 'stop'`,

    countAssigned: `select j.worker as "worker", j.work as "work", count(*) as "count"
      from ${ofWorkers}
      where j.remote_state is not null
      group by j.worker, j.work`,

    rename: `update ${jobs}
      set id = $1, version = version + 1
      where namespace = $2 and id = $3 and version = $4
      returning id`,
  };
}

export function remoteJobs(database: SqlDatabase): RemoteJobs {
  const { exec, now } = database;
  const ofJobs = jobStatements(database);
  const sql = assignmentStatements(database);
  const ofWorkers = (workers: readonly string[]): readonly Rows[] => [
    { columns: WORKER, items: workers.map((worker) => ({ worker })) },
  ];
  /**
   * Locks up to `limit` due Jobs, divided evenly among `works`. What one kind of work leaves unused
   * goes to the kinds that have a backlog.
   */
  const lockDue = async (
    send: Exec,
    works: readonly string[],
    limit: number,
  ): Promise<readonly JobRecord[]> => {
    const found = new Map<string, JobRecord[]>();
    let open = works;
    for (let share = 0, count = 0; open.length > 0 && count < limit;) {
      share += Math.ceil((limit - count) / open.length);
      const items = open.map((work) => ({ work }));
      const rows = await send(sql.lockDue, [{ columns: WORK, items }, now(), share]);
      for (const work of open) found.set(work, []);
      for (const job of rows.map(jobOf)) found.get(job.work)?.push(job);
      open = open.filter((work) => found.get(work)?.length === share);
      count = [...found.values()].flat().length;
    }
    return interleave([...found.values()]).slice(0, limit);
  };
  return {
    async place({ works, limit }, choose) {
      if (works.length === 0) return [];
      return database.transact(async (send) => {
        const due = await lockDue(send, [...new Set(works)], limit);
        const writes = choose(due).map(({ job, worker }) => assignmentOf(job, worker, now()));
        if (writes.length === 0) return [];
        const written = new Set((await writeJobs(database, send, ofJobs, writes)).map(keyText));
        return writes.flatMap(({ next }) => (written.has(keyText(next)) ? [next] : []));
      });
    },
    list: async (worker, only) =>
      (await exec(only ? sql.toStop : sql.assigned, ofWorkers([worker]))).map(jobOf),
    async count(workers) {
      if (workers.length === 0) return [];
      return await select<PlacedWork>(exec, sql.countAssigned, ofWorkers(workers));
    },
    replace: (before, id, job) =>
      database.transact(async (send) => {
        const renamed = await send(sql.rename, [id, before.namespace, before.id, before.version]);
        if (renamed.length === 0) return false;
        await send(ofJobs.insert, [insertRows([successorOf(before, job)])]);
        await database.notify("jobs", send);
        await database.notify("ended", send, [keyText(before)]);
        return true;
      }),
  };
}
