import type { JobRecord, JobWrite } from "../../model/records.ts";
import type { Columns, Exec, Row } from "../database.ts";
import type { JobDriver, SqlDatabase } from "../sql/base/dialect.ts";
import { isFirstSuccess, isFresh, JOB_UPDATE } from "../sql/base/job-rows.ts";
import { jobStatements } from "../sql/job-statements.ts";
import { writeRows } from "../sql/jobs.ts";

// Fast statements for the two writes that nearly every Job needs: its insert and its success.
// SQLite's cost grows with each parameter, and with each index on an updated column, so they name
// only the columns that they need.

const COMPLETED: Columns = [...JOB_UPDATE, ["deleteAt", "wake_at", "bigint"]];

/** How many Jobs one statement inserts, because a call of the driver costs more than its rows. */
const ROWS_PER_INSERT = 16;
const NEW_FIELDS = [
  "namespace",
  "id",
  "work",
  "spec",
  "facts",
  "createdAt",
  "dueAt",
  "deadlineAt",
] as const satisfies readonly (keyof JobRecord)[];

/** Builds the insert of `count` new Jobs, whose parameters are the `NEW_FIELDS` of each. */
function insertNew(count: number): string {
  const rows = Array.from({ length: count }, (_, row) => {
    const parameters = NEW_FIELDS.map((_, i) => `$${row * NEW_FIELDS.length + i + 1}`);
    return `(${parameters.join(", ")}, 1, 'pending')`;
  });
  return `insert or fail into mesh_jobs (
      namespace, id, work, spec, run, created_at, due_at, wake_at, version, status)
    values ${rows.join(", ")}`;
}

const COMPLETE = `update or fail mesh_jobs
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

export function sqliteInsertNew({ transact }: SqlDatabase): JobDriver["insertNew"] {
  const [insertOne, insertMany] = [insertNew(1), insertNew(ROWS_PER_INSERT)];
  const insertAll = async (send: Exec, jobs: readonly JobRecord[]): Promise<void> => {
    for (let sent = 0; sent < jobs.length;) {
      const count = jobs.length - sent >= ROWS_PER_INSERT ? ROWS_PER_INSERT : 1;
      const some = jobs.slice(sent, sent + count);
      const values = some.flatMap((job) => NEW_FIELDS.map((field) => job[field]));
      await send(count === 1 ? insertOne : insertMany, values);
      sent += count;
    }
  };
  return (jobs) => (jobs.every(isFresh) ? transact((send) => insertAll(send, jobs)) : undefined);
}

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
