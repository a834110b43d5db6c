import type { Instant } from "@mesh/input";
import { copyJob, currentTask, type JobState, withTask } from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";
import { deadlineWithDelay, deadlineWithoutDelay, type StartTimes } from "../policy/deadlines.ts";

/**
 * The state in which a pending Job may start at `startAt`, instead of as it was `enqueued`.
 * The deadline moves only with the first start, from which it counts.
 */
export function rescheduleJob<S extends JobPolicy>(
  state: JobState<S>,
  enqueued: StartTimes,
  { at, startAt }: { readonly at: Instant; readonly startAt: Instant },
): JobState<S> {
  const job = copyJob(state.job);
  job.updatedAt = Math.max(at, job.updatedAt);
  // What it has waited for before must not end the new delay.
  if (job.snooze?.waits) job.snooze = { count: job.snooze.count };
  const stored = job.spec.activeDeadlineSeconds;
  if (stored !== undefined && awaitsFirstStart(state)) {
    const { createdAt } = enqueued;
    const deadlineSeconds = deadlineWithoutDelay(stored, enqueued) ?? stored;
    const activeDeadlineSeconds = deadlineWithDelay(deadlineSeconds, { createdAt, startAt });
    job.spec = { ...job.spec, activeDeadlineSeconds };
    // The new delay includes any time spent blocked, which had been added to `createdAt`.
    job.createdAt = createdAt;
    if (job.budget) job.budget = { deadlineSeconds, ...job.budget, startedAt: startAt };
  }
  const task = { ...currentTask(state), notBefore: startAt, updatedAt: job.updatedAt };
  return withTask(state, job, task);
}

/** Whether a pending Job has not run since it was created or reopened. */
export function awaitsFirstStart(state: JobState<JobPolicy>): boolean {
  const { restartCount, snoozedAt } = currentTask(state);
  return snoozedAt === undefined && restartCount === (state.job.budget?.earlierTasks ?? 0);
}
