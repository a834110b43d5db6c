import type { JobWrite } from "../../model/records.ts";
import type { Columns, Exec, Row } from "../database.ts";
import type { JobDriver, SqlDatabase } from "../sql/base/dialect.ts";
import { isFirstSuccess, isFresh, JOB_INSERT, JOB_UPDATE } from "../sql/base/job-rows.ts";
import { jobStatements } from "../sql/job-statements.ts";
import { writeRows } from "../sql/jobs.ts";
import { ONE_ROW } from "./statement.ts";

// Fast statements for the two writes that nearly every Job needs: its insert and its success.
// SQLite's cost grows with each parameter, and with each index on an updated column, so they name
// only the columns that they need.

const NEW: Columns = [...JOB_INSERT, ["deadlineAt", "wake_at", "bigint"]];
const COMPLETED: Columns = [...JOB_UPDATE, ["deleteAt", "wake_at", "bigint"]];

/**
 * Inserts new Jobs. It has no conflict clause, so `prepare` can insert many rows with each call.
 */
const INSERT_NEW = `insert into mesh_jobs (
    namespace, id, work, spec, run, created_at, due_at, wake_at, version, status)
  select i."namespace", i."id", i."work", i."spec", i."facts", i."createdAt", i."dueAt",
    i."deadlineAt", 1, 'pending' from ${ONE_ROW} i where true`;

const COMPLETE = `update mesh_jobs
  set version = i."version",
    status = 'succeeded',
    worker = i."worker",
    claimed_at = i."claimedAt",
    ended_at = i."endedAt",
    wake_at = i."deleteAt",
    result = i."result",
    due_at = null,
    lease_expires_at = null,
    reserved_until = null
  where namespace = i."namespace" and id = i."id"
    and created_at + 0 = i."createdAt" and version = i."version" - 1
    and coalesce(worker = i."worker", true)`;

export const sqliteInsertNew =
  ({ exec }: SqlDatabase): NonNullable<JobDriver["insertNew"]> =>
  (jobs) =>
    jobs.every(isFresh) ? exec(INSERT_NEW, [{ columns: NEW, items: jobs }]) : undefined;

/** Returns a function that stores attempts' results, and returns the keys without a conflict. */
export function resultWriter(
  database: SqlDatabase,
): (send: Exec, writes: readonly JobWrite[]) => Promise<readonly Row[]> {
  const { update } = jobStatements(database);
  return async (send, writes) => {
    const items = writes.flatMap(({ next }) => (next && isFirstSuccess(next) ? next : []));
    const others = writes.filter(({ next }) => !(next && isFirstSuccess(next)));
    return [
      ...(items.length === 0 ? [] : await send(COMPLETE, [{ columns: COMPLETED, items }])),
      ...(others.length === 0 ? [] : await send(update, [writeRows(others)])),
    ];
  };
}
