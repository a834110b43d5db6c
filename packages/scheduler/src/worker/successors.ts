import type { Instant } from "@mesh/input";
import type { Execution } from "../handlers/execution/execution.ts";
import type { AttemptEnding } from "../jobs/transitions.ts";
import type { ReservedJob } from "../stores/exchange.ts";
import { waitLimitMs } from "./pace.ts";
import type { Queue } from "./queues.ts";
import {
  checkStart,
  hasTooManyUnstored,
  releaseOf,
  releaseUnstarted,
  unrecordedStart,
} from "./reserved-jobs.ts";
import type { ActiveExecution, WorkerState } from "./state.ts";

// Under a global limit, a slot would be empty for a round trip after each execution. So the worker
// reserves successors, and one starts in the slot of an execution that has just ended. The limit
// holds because the lease of that execution counts until one transaction both ends it and gives the
// successor a lease.

/**
 * How long a queue stops reserving successors (Jobs for its own slots) after one of them could not
 * start without a write to the store.
 */
const REST_MS = 1_000;

/**
 * Adds newly reserved Jobs to the queue's successors. Releases them all if the worker has stopped,
 * or the queue's limits no longer allow successors.
 */
export function addSuccessors(
  worker: WorkerState,
  queue: Queue,
  jobs: readonly ReservedJob[],
): void {
  const { successors } = queue;
  const startBy = worker.clock.elapsed() + waitLimitMs(worker.pace);
  for (const job of jobs) successors.jobs.push({ job, startBy });
  if (worker.isStopped || queue.report?.prefetch !== "successors") releaseSuccessors(worker, queue);
}

/**
 * Whether the next Job may start in this execution's slot, under its lease. That lease must be
 * certain to count against the queue's limit until the execution's result is stored.
 */
export function mayHandOver(execution: ActiveExecution, ending: AttemptEnding): boolean {
  const { worker, abortReason, record, leaseEndsAt } = execution;
  return (
    (abortReason ?? ending.completion ?? record.scheduleUid) === undefined &&
    leaseEndsAt - worker.clock.elapsed() > worker.leaseMs / 3
  );
}

/**
 * Takes the next reserved Job to start in a slot that the queue has just freed. If that Job cannot
 * start, all of the queue's successors are released.
 */
export function takeSuccessor(
  worker: WorkerState,
  queue: Queue,
): Pick<Execution, "record" | "spec"> | undefined {
  const [first] = queue.successors.jobs;
  if (first === undefined) return undefined;
  const now = worker.clock.elapsed();
  const job = unrecordedStart(worker, first.job);
  if (job === undefined) queue.successors.restsUntil = now + REST_MS;
  const mayStart =
    job !== undefined &&
    now <= first.startBy &&
    !worker.isStopped &&
    !worker.isExclusive &&
    worker.prefetch !== false &&
    worker.busy < worker.concurrency &&
    !hasTooManyUnstored(worker) &&
    !isSlotWanted(worker.contenders, queue) &&
    checkStart(job, worker.leaseMs, job.record.claimedAt as Instant) === "start";
  if (!mayStart) return void releaseSuccessors(worker, queue);
  queue.successors.jobs.shift();
  return job;
}

/**
 * Releases the queue's reserved successors with the next exchange. They keep their places in the
 * queue, so that same exchange can claim them.
 */
export function releaseSuccessors(worker: WorkerState, queue: Queue): void {
  const released = queue.successors.jobs.splice(0);
  if (released.length === 0) return;
  for (const { job } of released) {
    const write = releaseOf(job);
    const settle = (isStored: boolean): void => {
      if (!isStored) worker.track(releaseUnstarted(worker.runtime.store, [job]));
    };
    worker.write({ write, kind: "other", settle });
  }
  worker.wakeQueue(queue.name);
}

/**
 * Whether another queue waits for a slot. If so, `queue` must not pass its slots on to its own next
 * Jobs.
 */
export const isSlotWanted = (contenders: readonly Queue[], queue: Queue): boolean =>
  contenders.some((other) => other !== queue);
