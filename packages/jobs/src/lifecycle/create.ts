import {
  checkId,
  checkInstant,
  checkMisplaced,
  checkObject,
  checkText,
  checkWhen,
  type Instant,
  problem,
  type When,
} from "@mesh/input";
import { type Job, type JobState, lastTask, type Mutable, type Task } from "../model/job.ts";
import type { JobPolicy, JobSpec, NullablePolicy } from "../model/spec.ts";
import { fitWaitEnd, floorTime } from "../parse/bounds.ts";
import { TransitionError } from "../parse/errors.ts";
import { fillSpec } from "../parse/spec.ts";
import { startEffect } from "./effect.ts";
import { advanced, type Transition } from "./outcome.ts";

/** The result of `createJob`: a transition that always has a state. */
export type Creation<S extends JobPolicy = JobSpec> = Transition<S> & {
  readonly state: JobState<S>;
};

/** The second argument of `createJob`. */
interface CreationContext {
  /** A number is stored as its text. */
  readonly jobId: string | number | bigint;
  readonly namespace?: string | null | undefined;
  readonly now: When;
  readonly startAt?: When | null | undefined;
  readonly taskId?: string | null | undefined;
  readonly nameInUse?: boolean | null | undefined;
}

/**
 * A new `pending` Job with one pending task. It keeps a copy of the spec in which `backoffLimit` is
 * filled in: 3 with a `backoff`, and otherwise 0. A spec with an `image` also gets the default
 * `resources`: a request of 100m cpu and 128Mi memory, without a limit.
 * Custom fields are copied unchanged; a misspelled field of `JobPolicy` is an error.
 *
 * `startAt` delays the first attempt; `activeDeadlineSeconds` still counts from `now`. A field with
 * that name in the spec is a custom one, and has no effect.
 *
 * `namespace` is `default` and `taskId` is `<jobId>-1` if absent. Set `nameInUse` if an active Job
 * of the namespace has the same name: the spec is then rejected. Whether the namespace exists is
 * not checked. Throws a `JobSpecError` that lists every problem with its JSON pointer.
 */
export function createJob<S extends JobPolicy>(spec: S, context: CreationContext): Creation<S>;
/** The same for a spec from a database. A setting that is `null` is absent, and is not stored. */
export function createJob<S extends NullablePolicy>(
  spec: S,
  context: CreationContext,
): Creation<Omit<S, keyof JobPolicy> & JobPolicy>;
export function createJob(spec: NullablePolicy, context: CreationContext): Creation<JobPolicy> {
  checkObject(context, "context");
  checkMisplaced(spec, context, ["backoffLimit", "backoff", "activeDeadlineSeconds"]);
  const jobId = checkId(context.jobId, "jobId");
  const namespace = checkText(context.namespace ?? "default", "namespace");
  const taskId = checkText(context.taskId ?? `${jobId}-1`, "taskId");
  const now = checkInstant(floorTime(context.now), "now");
  const job: Job<JobPolicy> = {
    id: jobId,
    namespace,
    spec: fillSpec(spec, { nameInUse: context.nameInUse ?? false }) as JobPolicy,
    status: "pending",
    attempts: 1,
    ignoredFailures: 0,
    taskIds: [taskId],
    createdAt: now,
    updatedAt: now,
  };
  const startAt = fitWaitEnd(checkWhen(context.startAt ?? now, "startAt"), now);
  const notBefore = startAt > now ? startAt : undefined;
  const task = newTask({ id: taskId, jobId, restartCount: 0, now, notBefore });
  const state: JobState<JobPolicy> = { v: 1, job, tasks: [task] };
  return { ...advanced(state, [startEffect(task)]), state };
}

/** A pending task that is not assigned to a node. */
export function newTask(task: {
  readonly id: string;
  readonly jobId: string;
  readonly restartCount: number;
  readonly now: Instant;
  readonly notBefore?: Instant | undefined;
}): Task {
  const { id, jobId, restartCount, now, notBefore } = task;
  const fresh: Mutable<Task> = {
    id,
    jobId,
    actualStatus: "pending",
    desiredStatus: "running",
    restartCount,
    createdAt: now,
    updatedAt: now,
  };
  if (notBefore !== undefined) fresh.notBefore = notBefore;
  return fresh;
}

/** The task for the next attempt. */
export function retryTask(
  state: JobState<JobPolicy>,
  at: Instant,
  nextTaskId: string | undefined,
  notBefore?: Instant,
): Task {
  const { job } = state;
  const restartCount = lastTask(state).restartCount + 1;
  const id = nextTaskId ?? `${job.id}-${restartCount + 1}`;
  checkText(id, "nextTaskId");
  if (job.taskIds.includes(id)) {
    throw new TransitionError([
      problem("job.task-id-used", "/nextTaskId", "the Job already has a task with this id", {
        found: JSON.stringify(id),
        help: "use a new id for each attempt",
      }),
    ]);
  }
  return newTask({ id, jobId: job.id, restartCount, now: at, notBefore });
}
