import { checkObject, checkString, checkTime, type Instant } from "@mesh/input";
import type { JobEvent } from "../model/event.ts";
import {
  checkState,
  checkTask,
  currentTask,
  type FailureReason,
  isLost,
  isTerminalJob,
  type JobState,
  type Task,
} from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";
import { attemptDeadlineOf } from "../policy/deadlines.ts";
import { decideRetry, isLastAttempt } from "../policy/retry.ts";

/**
 * The event that completes a Job whose attempt `taskId` was declared lost, because its lease
 * expired, and then succeeded after all. The event ends the current attempt as a success, because
 * the work is done. `undefined` if `taskId` was not lost, the Job has ended, or the current attempt
 * is past its deadline.
 */
export function lateSuccess(
  state: JobState<JobPolicy>,
  attempt: {
    readonly taskId: string;
    readonly at: Instant;
    /** True if the attempt's start was never stored. It then need not be marked as lost. */
    readonly isUnrecorded?: boolean | undefined;
  },
): JobEvent | undefined {
  checkState(state);
  const { taskId, at, isUnrecorded = false } = checkObject(attempt, "attempt");
  checkString(taskId, "taskId");
  checkTime(at, "at");
  const lost = state.tasks.find(({ id }) => id === taskId);
  const { id, desiredStatus } = currentTask(state);
  if (lost === undefined || !(isUnrecorded || isLost(lost))) return undefined;
  if (isTerminalJob(state.job.status) || desiredStatus === "removed") return undefined;
  const message = `attempt ${lost.restartCount + 1} succeeded after its lease had expired`;
  return { type: "taskReported", taskId: id, at, status: "stopped", exitCode: 0, message };
}

/** Whether a retry may follow if the current attempt is declared lost at `at` or later. */
export function isRetriedIfLost({ job }: JobState<JobPolicy>, at: Instant): boolean {
  const isRetried = (failureReason: FailureReason): boolean =>
    decideRetry(job, { exitCode: 1, failureReason }, at).retry !== false;
  // An attempt that is lost after its deadline fails for that reason.
  const mayTimeOut = job.spec.attemptDeadlineSeconds !== undefined;
  const isFollowed = isRetried("nodeLost") || (mayTimeOut && isRetried("deadlineExceeded"));
  return isFollowed && !isTerminalJob(job.status);
}

/**
 * For how many milliseconds a worker should run this attempt without any other suspect: a Job that
 * may be what crashes its worker. 0 if this Job is not a suspect.
 *
 * An attempt is lost if its worker disappeared (`nodeLost`). A Job is a suspect if its last two
 * attempts were lost, or if the last one was lost and another loss would fail the Job. The
 * isolation lasts twice as long as the longer lost attempt. A Job whose lost attempts together
 * outlasted `attemptDeadlineSeconds` is a suspect too, for at least a minute.
 */
export function crashIsolationMs(state: JobState<JobPolicy>): number {
  checkState(state);
  const { job, tasks } = state;
  const leastMs = freezeSuspicion(state)?.isolationMs ?? 0;
  const last = tasks.at(-2);
  if (!isLost(last)) return leastMs;
  const lost = [last, tasks.at(-3)].filter(isLost);
  if (lost.length < 2 && decideRetry(job, last, job.updatedAt).retry) return leastMs;
  return Math.max(leastMs, 2 * Math.max(1, ...lost.map(durationOf)));
}

/**
 * The due time by which a Job whose attempt was interrupted keeps its earlier position in the
 * queue. After two lost attempts in a row, the result is the time of the latest loss instead, so
 * that a Job that kills its workers lets other Jobs run first.
 */
export function placeInQueue(state: JobState<JobPolicy>, startAt: Instant = 0): Instant {
  const { job, tasks } = state;
  const [current, previous] = [currentTask(state), tasks.at(-2)];
  const inherits = current.notBefore === undefined && isLost(previous) && !isLost(tasks.at(-3));
  const { snoozedAt, notBefore, restartCount, createdAt } = inherits ? previous : current;
  if (snoozedAt !== undefined) return job.createdAt;
  return notBefore ?? (restartCount === 0 ? Math.max(createdAt, startAt) : createdAt);
}

/**
 * How long a Job that may freeze its worker is isolated. The limit keeps a long Job from blocking
 * the worker for others.
 */
const FREEZE_ISOLATION_MS = 60_000;

/** How to run the attempt of a Job that may block its worker's event loop for good. */
export interface FreezeSuspicion {
  readonly isolationMs: number;
  /**
   * Whether the attempt must be its worker's only one. True for the Job's last attempt, so that
   * another Job that freezes the worker cannot make this one time out and fail.
   */
  readonly runsAlone: boolean;
  /**
   * Whether several attempts in a row were lost. Another loss then counts as a timeout, even if the
   * attempt did not run alone.
   */
  readonly isRepeated: boolean;
}

/**
 * How to run a Job that is suspected of freezing its worker, or `undefined` if it is not.
 *
 * A Job is suspected if its latest attempts were lost and together outlasted
 * `attemptDeadlineSeconds`. A frozen worker cannot enforce that timeout, so its attempts are lost
 * instead. A snooze or an ordinary failure ends the suspicion. A Job that sets `maxIgnored` is
 * never suspected, because it limits its lost attempts itself.
 */
export function freezeSuspicion(state: JobState<JobPolicy>): FreezeSuspicion | undefined {
  const { job, tasks } = state;
  const { attemptDeadlineSeconds: seconds, failurePolicy } = job.spec;
  if (seconds === undefined || failurePolicy?.maxIgnored !== undefined) return undefined;
  let count = 0;
  let lostMs = 0;
  for (let i = tasks.length - 1; i > 0 && tasks[i]?.snoozedAt === undefined; i -= 1) {
    const earlier = tasks[i - 1];
    if (earlier?.failureReason !== "deadlineExceeded" && !isLost(earlier)) break;
    if (isLost(earlier)) lostMs += durationOf(earlier);
    // Do not count an attempt that was asked to stop: it timed out, and its worker may have been
    // healthy.
    if (earlier.desiredStatus === "running") count += 1;
  }
  if (lostMs < seconds * 1000) return undefined;
  const runsAlone = isLastAttempt(state, attemptDeadlineOf(state) ?? job.updatedAt);
  return { isolationMs: FREEZE_ISOLATION_MS, runsAlone, isRepeated: count > 1 };
}

/**
 * Whether the current attempt, which was isolated and is lost at `at`, counts as a timeout of the
 * Job instead of a failure of its worker.
 */
export function isLossTimeout(state: JobState<JobPolicy>, at: Instant): boolean {
  const suspicion = freezeSuspicion(state);
  if (suspicion === undefined) return false;
  return suspicion.isRepeated || at >= (attemptDeadlineOf(state) ?? at);
}

function durationOf(task: Task): number {
  checkTask(task);
  return task.updatedAt - (task.startedAt ?? task.createdAt);
}
