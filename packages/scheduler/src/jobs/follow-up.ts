import { createHash } from "node:crypto";
import { isStateError } from "@mesh/jobs";
import { hookJobOf } from "../model/failure-hook.ts";
import { factsOf, readJob, startsOf } from "../model/job-state.ts";
import { isFinished } from "../model/phase.ts";
import { type JobRecord, type JobWrite, keyText } from "../model/records.ts";
import type { WorkerRuntime } from "../runtime/context.ts";

/**
 * Whether this write finishes its Job as failed. A Job that has passed its deadline counts only
 * once its running attempt has stopped.
 */
export function failsForGood(write: JobWrite | undefined): boolean {
  return write?.next?.status === "failed" && isFinished(write.next) && !isFinished(write.before);
}

/**
 * If the write fails a Job whose handler has `onFailed`, adds the Job that calls the hook. The
 * caller must refresh the definitions first.
 */
export function withFollowUp(runtime: WorkerRuntime, write: JobWrite): JobWrite {
  const { definitions, newId, store, retention } = runtime;
  if (!write.next || !failsForGood(write) || !definitions?.hasOnFailed(write.next.work)) {
    return write;
  }
  const context = { uid: newId(), now: store.now(), retention };
  return { ...write, followUp: hookJobOf(readJob(write.next), context) };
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
