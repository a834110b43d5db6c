import { archiveTasks, type Task } from "@mesh/jobs";
import { notesOf, readJob, type WorkState } from "../model/job-state.ts";
import { isLeased } from "../model/phase.ts";
import type { JobRecord, JobWrite } from "../model/records.ts";
import { historyText, KEPT_MESSAGES } from "../model/writes.ts";
import type { WriteStore } from "../stores/store.ts";

// Each attempt reads and writes its Job's whole history. To keep that cost constant, older attempts
// are archived in entries of `JobDataStore`, which are written once.

/** Older attempts are archived once a Job's history has this many attempts. */
const MAX_IN_HISTORY = 50;

/**
 * Whether the next write should archive old attempts. Only leased Jobs are archived, because a
 * remote worker finds its tasks by their index in the history.
 */
export const hasLongHistory = (job: JobRecord, state: WorkState): boolean =>
  state.tasks.length >= MAX_IN_HISTORY && isLeased(job);

/**
 * Archives the older attempts of a Job, and returns `write` without them in its history. It is safe
 * to repeat if `write` is lost: the entry is named after its first attempt, and is replaced.
 */
export async function archiveAttempts(store: WriteStore, write: JobWrite): Promise<JobWrite> {
  const { before, next } = write;
  if (next?.history === undefined) return write;
  // Keep the attempts that this write adds as well, so that all writes based on one version of the
  // Job archive the same attempts.
  const added = readJob(next).tasks.length - readJob(before).tasks.length;
  const { state, tasks } = archiveTasks(readJob(next), KEPT_MESSAGES + added);
  const name = String(tasks[0]?.restartCount);
  const value = JSON.stringify({ tasks });
  const entry = { kind: "attempts", name, value, at: store.now() } as const;
  if (!(await store.jobData.writeStep(before, entry))) return write;
  return { ...write, next: { ...next, history: historyText(state, notesOf(next)) } };
}

/** All attempts of a Job, the oldest first. */
export async function readAttempts(store: WriteStore, record: JobRecord): Promise<readonly Task[]> {
  const { job, tasks } = readJob(record);
  if (job.archived === undefined) return tasks;
  const { count } = job.archived;
  const entries = await store.jobData.read(record, "attempts");
  const older = entries.flatMap(({ value }): readonly Task[] => JSON.parse(value).tasks);
  return [...older.filter(({ restartCount }) => restartCount < count), ...tasks];
}
