import type { Instant } from "@mesh/input";
import { factsOf, storedState } from "../model/job-state.ts";
import type { JobRecord } from "../model/records.ts";
import type { QueuedCount } from "../stores/monitor.ts";

/** What a queued Job's own record tells about why it waits. */
export function queuedStateOf(job: JobRecord, now: Instant): QueuedCount["state"] {
  if (job.dueAt === undefined) return job.scheduleUid === undefined ? "dependency" : "ordered";
  if (job.dueAt <= now) return "due";
  const { snoozedAt, restartCount = 0 } = storedState(job).tasks?.at(-1) ?? {};
  if (snoozedAt !== undefined) return "snoozed";
  if (restartCount > 0) return "backoff";
  return factsOf(job).debounce ? "debounced" : "delayed";
}

/** Whether the Job had its present status at an earlier time, too. */
export function hadStatusAt(record: JobRecord, at: Instant): boolean {
  const { job, tasks } = storedState(record);
  if (record.status === "running")
    return (record.claimedAt ?? tasks?.at(-1)?.startedAt ?? at) <= at;
  if (record.status !== "pending") return (job?.completedAt ?? record.endedAt ?? at) <= at;
  const wasQueued = tasks?.some(
    ({ createdAt, startedAt, finishedAt }) =>
      createdAt <= at && at < (startedAt ?? finishedAt ?? Infinity),
  );
  return wasQueued ?? true;
}
