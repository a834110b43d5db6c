import { currentTask } from "@mesh/jobs";
import { attemptLimits, crashIsolationMs, startWindowMs, ttlSecondsOf } from "@mesh/jobs/internal";
import { execute } from "../handlers/execute.ts";
import { type Execution, hasEnded } from "../handlers/execution/execution.ts";
import { MAX_ABANDONED_MS } from "../handlers/steps/steps.ts";
import type { AttemptEnding } from "../jobs/transitions.ts";
import { endOf, isSameJob, isStartedAnew, sendEvents } from "../jobs/transitions.ts";
import { firstSuccessEvent, jobEvent } from "../model/events.ts";
import type { Handler } from "../model/handler.ts";
import { readJob, type WorkState } from "../model/job-state.ts";
import { LOST } from "../model/losses.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import type { JobRecord } from "../model/records.ts";
import { stateOf } from "../model/schedule.ts";
import { firstSuccess, keepSecondsOf } from "../model/writes.ts";
import { MAX_TIMER_MS, sleep, waitAtMost } from "../runtime/clock.ts";
import { callOnError, callOnSucceeded, recordAfter } from "./attempt-hooks.ts";
import { catchUp, needsCatchUp } from "./catch-up.ts";
import { recordExecution } from "./pace.ts";
import { queueOf } from "./queues.ts";
import {
  attemptResultOf,
  noteStored,
  releaseClaims,
  report,
  reportInExchange,
  reportLate,
} from "./report.ts";
import {
  type AbortCause,
  type ActiveExecution,
  abandonCauseOf,
  batchOf,
  isInterrupted,
  type WorkerState,
} from "./state.ts";
import { mayHandOver, releaseSuccessors, takeSuccessor } from "./successors.ts";

const NOT_ABORTED: readonly AbortCause[] = [];

/**
 * Starts the handler of a claimed Job, or adds the Job to a batch. `since` is when its slot was
 * taken, on the monotonic clock.
 */
export function startExecution(
  worker: WorkerState,
  { record, spec }: Pick<Execution, "record" | "spec">,
  { since: startedAt, lease }: { readonly since: number; readonly lease: "borrowed" | "own" },
): ActiveExecution {
  const execution: ActiveExecution = {
    runtime: worker.runtime,
    worker,
    record,
    spec,
    stage: "running",
    handlerStatus: "running",
    controller: undefined,
    abortReason: undefined,
    watcher: undefined,
    steps: undefined,
    reporter: undefined,
    dropReason: undefined,
    dropListeners: undefined,
    mustReplay: worker.isManual === true,
    first: undefined,
    latest: undefined,
    snooze: undefined,
    completing: undefined,
    hasProgressed: false,
    hasQuoted: false,
    startedAt,
    lease,
    leaseEndsAt: startedAt + (record.leaseExpiresAt ?? 0) - worker.runtime.store.now(),
    abortCauses: NOT_ABORTED,
    isReleased: false,
    ending: undefined,
    endedAt: undefined,
    stored: undefined,
    successor: undefined,
    cancelDeadline: undefined,
    cancelGrace: undefined,
    isolatedUntil: record.history ? startedAt + crashIsolationMs(readJob(record)) : 0,
    endIsolation: undefined,
    batch: undefined,
  };
  worker.running.add(execution);
  queueOf(worker.queues, record).running += 1;
  worker.starvation = undefined;
  worker.runtime.recorder?.started(record);
  if (spec.activeDeadlineSeconds || spec.attemptDeadlineSeconds) watchDeadline(execution);
  const batch = batchOf(worker, record.work);
  if (batch !== undefined) {
    worker.batches.add(execution, batch);
    return execution;
  }
  worker.busy += 1;
  worker.countStarted += 1;
  worker.progressAt = startedAt;
  execute(worker.handlers.get(record.work) as Handler, execution);
  return execution;
}

export function onHandlerEnd(execution: ActiveExecution, ending: AttemptEnding): void {
  if (!hasEnded(execution)) finish(execution, ending);
  // The handler was abandoned, and has ended after all. An error in storing the late result is
  // ignored, because the retry does the work.
  else reportLate(execution, ending).catch(() => undefined);
}

/**
 * Ends the execution. The slot and the lease are kept while the `onError` hook runs, so that the
 * retry cannot start before the hook returns.
 */
function finish(execution: ActiveExecution, ending: AttemptEnding): void {
  const { worker } = execution;
  execution.stage = "awaitingHook";
  execution.ending = ending;
  clearTimers(execution);
  execution.endedAt = worker.clock.elapsed();
  const durationMs = execution.endedAt - execution.startedAt;
  const { name } = queueOf(worker.queues, execution.record);
  // Without a pace, a queue of batches is never prefetched.
  if (execution.batch === undefined)
    recordExecution(worker.pace, { queue: name, spec: execution.record.spec }, durationMs);
  worker.runtime.recorder?.ended(execution.record, durationMs);
  const hook = execution.isReleased ? undefined : callOnError(worker.runtime, execution, ending);
  if (hook === undefined) vacateWhenReady(execution, ending);
  else void awaitHook(execution, ending, hook).then(() => vacateWhenReady(execution, ending));
}

/**
 * The wait for `onError` ends this long before a deadline, to leave time for storing the attempt's
 * result before a timeout replaces it.
 */
const DEADLINE_MARGIN_MS = 500;

/**
 * Waits for the `onError` hook, for at most one lease. The wait ends earlier if the attempt would
 * pass its deadline, or its retry could no longer start before the Job's deadline.
 */
function awaitHook(
  execution: ActiveExecution,
  ending: AttemptEnding,
  hook: Promise<void>,
): Promise<void> {
  const { worker } = execution;
  const now = worker.runtime.store.now();
  const state = readJob(execution.record);
  const { endsAt } = attemptLimits(state.job, currentTask(state).startedAt ?? now);
  const retryMs = startWindowMs(readJob(recordAfter(worker.runtime, execution.record, ending)));
  const limitsMs = [endsAt - now, retryMs].filter((ms) => ms > 0);
  const leftMs = Math.max(0, Math.min(...limitsMs) - DEADLINE_MARGIN_MS);
  return new Promise<void>((resolve) => {
    execution.cancelGrace = worker.clock.after(Math.min(worker.leaseMs, leftMs), resolve);
    void hook.then(resolve);
  }).then(() => clearTimers(execution));
}

/**
 * Calls `vacate`, but first waits for a running request for successors (Jobs reserved to take over
 * this queue's slots) if the queue has none in hand.
 */
function vacateWhenReady(execution: ActiveExecution, ending: AttemptEnding): void {
  execution.stage = "awaitingSuccessor";
  const { jobs, awaiting } = queueOf(execution.worker.queues, execution.record).successors;
  if (awaiting !== undefined && jobs.length === 0) awaiting.push(() => vacate(execution, ending));
  else vacate(execution, ending);
}

/**
 * Frees the slot or starts the queue's next reserved Job in it, and stores the execution's result.
 */
function vacate(execution: ActiveExecution, ending: AttemptEnding): void {
  const { worker } = execution;
  const queue = queueOf(worker.queues, execution.record);
  queue.successors.slots = queue.running;
  const catchesUp = execution.batch === undefined && needsCatchUp(worker, execution, ending);
  if (execution.batch !== undefined) {
    worker.slotless -= 1;
    worker.batches.leave(execution);
  } else if (!catchesUp) worker.busy -= 1;
  queue.running -= 1;
  // A ready batch goes before a successor.
  worker.batches.advance();
  const hasSuccessors = queue.successors.jobs.length > 0;
  const hasOwnSlot = execution.batch === undefined && !catchesUp;
  const isCovering = hasSuccessors && hasOwnSlot && mayHandOver(execution, ending);
  if (hasSuccessors && !isCovering) releaseSuccessors(worker, queue);
  const successor = isCovering ? takeSuccessor(worker, queue) : undefined;
  execution.stage = "storing";
  if (successor !== undefined) {
    const next = startExecution(worker, successor, {
      since: worker.clock.elapsed(),
      lease: "borrowed",
    });
    next.leaseEndsAt = Math.min(next.leaseEndsAt, execution.leaseEndsAt);
    execution.successor = next;
    worker.startedSuccessors.push(next);
  }
  if (catchesUp) void storeAndCatchUp(execution, ending);
  else if (isFirstSuccess(execution, ending)) storeFirstSuccess(execution, ending);
  else void storeEnding(execution, ending);
  // The next execution can start while this ending is stored.
  worker.onFreeSlot();
}

const isFirstSuccess = (
  { record, isReleased }: ActiveExecution,
  { status }: AttemptEnding,
): boolean =>
  status === "stopped" && !isReleased && (record.history ?? record.scheduleUid) === undefined;

/**
 * The fast path for the common case, a Job that succeeds at its first attempt. It writes plain
 * columns without building the Job's state, which `replayJob` can derive from them.
 */
function storeFirstSuccess(execution: ActiveExecution, ending: AttemptEnding): void {
  const { worker } = execution;
  const { store, retention, emit } = worker.runtime;
  const { record, spec } = execution;
  const keepSeconds = ttlSecondsOf(spec, "succeeded") ?? keepSecondsOf(retention, "succeeded");
  const at = store.now();
  const write = firstSuccess(record, { at, keepSeconds, result: ending.result });
  worker.write({
    write,
    kind: execution.successor ? "handover" : "end",
    settle(isStored) {
      if (!isStored) return void storeEnding(execution, ending, false);
      execution.stored = write.next;
      emit(firstSuccessEvent(record, at));
      forget(execution);
    },
  });
}

/**
 * Stores how an execution ended: with the worker's next batched round trip if possible, and
 * otherwise with separate writes that are retried. `triesExchange` is false if the batch has just
 * failed.
 */
async function storeEnding(
  execution: ActiveExecution,
  ending: AttemptEnding,
  triesExchange = true,
): Promise<void> {
  const { worker } = execution;
  const mayExchange = triesExchange && !isCutShort(execution) && !execution.isReleased;
  if (mayExchange && (await reportInExchange(execution, ending))) {
    return forget(execution);
  }
  await storeAlone(execution, ending);
  forget(execution);
  // The execution counted against the queue's limit until this write, so claim for the queue again.
  const queue = queueOf(worker.queues, execution.record);
  if (queue.report?.isLimited) worker.wakeQueue(queue.name);
}

/** Stores how an execution ended, and frees its slot once its effects on other Jobs are stored. */
async function storeAndCatchUp(execution: ActiveExecution, ending: AttemptEnding): Promise<void> {
  const { worker } = execution;
  await storeAlone(execution, ending);
  // After an error, the background pass follows the notices, and reports an outage.
  if (!worker.isStopped) await catchUp(worker).catch(() => worker.wakeQueue(execution.record.work));
  worker.busy -= 1;
  forget(execution);
}

async function storeAlone(execution: ActiveExecution, ending: AttemptEnding): Promise<void> {
  if (!isCutShort(execution)) await report(execution, ending);
  else if (!execution.isReleased) await release(execution);
}

function forget(execution: ActiveExecution): void {
  const { worker } = execution;
  // Leave the tracing span of a released execution without a stored result to `abortAll`. It ends
  // the span at once if the execution still ran or was interrupted, and otherwise after storing the
  // result.
  if (!execution.isReleased || execution.stored !== undefined) endSpan(execution);
  followSuccess(execution);
  worker.running.delete(execution);
  execution.endIsolation?.();
  if (worker.running.size === 0) for (const listener of worker.idleListeners.splice(0)) listener();
  // No Job starts while too many results are unstored, so let the worker check again.
  worker.onStored();
}

function followSuccess(execution: ActiveExecution): void {
  const { runtime, successHooks } = execution.worker;
  const hook = execution.isReleased ? undefined : callOnSucceeded(runtime, execution);
  if (hook === undefined) return;
  successHooks.add(hook);
  void hook.then(() => successHooks.delete(hook));
}

function endSpan(execution: ActiveExecution): void {
  const { runtime, clock } = execution.worker;
  const { endedAt } = execution;
  const agoMs = (): number => (endedAt === undefined ? 0 : clock.elapsed() - endedAt);
  try {
    runtime.telemetry?.end?.(execution, () => ({ ...attemptResultOf(execution), agoMs: agoMs() }));
  } catch {
    // A span processor that throws must not keep the execution from ending.
  }
}

/** Undoes the claim of an interrupted execution, or else records it as lost. */
async function release(execution: ActiveExecution): Promise<void> {
  if (!(await releaseClaims(execution.worker, [execution])))
    await report(execution, { ...LOST, completion: execution.ending?.completion });
}

/**
 * Whether the handler failed after a shutdown or a lost lease interrupted it. Such a failure is not
 * counted against the Job.
 */
const isCutShort = ({ abortCauses, ending }: ActiveExecution): boolean =>
  isInterrupted(abortCauses) && ending?.status === "failed" && ending.snoozeUntil === undefined;

function clearTimers({ cancelDeadline, cancelGrace }: ActiveExecution): void {
  cancelDeadline?.();
  cancelGrace?.();
}

const REASONS = {
  cancelled: { code: "cancelled", text: "the Job was cancelled" },
  deadline: { code: "deadline", text: "its deadline has passed" },
  leaseLost: { code: "leaseLost", text: "its lease was lost" },
  takenOver: { code: "leaseLost", text: "its lease was lost" },
  stopping: { code: "stopping", text: "the process is stopping" },
} as const;

/** The `reason` of an aborted signal. */
const abortReasonOf = (cause: AbortCause): Error =>
  Object.assign(new Error(REASONS[cause].text), { code: REASONS[cause].code });

/**
 * Aborts the handler's signal and starts its grace period. A second call with the same cause does
 * not restart the grace period.
 */
export function abort(execution: ActiveExecution, cause: AbortCause): void {
  const { worker } = execution;
  if (hasEnded(execution) || execution.isReleased) return;
  if (cause === "stopping" && execution.stage === "failing") return;
  const isFirst = execution.abortReason === undefined;
  const before = abandonCauseOf(execution);
  execution.abortCauses = [...execution.abortCauses.filter((other) => other !== cause), cause];
  if (!isFirst && abandonCauseOf(execution) === before) return;
  execution.cancelGrace?.();
  execution.cancelGrace = worker.clock.after(
    worker.graceMs,
    () => void endGrace(execution, REASONS[cause].text),
  );
  execution.abortReason ??= abortReasonOf(cause);
  inNeutralContext(() => execution.controller?.abort(execution.abortReason));
  if (execution.batch !== undefined) worker.batches.onAbort(execution);
}

/**
 * Reports a handler that still runs after its grace period. A handler cannot be killed, so after a
 * cancellation, deadline or takeover its attempt is ended without it, which frees the slot.
 */
async function endGrace(execution: ActiveExecution, reason: string): Promise<void> {
  const { worker } = execution;
  const { store, emit } = worker.runtime;
  const message = `${execution.record.id} was asked to stop, because ${reason}, and still runs`;
  emit(jobEvent("job.notStopping", execution.record, { at: store.now(), message }));
  const abandonFor = abandonCauseOf(execution);
  if (abandonFor === undefined) return;
  if (abandonFor === "cancelled" && (await mustAwaitEnd(execution))) return;
  await awaitStepsToUndo(execution);
  if (hasEnded(execution) || execution.isReleased) return;
  const graceSeconds = worker.graceMs / 1000;
  finish(execution, {
    status: "failed",
    reason: abandonFor === "deadline" ? "deadlineExceeded" : "unknown",
    message: `abandoned: ${reason}, and the handler ignored its signal for ${graceSeconds} s`,
  });
}

/** How often an execution that has outlasted its grace period is checked for running steps. */
const STEP_POLL_MS = 100;

/** Waits for the running steps of a handler with `undo`, because only a stored step is undone. */
async function awaitStepsToUndo(execution: ActiveExecution): Promise<void> {
  const { worker, runtime, record } = execution;
  if (!runtime.definitions?.hasUndo(record.work)) return;
  const end = worker.clock.elapsed() + MAX_ABANDONED_MS;
  const isOwn = (): boolean =>
    !hasEnded(execution) && !execution.isReleased && abandonCauseOf(execution) !== "takenOver";
  while (isOwn() && execution.steps?.isWorking() && worker.clock.elapsed() < end)
    await sleep(worker.clock, STEP_POLL_MS);
}

/**
 * Whether a cancelled execution must not be abandoned, because its schedule has the policy
 * `Supersede`, which guarantees that the next run starts only after this handler has returned.
 */
async function mustAwaitEnd(execution: ActiveExecution): Promise<boolean> {
  const { runtime } = execution;
  const { scheduleUid: uid } = execution.record;
  if (uid === undefined) return false;
  try {
    const [schedule] = await runtime.store.listSchedules({ uid, limit: 1 });
    return schedule !== undefined && stateOf(schedule).spec.concurrencyPolicy === "Supersede";
  } catch {
    // The policy is unknown, so keep waiting: overlapping runs are worse than an occupied slot.
    return true;
  }
}

/**
 * Aborts a running handler at its deadline. If this process dies, another one applies the deadline
 * that is stored with the Job.
 */
function watchDeadline(execution: ActiveExecution): void {
  const { worker } = execution;
  const { now } = worker.runtime.store;
  const first = readJob(execution.record);
  const { endsAt, maxMs } = attemptLimits(first.job, currentTask(first).startedAt ?? now());
  const wait = (): void => {
    // The start is in the future if the clock was set back since the Job's creation.
    const left = Math.max(0, Math.min(endsAt - now(), maxMs));
    const next = left > MAX_TIMER_MS ? wait : expire;
    execution.cancelDeadline = worker.clock.after(left, next);
  };
  const expire = async (): Promise<void> => {
    const { record } = execution;
    const state = readJob(record);
    const event = { type: "timeReached", at: Math.max(now(), endsAt) } as const;
    const sent = await worker.send({ record, state, event }).catch(() => undefined);
    const isTakenOver = sent?.record !== undefined && !isSameAttempt(execution, sent);
    if (sent?.record !== undefined && !isTakenOver) {
      execution.record = sent.record;
    }
    abort(execution, isTakenOver ? "takenOver" : "deadline");
  };
  wait();
}

/** Whether the Job as it is stored (`now`) is still in the attempt that this worker runs. */
export function isSameAttempt(
  execution: ActiveExecution,
  now: { readonly record?: JobRecord | undefined; readonly state: WorkState },
): boolean {
  const { worker, record } = execution;
  const state = readJob(record);
  return (
    now.record?.worker === worker.id &&
    isSameJob(now.record, record) &&
    currentTask(now.state).id === currentTask(state).id &&
    !isStartedAnew(state, now.state)
  );
}

/** Resolves when every execution has ended and is stored. */
export function allStored({ running, idleListeners }: WorkerState): Promise<void> {
  return new Promise((resolve) => (running.size === 0 ? resolve() : idleListeners.push(resolve)));
}

/**
 * Resolves when every execution has ended and is stored, and all `onSucceeded` hooks have settled.
 */
export async function allSettled(worker: WorkerState): Promise<void> {
  await allStored(worker);
  await Promise.all(worker.successHooks);
}

/** Aborts all handlers, and releases the Jobs of those that outlast the grace period. */
export async function abortAll(worker: WorkerState): Promise<void> {
  const { running, graceMs, runtime } = worker;
  for (const execution of running) abort(execution, "stopping");
  await waitAtMost(allSettled(worker), graceMs, worker.clock);
  const late = [...running];
  for (const execution of late) {
    execution.isReleased = true;
    execution.endIsolation?.();
    clearTimers(execution);
  }
  const open = late.filter((execution) => !hasEnded(execution) || isCutShort(execution));
  const ended = late.filter((execution) => hasEnded(execution) && !isCutShort(execution));
  const ends = ended.map((one) => endOf(one, one.ending as AttemptEnding, runtime.store.now()));
  for (const execution of open) endSpan(execution);
  // If these writes fail, other processes reclaim the Jobs when their leases expire.
  const storing = sendEvents(runtime, ends).catch(() => []);
  const [sent] = await Promise.all([storing, releaseClaims(worker, open)]);
  for (const [i, execution] of ended.entries()) {
    noteStored(execution, sent[i]);
    void callOnSucceeded(runtime, execution);
    endSpan(execution);
  }
}
