import { currentTask } from "@mesh/jobs";
import { lateSuccess } from "@mesh/jobs/internal";
import { isStoreError, StoreError } from "../errors/errors.ts";
import { headlineOf, messageOf } from "../errors/thrown.ts";
import { NOT_COMMITTED } from "../handlers/ending.ts";
import type { AttemptEnding, Sent } from "../jobs/transitions.ts";
import {
  endOf,
  isSameJob,
  isStartedAnew,
  isWorkDone,
  type PendingEvent,
  prepareEvent,
  sendEvents,
  stateForSuccess,
} from "../jobs/transitions.ts";
import { jobEvent } from "../model/events.ts";
import { flowOf, readJob, taskAt } from "../model/job-state.ts";
import { isClaimed } from "../model/phase.ts";
import type { JobRecord } from "../model/records.ts";
import { placeOf } from "../model/waits.ts";
import { withoutClaim } from "../model/writes.ts";
import { batched } from "../runtime/batcher.ts";
import { sleep } from "../runtime/clock.ts";
import type { AttemptResult, WorkerRuntime } from "../runtime/context.ts";
import { noteFailure, noteSuccess } from "../runtime/loop.ts";
import { unlockedOf } from "../stores/batches.ts";
import { isSimpleUpdate } from "../stores/exchange.ts";
import { queueDirectory } from "../stores/queue-directory.ts";
import { type ActiveExecution, hasSlot, isInterrupted, type WorkerState } from "./state.ts";

/** How long a worker keeps trying to store a result while the database is down or locked. */
const OUTAGE_MS = 3_600_000;

/** How long a result waits for a lock on its Job's row before the wait is reported as an error. */
const LOCKED_MS = 10_000;

/**
 * Returns a function that stores Job events in batches. An event whose Job is locked rejects at
 * once with `locked`. Otherwise the whole batch would wait for the lock, and the leases of its
 * other Jobs could expire.
 */
export function eventSender(runtime: WorkerRuntime): WorkerState["send"] {
  const send = batched(async (events: readonly PendingEvent[]) => {
    const records = events.map(({ record }) => record);
    const unlocked = new Set(await unlockedOf(runtime.store, records));
    const free = events.filter(({ record }) => unlocked.has(record));
    const sent = await sendEvents(runtime, free);
    const results = new Map(free.map((event, i) => [event, { sent: sent[i] }]));
    return events.map((event) => results.get(event));
  });
  return async (event) => {
    const result = await send(event);
    if (result !== undefined) return result.sent;
    const help = "wait for the transaction that has changed it, or end it; see pg_stat_activity";
    throw new StoreError("locked", `the Job ${event.record.id} is locked`, help);
  };
}

/**
 * Stores how an execution ended with the worker's next batched round trip. False if that is not
 * possible or fails: the caller must then use `report`.
 */
export function reportInExchange(
  execution: ActiveExecution,
  ending: AttemptEnding,
): Promise<boolean> | false {
  const { worker, runtime } = execution;
  // A handler that completed its Job in its own transaction has changed the row.
  if (ending.completion !== undefined) return false;
  const event = prepareEvent(runtime, endOf(execution, ending, runtime.store.now()));
  if (event === undefined || !isSimpleUpdate(event.write)) return false;
  return new Promise((resolve) => {
    const settle = (isStored: boolean): void => {
      if (isStored) execution.stored = event.write.next;
      if (isStored) event.publish();
      resolve(isStored);
    };
    worker.write({
      write: event.write,
      kind: execution.successor ? "handover" : "end",
      settle,
    });
  });
}

/** Stores how an execution ended, and retries while the store fails. */
export async function report(execution: ActiveExecution, ending: AttemptEnding): Promise<void> {
  const { worker, runtime } = execution;
  const since = runtime.store.now();
  for (let delayMs = 50; !execution.isReleased; delayMs = Math.min(delayMs * 2, 2_000)) {
    try {
      // The Job that took over this slot runs under this execution's lease. Ending the lease before
      // that Job has its own would let the queue exceed its limit.
      if (!isCounted(execution.successor)) await worker.renew();
      if (!isCounted(execution.successor)) {
        await sleep(worker.clock, delayMs);
        continue;
      }
      const sent = await worker.send(endOf(execution, ending, runtime.store.now()));
      noteStored(execution, sent);
      if (sent?.wasIgnored) await reportLate(execution, ending);
      return noteSuccess(runtime, execution);
    } catch (error) {
      const waitedMs = runtime.store.now() - since;
      const isLocked = isStoreError(error) && error.code === "locked";
      if (!isLocked || waitedMs >= LOCKED_MS) noteFailure(runtime, execution, error);
      if (waitedMs > (isStoreError(error) ? OUTAGE_MS : worker.leaseMs)) {
        emitProblem(execution, "finished, but its result could not be stored: it will run again");
        break;
      }
      await sleep(worker.clock, delayMs);
    }
  }
  runtime.failing.delete(execution);
}

export function noteStored(execution: ActiveExecution, sent: Sent | undefined): void {
  if (sent?.wasIgnored === false) execution.stored = sent.record;
}

/** Completes the Job if this execution succeeded after its lease or reservation was ended. */
export async function reportLate(execution: ActiveExecution, ending: AttemptEnding): Promise<void> {
  const { worker } = execution;
  if (!isWorkDone(execution, ending)) return;
  const { store } = worker.runtime;
  const { id: taskId, restartCount } = currentTask(readJob(execution.record));
  // Repeats only if yet another attempt started in between, which the retry limit bounds.
  while (!worker.isStopped || worker.running.has(execution)) {
    const [record] = await store.loadJobs([execution.record]);
    if (record === undefined || !isSameJob(record, execution.record)) return;
    // Completing the Job would free the slot of a retry that is still running.
    if (isClaimed(record) && record.status !== "failed" && (await holdsOthersBack(worker, record)))
      return;
    const state = stateForSuccess(record);
    const isUnrecorded = isStartedAnew(readJob(execution.record), state);
    const event = lateSuccess(state, { taskId, at: store.now(), isUnrecorded });
    if (event === undefined) {
      if (
        state.job.status === "failed" &&
        taskAt(state, restartCount)?.failureReason === "nodeLost"
      ) {
        emitProblem(execution, "succeeded after its lease had expired and the Job had failed");
      }
      return;
    }
    const sent = await worker.send({ record, state, event, result: ending.result, isDone: true });
    if (!sent?.wasIgnored) return noteStored(execution, sent);
  }
}

/**
 * Undoes the claims of Jobs that did not run or were interrupted, so that no attempt is counted.
 * Returns whether all of them were released.
 */
export async function releaseClaims(
  { runtime }: WorkerState,
  executions: readonly Pick<ActiveExecution, "record">[],
): Promise<boolean> {
  const writes = executions.flatMap(({ record }) =>
    record.claimedAt === undefined
      ? []
      : [{ before: record, next: withoutClaim(record, placeOf(record, record.claimedAt)) }],
  );
  const written = await runtime.store.saveJobs(writes).catch(() => []);
  return written.length === executions.length;
}

type EndedExecution = Pick<ActiveExecution, "ending" | "stored" | "abortReason" | "abortCauses">;

const DEADLINE = { type: "deadlineExceeded", message: "its deadline has passed" };
const LEASE_LOST = { type: "leaseLost", message: "its lease was lost" };

/**
 * The outcome of an attempt. It follows the stored Job, even if the handler returned or threw
 * something else.
 */
export function attemptResultOf({
  ending,
  stored,
  abortReason,
  abortCauses,
}: EndedExecution): AttemptResult {
  const cause = (abortReason as { code?: string } | undefined)?.code;
  if (stored?.status === "succeeded") return { outcome: "succeeded" };
  if (stored?.status === "cancelled" || cause === "cancelled") return { outcome: "cancelled" };
  const hasSnoozed = ending?.snoozeUntil !== undefined;
  if (hasSnoozed && stored && currentTask(readJob(stored)).snoozedAt !== undefined) {
    return { outcome: "snoozed" };
  }
  const exception =
    ending !== undefined && "error" in ending
      ? { ...headlineOf(ending.error), stack: messageOf(ending.error) }
      : undefined;
  if (cause === "deadline") return { outcome: "failed", error: DEADLINE, exception };
  if (cause === "stopping") return { outcome: "interrupted" };
  if (isInterrupted(abortCauses) || stored === undefined) {
    return { outcome: "lost", error: LEASE_LOST, exception };
  }
  if (exception !== undefined) {
    const error = { type: exception.name, message: exception.message };
    return { outcome: "failed", error, exception };
  }
  if (ending?.status === "failed" && ending.message === NOT_COMMITTED) {
    return { outcome: "failed", error: { type: "notCommitted", message: NOT_COMMITTED } };
  }
  // The handler returned, yet the Job did not succeed: another process has applied its deadline.
  return { outcome: "failed", error: DEADLINE };
}

/**
 * Follows the chain of executions that took over one slot. Returns false if one of them runs
 * without a stored lease, and so is not yet counted against the queue's limit.
 */
function isCounted(successor: ActiveExecution | undefined): boolean {
  for (let execution = successor; execution !== undefined; execution = execution.successor) {
    if (execution.lease === "own") return true;
    if (hasSlot(execution)) return false;
  }
  return true;
}

async function holdsOthersBack({ runtime }: WorkerState, record: JobRecord): Promise<boolean> {
  if (flowOf(record).debounceKey !== undefined) return true;
  const handlers = await runtime.store.flow.handlers();
  return queueDirectory(handlers).find(record.work).limits !== undefined;
}

function emitProblem(execution: ActiveExecution, problem: string): void {
  const { runtime, record } = execution;
  const message = `${record.id} ${problem}`;
  runtime.emit(jobEvent("job.problem", record, { at: runtime.store.now(), message }));
}
