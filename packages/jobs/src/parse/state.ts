import {
  type Check,
  type Diagnostic,
  instant,
  listOf,
  mapOf,
  oneOf,
  problem,
  readPlain,
  text,
  variantOf,
  versionOf,
  wholeNumber,
} from "@mesh/input";
import { isTerminalJob, isTerminalTask, type JobState, type Task } from "../model/job.ts";
import type { JobPolicy, JobSpec } from "../model/spec.ts";
import { exitCode, failureReason, message } from "./bounds.ts";
import { StateError } from "./errors.ts";
import { specShape } from "./spec.ts";

const stateShape: Check = /* @__PURE__ */ shapeOfState();

/**
 * Parses a stored Job state. Each field is checked, as is consistency between fields. Of the spec,
 * only the fields that this package reads are checked. Throws a `StateError` that lists every
 * problem. For an unknown version `v` it names the known versions.
 */
export function parseJobState<S extends JobPolicy = JobSpec>(value: unknown): JobState<S> {
  const { copy, problems } = readPlain(value, stateShape);
  if (problems.length > 0) throw new StateError(problems);
  return copy as JobState<S>;
}

function shapeOfState(): Check {
  const whole = mapOf({ v: any, job: shapeOfJob(), tasks: listOf(shapeOfTask(), 1) });
  return versionOf([1], (value, pointer, problems) => {
    whole(value, pointer, problems);
    if (problems.length === 0) checkInvariants(value as JobState<JobPolicy>, problems);
  });
}

/** Accepts any value: `versionOf` has checked this field before. */
function any(): void {}

function shapeOfJob(): Check {
  const positive = wholeNumber(1, Number.MAX_SAFE_INTEGER);
  const count = wholeNumber(0, Number.MAX_SAFE_INTEGER);
  // A key can be empty.
  const key: Check = (value, ...rest) =>
    value === null || value === "" ? undefined : text(value, ...rest);
  const wait = variantOf("kind", {
    message: mapOf({ kind: text, name: text, until: instant }, { key }),
    children: mapOf({
      kind: text,
      name: text,
      call: text,
      count,
      onFailure: oneOf(["Fail", "Continue"]),
    }),
  });
  return mapOf(
    {
      id: text,
      namespace: text,
      spec: specShape,
      status: oneOf(["pending", "running", "succeeded", "failed", "cancelled"]),
      attempts: count,
      ignoredFailures: count,
      taskIds: listOf(text, 1),
      createdAt: instant,
      updatedAt: instant,
    },
    {
      budget: mapOf({ startedAt: instant, earlierTasks: positive }, { deadlineSeconds: positive }),
      archived: mapOf({ count: positive, started: count }, { firstStartedAt: instant }),
      snooze: mapOf({ count }, { reason: message, waits: listOf(wait) }),
      lastExitCode: exitCode,
      reason: oneOf(["backoffLimit", "failurePolicy", "deadlineExceeded"]),
      suspendedAt: instant,
      deletedAt: instant,
      completedAt: instant,
    },
  );
}

function shapeOfTask(): Check {
  return mapOf(
    {
      id: text,
      jobId: text,
      actualStatus: oneOf([
        "pending",
        "assigned",
        "running",
        "healthy",
        "stopped",
        "failed",
        "removed",
      ]),
      desiredStatus: oneOf(["running", "removed"]),
      restartCount: wholeNumber(0, Number.MAX_SAFE_INTEGER),
      createdAt: instant,
      updatedAt: instant,
    },
    {
      nodeId: text,
      containerId: text,
      exitCode,
      failureReason,
      message,
      // Not `instant`, because a long delay can end after the year 9999.
      notBefore: wholeNumber(-Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER),
      snoozedAt: instant,
      firstStartedAt: instant,
      startedAt: instant,
      finishedAt: instant,
    },
  );
}

/** Finds contradictions between fields that are valid by themselves. */
function checkInvariants({ job, tasks }: JobState<JobPolicy>, problems: Diagnostic[]): void {
  const check = (holds: boolean, pointer: string, message: string): void => {
    if (!holds) problems.push(problem("state.invariant", pointer, message));
  };
  const current = tasks[tasks.length - 1] as Task;
  const hasEnded = isTerminalJob(job.status);
  const isLive = !isTerminalTask(current.actualStatus);
  const hasStarted = current.actualStatus === "running" || current.actualStatus === "healthy";
  const limit = (job.spec.backoffLimit ?? 0) + 1;
  const maxIgnored = job.spec.failurePolicy?.maxIgnored ?? 10;
  const archived = job.archived?.count ?? 0;
  const earlier = job.budget?.earlierTasks ?? 0;

  check(job.attempts >= 1 && job.attempts <= limit, "/job/attempts", `must be from 1 to ${limit}`);
  check(job.ignoredFailures <= maxIgnored, "/job/ignoredFailures", `must be at most ${maxIgnored}`);
  check(
    archived + job.taskIds.length === earlier + job.attempts + job.ignoredFailures,
    "/job/taskIds",
    "must have one id for each attempt and each ignored failure",
  );
  check(new Set(job.taskIds).size === job.taskIds.length, "/job/taskIds", "must be unique");
  check(
    tasks.length === job.taskIds.length &&
      tasks.every(
        (task, i) =>
          task.id === job.taskIds[i] && task.jobId === job.id && task.restartCount === archived + i,
      ),
    "/tasks",
    "must be the tasks of this Job, in the order of taskIds",
  );
  check(
    tasks.every((task) => task === current || isTerminalTask(task.actualStatus)),
    "/tasks",
    "only the last task may be live",
  );
  check(hasEnded || isLive, "/tasks", "a Job that has not ended must have a live task");
  check(
    hasEnded || (job.status === "running") === hasStarted,
    "/job/status",
    "must be running if its task is running, and only then",
  );
  check(
    (job.completedAt !== undefined) === hasEnded,
    "/job/completedAt",
    "must be set if the Job has ended, and only then",
  );
  check(
    (job.reason !== undefined) === (job.status === "failed"),
    "/job/reason",
    "must be set if the Job has failed, and only then",
  );
  check(
    job.status !== "succeeded" || (current.actualStatus === "stopped" && current.exitCode === 0),
    "/job/status",
    "must not be succeeded unless the last task stopped with exit code 0",
  );
  check(
    job.deletedAt === undefined || (hasEnded && isLive),
    "/job/deletedAt",
    "must not be set unless the Job has ended and has a live task",
  );
}
