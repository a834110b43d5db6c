import type { Instant } from "@mesh/input";
import { isSorted } from "../../model/flow-keys.ts";
import { PLACED, TO_STOP } from "../../model/phase.ts";
import type { JobRecord } from "../../model/records.ts";
import type { Columns, Row } from "../database.ts";
import type { ReservedJob } from "../exchange.ts";

// `JobRecord` is a released type whose `dueAt` is a due time, a lease end or a remote state. The
// table has a column for each, and this file is the only place that converts between the two.

/** The select list that `jobOf` reads, for the table alias `j`. */
export const JOB_COLUMNS = `
  j.namespace, j.id, j.version, j.work, j.status, j.spec, j.run, j.history, j.schedule_uid,
  j.created_at, j.due_at, j.wake_at, j.worker, j.claimed_at, j.ended_at,
  j.lease_expires_at, j.remote_state, j.reserved_until, j.result`;

/** The condition for a Job that a worker holds, local or remote. */
export const IS_HELD = "(j.lease_expires_at is not null or j.remote_state is not null)";

export const IS_FINISHED = "status in ('succeeded', 'failed', 'cancelled')";
/** Spelled as in the index `jobs_deadlines`: SQLite compares the text, and `not in` is slower. */
export const IS_UNFINISHED =
  "status <> 'succeeded' and status <> 'failed' and status <> 'cancelled'";

/** The record of a row of the jobs table. */
export function jobOf(row: Row): JobRecord {
  const remote = row.remote_state === "run" ? PLACED : row.remote_state === "stop" ? TO_STOP : null;
  return {
    namespace: row.namespace,
    id: row.id,
    version: row.version,
    work: row.work,
    status: row.status,
    spec: row.spec,
    createdAt: row.created_at,
    dueAt:
      remote ??
      (row.worker === null ? row.due_at : (row.lease_expires_at ?? row.due_at)) ??
      undefined,
    wakeAt: row.wake_at ?? undefined,
    worker: row.worker ?? undefined,
    claimedAt: row.claimed_at ?? undefined,
    endedAt: row.ended_at ?? undefined,
    history: row.history ?? undefined,
    scheduleUid: row.schedule_uid ?? undefined,
    run: row.run ?? undefined,
    reservedUntil: row.reserved_until ?? undefined,
    result: row.result ?? undefined,
  } as JobRecord;
}

/** A row that was just claimed by `worker`, or else reserved. It omits the columns just set. */
export function takenJob(
  row: Row,
  {
    worker,
    at,
    until,
  }: { readonly worker: string | undefined; readonly at: Instant; readonly until: Instant },
): ReservedJob {
  const isClaimed = worker !== undefined;
  const record = {
    namespace: row.namespace,
    id: row.id,
    version: row.version,
    work: row.work,
    status: isClaimed ? "running" : "pending",
    spec: row.spec,
    createdAt: row.created_at,
    dueAt: isClaimed ? until : row.due_at,
    wakeAt: row.wake_at ?? undefined,
    worker,
    claimedAt: isClaimed ? at : undefined,
    endedAt: undefined,
    history: row.history ?? undefined,
    scheduleUid: row.schedule_uid ?? undefined,
    run: row.run ?? undefined,
    reservedUntil: isClaimed ? undefined : until,
    result: undefined,
  } as JobRecord;
  return { record, wasAbandoned: Boolean(row.was_abandoned) };
}

export const JOB_KEY: Columns = [
  ["namespace", "namespace", "text"],
  ["id", "id", "text"],
];

/** The fields of `updateOf`. */
export const JOB_UPDATE: Columns = [
  ...JOB_KEY,
  ["createdAt", "created_at", "bigint"],
  ["version", "version", "int"],
  ["status", "status", "text"],
  ["dueAt", "due_at", "bigint"],
  ["leaseExpiresAt", "lease_expires_at", "bigint"],
  ["remoteState", "remote_state", "text"],
  ["wakeAt", "wake_at", "bigint"],
  ["worker", "worker", "text"],
  ["claimedAt", "claimed_at", "bigint"],
  ["endedAt", "ended_at", "bigint"],
  ["history", "history", "text"],
  ["result", "result", "text"],
];

/** The same, and the worker that the writer believes to hold the Job. */
export const JOB_WRITE: Columns = [
  ...JOB_UPDATE,
  ["holder", "holder", "text"],
  ["isAbandoned", "was_abandoned", "boolean"],
];

/** The fields of `insertOf`. */
export const JOB_INSERT: Columns = [
  ...JOB_UPDATE,
  ["work", "work", "text"],
  ["spec", "spec", "text"],
  ["scheduleUid", "schedule_uid", "text"],
  ["run", "run", "text"],
  ["lane", "lane", "text"],
  ["groupKey", "group_key", "text"],
  ["priority", "priority", "int"],
  ["uniqueKey", "unique_key", "text"],
  ["debounceKey", "debounce_key", "text"],
];

/** The identity of a Job, and every column that can change. */
export function updateOf(job: JobRecord): Record<string, unknown> {
  const { worker, dueAt } = job;
  const heldUntil = worker === undefined ? undefined : dueAt;
  const remoteState = heldUntil === PLACED ? "run" : heldUntil === TO_STOP ? "stop" : undefined;
  return {
    namespace: job.namespace,
    id: job.id,
    createdAt: job.createdAt,
    version: job.version,
    status: job.status,
    dueAt: worker === undefined ? dueAt : undefined,
    leaseExpiresAt: remoteState === undefined ? heldUntil : undefined,
    remoteState,
    wakeAt: job.wakeAt,
    worker,
    claimedAt: job.claimedAt,
    endedAt: job.endedAt,
    history: job.history,
    result: job.result,
  };
}

/** Every column of a new Job. */
export function insertOf(job: JobRecord): Row {
  const row = updateOf(job);
  row.work = job.work;
  row.spec = job.spec;
  row.scheduleUid = job.scheduleUid;
  row.run = job.run;
  if (isSorted(job.flow)) row.lane = job.dueAt === job.createdAt ? "sorted" : "delayed";
  return Object.assign(row, job.flow);
}
