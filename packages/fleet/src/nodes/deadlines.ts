// Only a node knows whether its attempt still ran at a deadline. So a deadline is applied when the
// node's heartbeat or report shows that, or when the attempt is lost. An outage fails no run that
// ended in time.

import type { Instant } from "@mesh/input";
import { currentTask, deadlineOf, isTerminalJob } from "@mesh/jobs";
import { attemptLimits } from "@mesh/jobs/internal";
import type { HeartbeatRequest } from "@mesh/protocol";
import type { JobTransition, WorkState } from "@mesh/scheduler/control-plane";
import type { Fleet } from "../model/fleet.ts";
import { jobIdOf, taskIdOf } from "../model/job-ids.ts";
import { specOfRecord } from "../model/job-spec.ts";

export type AssignedJob = Omit<JobTransition, "event">;

/** Applies retention, and the deadlines of Jobs that wait for a node. */
export function maintainJobs({ scheduler }: Fleet): Promise<Instant | undefined> {
  return scheduler.jobs.maintain(async (overdue) =>
    overdue.filter(({ worker }) => worker !== undefined),
  );
}

/** The event that applies the deadlines up to `at`, if the Job has any. */
export function deadlinesUntil(job: AssignedJob, at: Instant): readonly JobTransition[] {
  const hasDeadline = earliestDeadline(job.state, at) < Infinity;
  return hasDeadline ? [{ ...job, event: { type: "timeReached", at } }] : [];
}

/** The next deadline of an assigned Job. An attempt that has not started counts from `now`. */
export function earliestDeadline(state: WorkState, now: Instant): Instant {
  const { job } = state;
  if (isTerminalJob(job.status)) return Infinity;
  const { startedAt = now, desiredStatus } = currentTask(state);
  if (desiredStatus === "removed") return deadlineOf(job) ?? Infinity;
  return attemptLimits(job, startedAt).endsAt;
}

/** Applies the deadlines that a heartbeat shows to be missed. Returns the node's next deadline. */
export async function applyDeadlines(
  { scheduler }: Fleet,
  { node, serverTime = Infinity, endingTasks }: HeartbeatRequest,
): Promise<Instant | undefined> {
  const at = Math.min(serverTime, scheduler.now());
  const limited = (await scheduler.assignments.list(node)).filter((record) => {
    const spec = specOfRecord(record);
    return (spec.activeDeadlineSeconds ?? spec.attemptDeadlineSeconds) !== undefined;
  });
  const ending = new Set(endingTasks);
  const running = (await scheduler.assignments.readStates(limited)).filter(
    ({ record, state }) => !ending.has(taskIdOf(record, jobIdOf(record), currentTask(state).id)),
  );
  const overdue = running.filter(({ state }) => earliestDeadline(state, at) <= at);
  const sent = await scheduler.jobs.transition(overdue.flatMap((job) => deadlinesUntil(job, at)));
  const deadlines = [...running, ...sent].flatMap((job) =>
    job === undefined ? [] : earliestDeadline(job.state, at),
  );
  const next = Math.min(...deadlines.filter((deadline) => deadline > at));
  return next === Infinity ? undefined : Math.ceil(next);
}
