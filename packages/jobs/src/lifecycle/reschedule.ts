import type { Instant } from "@mesh/input";
import { copyJob, currentTask, type JobState, withTask } from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";
import { deadlineWithDelay, deadlineWithoutDelay, type StartTimes } from "../policy/deadlines.ts";

/**
 * Moves the start of a pending Job to `startAt`. `enqueued` has the Job's original times. If the
 * Job has not run yet, its deadline moves too, because that counts from the first start.
 */
export function rescheduleJob<S extends JobPolicy>(
  state: JobState<S>,
  enqueued: StartTimes,
  { at, startAt }: { readonly at: Instant; readonly startAt: Instant },
): JobState<S> {
  const job = copyJob(state.job);
  job.updatedAt = Math.max(at, job.updatedAt);
  // Forget the messages and children that the Job waited for, or their arrival would end the new
  // delay early.
  if (job.snooze?.waits) job.snooze = { count: job.snooze.count };
  const stored = job.spec.activeDeadlineSeconds;
  if (stored !== undefined && awaitsFirstStart(state)) {
    const { createdAt } = enqueued;
    const deadlineSeconds = deadlineWithoutDelay(stored, enqueued) ?? stored;
    const activeDeadlineSeconds = deadlineWithDelay(deadlineSeconds, { createdAt, startAt });
    job.spec = { ...job.spec, activeDeadlineSeconds };
    // Unblocking a Job moves its `createdAt` forward. Restore the original, from which the new
    // deadline was computed.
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
