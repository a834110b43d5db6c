import { checkObject, checkString, checkTime, type Instant } from "@mesh/input";
import type { JobEvent } from "../model/event.ts";
import {
  checkState,
  checkTask,
  currentTask,
  isTerminalJob,
  type JobState,
  type Task,
} from "../model/job.ts";
import type { JobPolicy } from "../model/spec.ts";
import { attemptDeadlineOf } from "../policy/deadlines.ts";
import { decideRetry, isLastAttempt } from "../policy/retry.ts";

/**
 * The event that completes a Job whose attempt `taskId` was declared lost and then succeeded after
 * all. It ends the current attempt as a success, because the work is done. `undefined` if that
 * attempt was not lost, the Job has ended, or the current attempt is past its deadline.
 */
export function lateSuccess(
  state: JobState<JobPolicy>,
  attempt: {
    readonly taskId: string;
    readonly at: Instant;
    /** The attempt was never stored, so it could not be declared lost either. */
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

/**
 * For how many milliseconds the current attempt should run apart from other suspects, because the
 * Job may be what crashes its worker; 0 if it is not a suspect. A suspect lost its last two
 * attempts, or lost the last one and would fail on another loss. It is cleared once it has run
 * twice as long as those attempts took. A Job that was lost past its timeout is a suspect too, for
 * at least a minute.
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
 * The due time that gives an interrupted Job its place in the queue back. After two lost attempts
 * in a row it is the time of the second loss, so that a Job that kills its workers lets others run.
 */
export function placeInQueue(state: JobState<JobPolicy>, startAt: Instant = 0): Instant {
  const { job, tasks } = state;
  const [current, previous] = [currentTask(state), tasks.at(-2)];
  const inherits = current.notBefore === undefined && isLost(previous) && !isLost(tasks.at(-3));
  const { snoozedAt, notBefore, restartCount, createdAt } = inherits ? previous : current;
  if (snoozedAt !== undefined) return job.createdAt;
  return notBefore ?? (restartCount === 0 ? Math.max(createdAt, startAt) : createdAt);
}

/** How long a suspect runs alone at most, so that a long Job does not block its worker. */
const FREEZE_ISOLATION_MS = 60_000;

/** How to run the attempt of a Job that may block its worker's event loop for good. */
export interface FreezeSuspicion {
  readonly isolationMs: number;
  /** A timeout would fail the Job, so no other Job should be able to cause one. */
  readonly runsAlone: boolean;
  /** It has had a second chance, so a loss counts even if it could not run alone. */
  readonly isRepeated: boolean;
}

/**
 * Defined if the Job's latest attempts were lost, and together outlasted its timeout: a frozen
 * worker cannot enforce that itself, and its lease may end first. A snooze or an ordinary failure
 * clears the Job, and a written `maxIgnored` replaces this rule.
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
    // One that was asked to stop timed out on a worker that may have been healthy.
    if (earlier.desiredStatus === "running") count += 1;
  }
  if (lostMs < seconds * 1000) return undefined;
  const runsAlone = isLastAttempt(state, attemptDeadlineOf(state) ?? job.updatedAt);
  return { isolationMs: FREEZE_ISOLATION_MS, runsAlone, isRepeated: count > 1 };
}

/** Whether the current attempt, which ran apart and is lost at `at`, counts as timed out. */
export function isLossTimeout(state: JobState<JobPolicy>, at: Instant): boolean {
  const suspicion = freezeSuspicion(state);
  if (suspicion === undefined) return false;
  return suspicion.isRepeated || at >= (attemptDeadlineOf(state) ?? at);
}

function durationOf(task: Task): number {
  checkTask(task);
  return task.updatedAt - (task.startedAt ?? task.createdAt);
}

function isLost(task: Task | undefined): task is Task {
  return task?.failureReason === "nodeLost";
}
