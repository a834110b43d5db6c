import { createHash } from "node:crypto";
import { isStateError } from "@mesh/jobs";
import { hookJobOf } from "../model/failure-hook.ts";
import { factsOf, notesOf, readJob, startsOf } from "../model/job-state.ts";
import { isFinished } from "../model/phase.ts";
import { type JobRecord, type JobWrite, keyText } from "../model/records.ts";
import { withNotes } from "../model/writes.ts";
import type { WorkerRuntime } from "../runtime/context.ts";

/**
 * Whether this write finishes its Job as failed, or as cancelled after it may have run a step. A
 * Job that was cancelled or has passed its deadline counts only once its attempt has stopped.
 */
export function mayNeedFollowUp(write: JobWrite | undefined): write is JobWrite {
  if (write?.next === undefined) return false;
  const { before, next } = write;
  const isUnwanted =
    next.status === "failed" || (next.status === "cancelled" && mayHaveRun(before));
  return isUnwanted && isFinished(next) && !isFinished(before);
}

/** A new Job has the version 1, and every claim or reservation raises it. */
const mayHaveRun = (job: JobRecord): boolean => job.version > 1;

/** Whether the Job has steps to undo if it fails or is cancelled now, as far as its row tells. */
export const mayNeedUndo = ({ definitions }: WorkerRuntime, job: JobRecord): boolean =>
  mayHaveRun(job) && definitions?.hasUndo(job.work) === true;

/** Whether `withFollowUp` adds a Job to the write. */
export const needsFollowUp = (runtime: WorkerRuntime, write: JobWrite | undefined): boolean =>
  mayNeedFollowUp(write) &&
  (mayNeedUndo(runtime, write.before) ||
    (write.next?.status === "failed" &&
      runtime.definitions?.hasOnFailed(write.next.work) === true));

/**
 * Adds the Job that runs the handler's `undo` and `onFailed`, if the write calls for one of them.
 * The caller must refresh the definitions first.
 */
export function withFollowUp(runtime: WorkerRuntime, write: JobWrite): JobWrite {
  const { newId, store, retention } = runtime;
  if (!write.next || !needsFollowUp(runtime, write)) return write;
  const undoes = mayNeedUndo(runtime, write.before);
  const options = { uid: newId(), now: store.now(), retention, undoes };
  const followUp = hookJobOf(readJob(write.next), options);
  const notes = undoes ? { ...notesOf(write.next), undo: { jobId: followUp.id } } : undefined;
  return withNotes({ ...write, followUp }, notes);
}

/**
 * Creates the `onFailed` Jobs for Jobs that failed, without ever starting, before any worker had
 * declared their handler and its hook.
 */
export async function storeLateHooks(
  { store, retention }: WorkerRuntime,
  failed: readonly JobRecord[],
): Promise<void> {
  const writes = failed.flatMap((record) => {
    try {
      const state = readJob(record);
      if (factsOf(record).awaitsDefaults === undefined || startsOf(state).count > 0) return [];
      // A deterministic id, so that repeating this at another worker start adds no second hook.
      const hash = createHash("sha256").update(`${record.createdAt} ${record.id}`);
      const context = { uid: hash.digest("hex").slice(0, 18), now: store.now(), retention };
      const next = { ...record, version: record.version + 1 };
      return { before: record, next, followUp: hookJobOf(state, context) };
    } catch (error) {
      // Skip a Job whose state was written by a newer release and cannot be read.
      if (isStateError(error)) return [];
      throw error;
    }
  });
  if (writes.length === 0) return;
  const stored = await store.loadJobs(writes.map(({ followUp }) => followUp));
  const existing = new Set(stored.map(keyText));
  await store.saveJobs(writes.filter(({ followUp }) => !existing.has(keyText(followUp))));
}
