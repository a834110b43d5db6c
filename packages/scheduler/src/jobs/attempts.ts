import { archiveTasks, type Task } from "@mesh/jobs";
import { partsOf } from "../compat/fallbacks.ts";
import { readJob, refusalsOf, type WorkState } from "../model/job-state.ts";
import { isLeased } from "../model/phase.ts";
import type { JobRecord, JobWrite } from "../model/records.ts";
import { historyText, KEPT_MESSAGES } from "../model/writes.ts";
import type { Store } from "../stores/store.ts";

// Each attempt reads and writes its Job's history. So that this costs the same however many came
// before, the older ones move to entries of `JobDataStore`, which are written once.

/** Older attempts are archived once a history has this many. */
const MAX_IN_HISTORY = 50;

/** Whether the next write should archive attempts. A remote worker finds its tasks by index. */
export const hasLongHistory = (job: JobRecord, state: WorkState): boolean =>
  state.tasks.length >= MAX_IN_HISTORY && isLeased(job);

/**
 * Stores the older attempts of a Job, and returns the write without them. If that write is lost,
 * the next one replaces the entry, which is named after its first attempt.
 */
export async function archiveAttempts(store: Store, write: JobWrite): Promise<JobWrite> {
  const { before, next } = write;
  if (next?.history === undefined) return write;
  // Every write of this version of the Job archives the same attempts.
  const added = readJob(next).tasks.length - readJob(before).tasks.length;
  const { state, tasks } = archiveTasks(readJob(next), KEPT_MESSAGES + added);
  const name = String(tasks[0]?.restartCount);
  const value = JSON.stringify({ tasks });
  const entry = { kind: "attempts", name, value, at: store.now() } as const;
  if (!(await partsOf(store).jobData.writeStep(before, entry))) return write;
  return { ...write, next: { ...next, history: historyText(state, refusalsOf(next)) } };
}

/** All attempts of a Job, the oldest first. */
export async function readAttempts(store: Store, record: JobRecord): Promise<readonly Task[]> {
  const { job, tasks } = readJob(record);
  if (job.archived === undefined) return tasks;
  const { count } = job.archived;
  const entries = await partsOf(store).jobData.read(record, "attempts");
  const older = entries.flatMap(({ value }): readonly Task[] => JSON.parse(value).tasks);
  return [...older.filter(({ restartCount }) => restartCount < count), ...tasks];
}
