import {
  PLACED,
  type PlacedWork,
  placementOf,
  successorOf,
  TO_STOP,
} from "../../jobs/remote-assignment.ts";
import type { JobRecord } from "../records.ts";
import { keyText } from "../records.ts";
import type { Store } from "../store.ts";
import { type Columns, fewRows, insert, JOB, members, type Row, recordOf } from "./builder.ts";
import type { Database } from "./database.ts";
import { type JobStatements, jobStatements, pickedText, writeJobs } from "./jobs.ts";
import { where } from "./lists.ts";

const WORKER: Columns = [["worker", "worker", "text"]];

/** As the indexes say it that are only of these. */
const ONLY = {
  failed: "j.status = 'failed'",
  active: "j.due_at is not null and j.worker is not null",
};

/** Each kind of work is a subquery, and SQLite allows 500 of those in a statement. */
const WORKS_PER_QUERY = 100;

const jobsOf = (rows: readonly Row[]) => rows.map((row) => recordOf<JobRecord>(JOB, row));

function placeStatements(database: Database, { jobs }: JobStatements) {
  const workers = database.rows(WORKER);
  const ofWorkers = `${workers} i join ${jobs} j on j.worker = i."worker"`;
  return {
    placed: `select ${members(JOB, "j")} from ${ofWorkers}
      where j.due_at in (${PLACED}, ${TO_STOP})`,
    toStop: `select ${members(JOB, "j")} from ${ofWorkers} where j.due_at = ${TO_STOP}`,
    works: `select j.worker as "worker", j.work as "work", count(*) as "count" from ${ofWorkers}
      where j.due_at in (${PLACED}, ${TO_STOP}) group by j.worker, j.work`,
    /** Only what has ended can have another id. */
    rename: `update ${jobs} set id = $1, version = version + 1
      where namespace = $2 and id = $3 and version = $4 returning id`,
    insert: `${insert(database, jobs, JOB)} on conflict do nothing returning id`,
  };
}

/** The calls of a store about Jobs that are done elsewhere. */
export function placeCalls(database: Database) {
  const { run, now } = database;
  const sql = jobStatements(database);
  const own = placeStatements(database, sql);
  const waitingText = (works: number): string => `${pickedText(sql, works, 3)}
    select ${members(JOB, "j")} from picked p
    join ${sql.jobs} j on j.namespace = p.namespace and j.id = p.id where ${fewRows("j.id")}`;
  const ofWorkers = (workers: readonly string[]) => [
    { columns: WORKER, items: workers.map((worker) => ({ worker })) },
  ];
  return {
    async placeJobs({ works, limit }, choose) {
      if (works.length === 0) return [];
      return database.transact(async (send) => {
        let waiting: readonly JobRecord[] = [];
        for (let i = 0; i < works.length && waiting.length < limit; i += WORKS_PER_QUERY) {
          const batch = works.slice(i, i + WORKS_PER_QUERY);
          const room = limit - waiting.length;
          // A batch takes only its share, so that its backlog does not crowd out later kinds.
          const fair = Math.floor((room * batch.length) / (works.length - i));
          const share = Math.min(room, Math.max(batch.length, fair));
          const rows = await send(waitingText(batch.length), [now(), share, ...batch]);
          waiting = waiting.concat(jobsOf(rows));
        }
        const writes = choose(waiting).map((one) => placementOf(one, now()));
        if (writes.length === 0) return [];
        const written = new Set((await writeJobs(send, sql, writes)).map(keyText));
        return writes.flatMap(({ next }) => (written.has(keyText(next)) ? [next] : []));
      });
    },
    async placedJobs(workers, { isToStop = false } = {}) {
      if (workers.length === 0) return [];
      return jobsOf(await run(isToStop ? own.toStop : own.placed, ofWorkers(workers)));
    },
    async placedWorks(workers) {
      if (workers.length === 0) return [];
      return (await run(own.works, ofWorkers(workers))) as unknown as readonly PlacedWork[];
    },
    replaceJob: (before, id, job) =>
      database.transact(async (send) => {
        const { namespace, version } = before;
        const renamed = await send(own.rename, [id, namespace, before.id, version]);
        if (renamed.length === 0) return false;
        await send(own.insert, [{ columns: JOB, items: [successorOf(before, job)] }]);
        await database.notify("jobs", send);
        return true;
      }),
    async listJobs({ namespace, only, since, after, limit }) {
      const query = where(only === undefined ? "true" : ONLY[only], [
        ["j.namespace = ?", namespace],
        ["j.created_at >= ?", since],
        ["(j.created_at, j.id) < (?, ?)", after?.createdAt, after?.id],
      ]);
      const text = `select ${members(JOB, "j")} from ${sql.jobs} j ${query.text}
        order by created_at desc, id desc limit $${query.values.length + 1}`;
      return jobsOf(await run(text, [...query.values, limit]));
    },
  } satisfies Partial<Store>;
}
