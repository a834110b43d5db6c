import type { Instant } from "@mesh/input";
import { isSorted } from "../../model/flow-keys.ts";
import { parentOf } from "../../model/job-state.ts";
import { dueAtOf, leaseEndOf, phaseOf, remoteMark } from "../../model/phase.ts";
import type { JobKey, JobRecord } from "../../model/records.ts";
import type { Columns, Row, Rows } from "../database.ts";
import type { ReservedJob } from "../exchange.ts";

// `JobRecord.dueAt` encodes a due time, the end of a lease, or a remote state. The jobs table has a
// column for each of these, and only this file converts between the two forms.

/** The select list that `jobOf` reads, for the table alias `j`. */
export const JOB_COLUMNS = `
  j.namespace, j.id, j.version, j.work, j.status, j.spec, j.run, j.history, j.schedule_uid,
  j.created_at, j.due_at, j.wake_at, j.worker, j.claimed_at, j.ended_at,
  j.lease_expires_at, j.remote_state, j.reserved_until, j.result`;

/** An SQL condition: a local or a remote worker holds the Job `j`. */
export const IS_CLAIMED = "(j.lease_expires_at is not null or j.remote_state is not null)";

export const IS_FINISHED = "status in ('succeeded', 'failed', 'cancelled')";
/**
 * An SQL condition, spelled exactly as in the partial index `jobs_deadlines`. SQLite uses the index
 * only if the text matches, and `not in` would be slower.
 */
export const IS_UNFINISHED =
  "status <> 'succeeded' and status <> 'failed' and status <> 'cancelled'";

/** Converts a row of the jobs table to a `JobRecord`. */
export function jobOf(row: Row): JobRecord {
  const remote =
    row.remote_state && remoteMark(row.remote_state === "run" ? "assigned" : "stopping");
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

/**
 * Converts a row that was just leased to `worker`, or reserved if `worker` is undefined. The row
 * lacks the columns that the claim has set, so their values come from the arguments.
 */
export function takenJob(
  row: Row,
  {
    worker,
    at,
    until,
  }: { readonly worker: string | undefined; readonly at: Instant; readonly until: Instant },
): ReservedJob {
  const hasLease = worker !== undefined;
  const record = {
    namespace: row.namespace,
    id: row.id,
    version: row.version,
    work: row.work,
    status: hasLease ? "running" : "pending",
    spec: row.spec,
    createdAt: row.created_at,
    dueAt: hasLease ? until : row.due_at,
    wakeAt: row.wake_at ?? undefined,
    worker,
    claimedAt: hasLease ? at : undefined,
    endedAt: undefined,
    history: row.history ?? undefined,
    scheduleUid: row.schedule_uid ?? undefined,
    run: row.run ?? undefined,
    reservedUntil: hasLease ? undefined : until,
    result: undefined,
  } as JobRecord;
  return { record, wasAbandoned: Boolean(row.was_abandoned) };
}

/**
 * Whether the Job is newly enqueued and plain: it has no worker, history, schedule or flow control.
 */
export const isFresh = ({
  version,
  status,
  worker,
  history,
  scheduleUid,
  flow,
}: JobRecord): boolean =>
  version === 1 && status === "pending" && (worker ?? history ?? scheduleUid ?? flow) === undefined;

/** Whether the Job has succeeded at its first attempt, so that it needs no `history`. */
export const isFirstSuccess = ({ status, history }: JobRecord): boolean =>
  status === "succeeded" && history === undefined;

export const WORK: Columns = [["work", "work", "text"]];

export const JOB_KEY: Columns = [
  ["namespace", "namespace", "text"],
  ["id", "id", "text"],
];

export const keyRows = (jobs: readonly JobKey[]): Rows => ({
  columns: JOB_KEY,
  items: jobs.map(({ namespace, id }) => ({ namespace, id })),
});

/** The columns of a batch of Job updates, whose rows `updateOf` builds. */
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

/**
 * The columns of `JOB_UPDATE`, plus the worker that is expected to hold the Job, and whether the
 * write ends an expired reservation.
 */
export const JOB_WRITE: Columns = [
  ...JOB_UPDATE,
  ["holder", "holder", "text"],
  ["isAbandoned", "was_abandoned", "boolean"],
];

/** The columns of a batch of new Jobs, whose rows `insertOf` builds. */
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
  ["parentId", "parent_id", "text"],
  ["parentCall", "parent_call", "text"],
  ["runId", "run_id", "text"],
];

/** The row for updating a Job: its identity, and every column that can change. */
export function updateOf(job: JobRecord): Record<string, unknown> {
  const phase = phaseOf(job);
  return {
    namespace: job.namespace,
    id: job.id,
    createdAt: job.createdAt,
    version: job.version,
    status: job.status,
    dueAt: dueAtOf(job),
    leaseExpiresAt: leaseEndOf(job),
    remoteState: phase === "assigned" ? "run" : phase === "stopping" ? "stop" : undefined,
    wakeAt: job.wakeAt,
    worker: job.worker,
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
  const parent = parentOf(job);
  row.parentId = parent?.id;
  row.parentCall = parent?.call;
  row.runId = parent?.run?.id;
  if (isSorted(job.flow)) row.lane = job.dueAt === job.createdAt ? "sorted" : "delayed";
  return Object.assign(row, job.flow);
}
