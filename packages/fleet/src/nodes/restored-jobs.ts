// A Job that was active in a backup may have run since. So the restored server starts none of them:
// only an attempt that its agent still has goes on.

import { currentTask, type JobEvent } from "@mesh/jobs";
import { factsOf, type JobTransition } from "@mesh/scheduler/control-plane";
import type { Fleet } from "../model/fleet.ts";
import { stateOf } from "../resources/job-lookup.ts";
import type { AssignedJob } from "./deadlines.ts";

const PAGE = 500;

const FAILURE = {
  status: "failed",
  isPermanent: true,
  message: "it may have run since the backup that was restored; mesh rerun runs it again",
} as const;

/** Fails the Jobs that wait, and marks the current attempts. */
export async function holdRestoredJobs({ scheduler }: Fleet): Promise<void> {
  const keys = await scheduler.jobs.unfinishedKeys();
  for (let from = 0; from < keys.length; from += PAGE) {
    const marked: AssignedJob[] = [];
    const failures: JobTransition[] = [];
    for (const record of await scheduler.jobs.load(keys.slice(from, from + PAGE))) {
      const state = stateOf(record);
      if (state === undefined) continue;
      const taskId = currentTask(state).id;
      const report = { ...FAILURE, reason: "unknown", taskId, at: scheduler.now() } as const;
      if (record.worker !== undefined) marked.push({ record, state });
      else failures.push({ record, state, event: { type: "taskReported", ...report } });
    }
    await scheduler.jobs.transition(failures);
    // A Job that has failed here is marked too, because it resumes if an agent has its attempt.
    for (const { record, state } of [...marked, ...failures])
      await scheduler.jobs.markRestored(record, currentTask(state).id);
  }
}

/** Whether the Job's current attempt was active in a restored backup. */
export const isRestored = ({ record, state }: AssignedJob): boolean =>
  factsOf(record).restoredTaskId === currentTask(state).id;

/** The event, without a retry if it ends a restored attempt whose work has no known result. */
export function consideringRestore(job: AssignedJob, event: JobEvent): JobEvent {
  if (event.type !== "taskReported" || !isRestored(job)) return event;
  if (event.status !== "failed" && event.status !== "removed") return event;
  const reason = event.status === "failed" ? event.reason : undefined;
  const wasCancelled = job.state.job.status === "cancelled";
  if (wasCancelled || reason === "outOfMemory") return event;
  return { ...event, ...FAILURE, reason: reason === "nodeLost" ? reason : "unknown" };
}
