import { randomUUID } from "node:crypto";
import pg from "pg";
import { type Sample, startStopwatch } from "../base/stopwatch.ts";
import type { Job } from "../libraries/library.ts";
import { CALLERS, forEachIndex, jobAt } from "../libraries/load.ts";
import { openScheduler } from "../libraries/mesh.ts";
import type { Assignment, Transactions } from "./task.ts";

const CREATE_TABLES = `
  create table orders (id integer primary key);
  create table bare_jobs (
    id text primary key,
    work text not null,
    input text not null,
    due_at timestamptz not null default now()
  );
  create index on bare_jobs (work, due_at)`;

const INSERTS = {
  minimal: "insert into bare_jobs (id, work, input) values ($1, $2, $3)",
  insert: `insert into mesh.jobs (namespace, id, version, work, status, spec, created_at, due_at)
    values ('default', $1, 1, $2, 'pending', $3, 0, 0)`,
};

/** Commits transactions that each write one application row and one Job. */
export async function commitTransactions(assignment: Assignment<Transactions>): Promise<Sample> {
  const { target, task, profileFile } = assignment;
  const scheduler = await openScheduler(target, { work: { [jobAt(0).work]: () => {} } });
  const pool = new pg.Pool({ connectionString: target.location, max: CALLERS });
  await pool.query(CREATE_TABLES);
  const clients = await Promise.all(Array.from({ length: CALLERS }, () => pool.connect()));
  for (const client of clients) client.release();
  const addJob = (client: pg.PoolClient, job: Job): Promise<unknown> =>
    task.statement !== "enqueue"
      ? client.query(INSERTS[task.statement], [randomUUID(), job.work, JSON.stringify(job.input)])
      : scheduler.enqueue(job, { transaction: client });

  const stop = await startStopwatch(profileFile);
  await forEachIndex(task.commits, CALLERS, async (index) => {
    const client = await pool.connect();
    await client.query("begin");
    await client.query("insert into orders (id) values ($1)", [index]);
    await addJob(client, jobAt(index));
    await client.query("commit");
    client.release();
  });
  const sample = await stop(task.commits);

  const table = task.statement === "minimal" ? "bare_jobs" : "mesh.jobs";
  const { rowCount } = await pool.query(`select from ${table}`);
  if (rowCount !== task.commits) throw new Error(`${task.commits} commits stored ${rowCount} Jobs`);
  return sample;
}
