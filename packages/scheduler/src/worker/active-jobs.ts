import { currentTask } from "@mesh/jobs";
import { attemptLimits, crashIsolationMs, startWindowMs, ttlSecondsOf } from "@mesh/jobs/internal";
import type { RateLimit } from "../handlers/attempt/rate-limit.ts";
import { runHandler } from "../handlers/execute.ts";
import type { AttemptEnding } from "../jobs/transitions.ts";
import { endOf, isSameJob, isStartedAnew, sendEvents } from "../jobs/transitions.ts";
import { firstSuccessEvent, jobEvent } from "../model/events.ts";
import type { Handler } from "../model/handler.ts";
import { readJob, type WorkState } from "../model/job-state.ts";
import { LOST } from "../model/losses.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import { leaseEndOf } from "../model/phase.ts";
import type { JobRecord } from "../model/records.ts";
import { stateOf } from "../model/schedule.ts";
import { firstSuccess, keepSecondsOf } from "../model/writes.ts";
import { MAX_TIMER_MS, waitAtMost } from "../runtime/clock.ts";
import { callOnError, callOnSucceeded, recordAfter } from "./attempt-hooks.ts";
import { catchUp, needsCatchUp } from "./catch-up.ts";
import { recordAttempt } from "./pace.ts";
import { pauseFor } from "./pauses.ts";
import { queueOf } from "./queues.ts";
import {
  attemptResultOf,
  noteStored,
  releaseClaims,
  report,
  reportInExchange,
  reportLate,
} from "./report.ts";
import type { Running, StartingJob, WorkerState } from "./state.ts";
import { mayHandOver, releaseSuccessors, takeSuccessor } from "./successors.ts";

/**
 * Starts the handler of a claimed Job. `since` is when its slot was taken, on the monotonic clock.
 * `isRecorded` is false if the store still shows the Job as pending.
 */
export function startAttempt(
  worker: WorkerState,
  { record, spec }: StartingJob,
  { since: startedAt, isRecorded }: { readonly since: number; readonly isRecorded: boolean },
): Running {
  const attempt: Running = {
    record,
    ttlSeconds: ttlSecondsOf(spec, "succeeded"),
    controller: undefined,
    abortReason: undefined,
    startedAt,
    leaseEndsAt: startedAt + (leaseEndOf(record) ?? 0) - worker.runtime.store.now(),
    isolatedUntil: record.history ? startedAt + crashIsolationMs(readJob(record)) : 0,
    ending: undefined,
    endedAt: undefined,
    stored: undefined,
    isRecorded,
    cancelDeadline: undefined,
    cancelGrace: undefined,
    abandonFor: undefined,
    isInterrupted: false,
    hasSlot: true,
    successor: undefined,
    hasLease: isRecorded,
    isReleased: false,
    awaitsHook: false,
  };
  worker.running.add(attempt);
  worker.busy += 1;
  queueOf(worker.queues, record).running += 1;
  worker.starvation = undefined;
  worker.countStarted += 1;
  worker.progressAt = startedAt;
  worker.runtime.recorder?.started(record);
  if (spec.activeDeadlineSeconds || spec.attemptDeadlineSeconds) watchDeadline(worker, attempt);
  const handler = worker.handlers.get(record.work) as Handler;
  const signal = (): AbortSignal => signalOf(attempt);
  const pause = (limit: RateLimit): Promise<boolean> => pauseFor(worker, attempt.record, limit);
  const drain = {
    hasBegun: (): boolean => worker.isStopped,
    interrupt: (): void => abort(worker, attempt, "stopping"),
    exempt: (): void => void Object.assign(attempt, { isExempt: true }),
  };
  runHandler(
    handler,
    { runtime: worker.runtime, attempt, spec, signal, pause, drain, tools: undefined },
    (ending) => {
      if (attempt.ending === undefined) finish(worker, attempt, ending);
      // The attempt was abandoned, and its handler has ended after all. An error in storing the
      // late result is ignored, because the retry does the work.
      else reportLate(worker, attempt, ending).catch(() => undefined);
    },
  );
  return attempt;
}

/**
 * Ends the attempt. The slot and the lease are kept while the `onError` hook runs, so that the
 * retry cannot start before the hook returns.
 */
function finish(worker: WorkerState, attempt: Running, ending: AttemptEnding): void {
  attempt.ending = ending;
  clearTimers(attempt);
  attempt.endedAt = worker.clock.elapsed();
  const runMs = attempt.endedAt - attempt.startedAt;
  const { name } = queueOf(worker.queues, attempt.record);
  recordAttempt(worker.pace, { queue: name, spec: attempt.record.spec }, runMs);
  worker.runtime.recorder?.ended(attempt.record, runMs);
  const hook = attempt.isReleased ? undefined : callOnError(worker.runtime, attempt, ending);
  if (hook === undefined) vacateInTurn(worker, attempt, ending);
  else
    void awaitHook(worker, attempt, ending, hook).then(() => vacateInTurn(worker, attempt, ending));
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
  worker: WorkerState,
  attempt: Running,
  ending: AttemptEnding,
  hook: Promise<void>,
): Promise<void> {
  const now = worker.runtime.store.now();
  const state = readJob(attempt.record);
  const { endsAt } = attemptLimits(state.job, currentTask(state).startedAt ?? now);
  const retryMs = startWindowMs(readJob(recordAfter(worker.runtime, attempt.record, ending)));
  const limitsMs = [endsAt - now, retryMs].filter((ms) => ms > 0);
  const leftMs = Math.max(0, Math.min(...limitsMs) - DEADLINE_MARGIN_MS);
  attempt.awaitsHook = true;
  return new Promise<void>((resolve) => {
    attempt.cancelGrace = worker.clock.after(Math.min(worker.leaseMs, leftMs), resolve);
    void hook.then(resolve);
  }).then(() => {
    attempt.awaitsHook = false;
    clearTimers(attempt);
  });
}

/**
 * Calls `vacate`, but first waits for a running request for successors (Jobs reserved to take over
 * this queue's slots) if the queue has none in hand.
 */
function vacateInTurn(worker: WorkerState, attempt: Running, ending: AttemptEnding): void {
  const { jobs, awaiting } = queueOf(worker.queues, attempt.record).successors;
  if (awaiting !== undefined && jobs.length === 0)
    awaiting.push(() => vacate(worker, attempt, ending));
  else vacate(worker, attempt, ending);
}

/**
 * Frees the slot or starts the queue's next reserved Job in it, and stores the attempt's result.
 */
function vacate(worker: WorkerState, attempt: Running, ending: AttemptEnding): void {
  const queue = queueOf(worker.queues, attempt.record);
  queue.successors.slots = queue.running;
  const catchesUp = needsCatchUp(worker, attempt, ending);
  if (!catchesUp) worker.busy -= 1;
  queue.running -= 1;
  const hasSuccessors = queue.successors.jobs.length > 0;
  const isCovering = hasSuccessors && !catchesUp && mayHandOver(worker, attempt, ending);
  if (hasSuccessors && !isCovering) releaseSuccessors(worker, queue);
  const successor = isCovering ? takeSuccessor(worker, queue) : undefined;
  attempt.hasSlot = false;
  if (successor !== undefined) {
    const next = startAttempt(worker, successor, {
      since: worker.clock.elapsed(),
      isRecorded: false,
    });
    next.leaseEndsAt = Math.min(next.leaseEndsAt, attempt.leaseEndsAt);
    attempt.successor = next;
    worker.startedSuccessors.push(next);
  }
  if (catchesUp) void storeAndCatchUp(worker, attempt, ending);
  else if (isFirstSuccess(attempt, ending)) storeFirstSuccess(worker, attempt, ending);
  else void storeEnding(worker, attempt, ending);
  // The next attempt can start while this ending is stored.
  worker.onFreeSlot();
}

const isFirstSuccess = ({ record, isReleased }: Running, { status }: AttemptEnding): boolean =>
  status === "stopped" && !isReleased && (record.history ?? record.scheduleUid) === undefined;

/**
 * The fast path for the common case, a Job that succeeds at its first attempt. It writes plain
 * columns without building the Job's state, which `replayJob` can derive from them.
 */
function storeFirstSuccess(worker: WorkerState, attempt: Running, ending: AttemptEnding): void {
  const { store, retention, emit } = worker.runtime;
  const { record, ttlSeconds = keepSecondsOf(retention, "succeeded") } = attempt;
  const at = store.now();
  const write = firstSuccess(record, { at, keepSeconds: ttlSeconds, result: ending.result });
  worker.write({
    write,
    kind: attempt.successor ? "handover" : "end",
    settle(isStored) {
      if (!isStored) return void storeEnding(worker, attempt, ending, false);
      attempt.stored = write.next;
      emit(firstSuccessEvent(record, at));
      forget(worker, attempt);
    },
  });
}

/**
 * Stores how an attempt ended: with the worker's next batched round trip if possible, and otherwise
 * with separate writes that are retried. `triesExchange` is false if the batch has just failed.
 */
async function storeEnding(
  worker: WorkerState,
  attempt: Running,
  ending: AttemptEnding,
  triesExchange = true,
): Promise<void> {
  const mayExchange = triesExchange && !isCutShort(attempt) && !attempt.isReleased;
  if (mayExchange && (await reportInExchange(worker, attempt, ending))) {
    return forget(worker, attempt);
  }
  await storeAlone(worker, attempt, ending);
  forget(worker, attempt);
  // The attempt counted against the queue's limit until this write, so claim for the queue again.
  const queue = queueOf(worker.queues, attempt.record);
  if (queue.report?.isLimited) worker.wakeQueue(queue.name);
}

/** Stores how an attempt ended, and frees its slot once its effects on other Jobs are stored. */
async function storeAndCatchUp(
  worker: WorkerState,
  attempt: Running,
  ending: AttemptEnding,
): Promise<void> {
  await storeAlone(worker, attempt, ending);
  // After an error, the background pass follows the notices, and reports an outage.
  if (!worker.isStopped) await catchUp(worker).catch(() => worker.wakeQueue(attempt.record.work));
  worker.busy -= 1;
  forget(worker, attempt);
}

async function storeAlone(
  worker: WorkerState,
  attempt: Running,
  ending: AttemptEnding,
): Promise<void> {
  if (!isCutShort(attempt)) await report(worker, attempt, ending);
  else if (!attempt.isReleased) await release(worker, attempt);
}

function forget(worker: WorkerState, attempt: Running): void {
  // Leave the tracing span of a released attempt without a stored result to `abortAll`. It ends the
  // span at once if the attempt still ran or was interrupted, and otherwise after storing the
  // result.
  if (!attempt.isReleased || attempt.stored !== undefined) endSpan(worker, attempt);
  followSuccess(worker, attempt);
  worker.running.delete(attempt);
  attempt.endIsolation?.();
  if (worker.running.size === 0) for (const listener of worker.idleListeners.splice(0)) listener();
  // No Job starts while too many results are unstored, so let the worker check again.
  worker.onStored();
}

function followSuccess({ runtime, successHooks }: WorkerState, attempt: Running): void {
  const call = attempt.isReleased ? undefined : callOnSucceeded(runtime, attempt);
  if (call === undefined) return;
  successHooks.add(call);
  void call.then(() => successHooks.delete(call));
}

function endSpan({ runtime, clock }: WorkerState, attempt: Running): void {
  const { endedAt } = attempt;
  const agoMs = (): number => (endedAt === undefined ? 0 : clock.elapsed() - endedAt);
  try {
    runtime.telemetry?.end?.(attempt, () => ({ ...attemptResultOf(attempt), agoMs: agoMs() }));
  } catch {
    // A span processor that throws must not keep the attempt from ending.
  }
}

/** Undoes the claim of an interrupted attempt, or else records it as lost. */
async function release(worker: WorkerState, attempt: Running): Promise<void> {
  if (!(await releaseClaims(worker, [attempt])))
    await report(worker, attempt, { ...LOST, completion: attempt.ending?.completion });
}

/**
 * Whether the handler failed after a shutdown or a lost lease interrupted it. Such a failure is not
 * counted against the Job.
 */
const isCutShort = ({ isInterrupted, ending }: Running): boolean =>
  isInterrupted && ending?.status === "failed" && ending.snoozeUntil === undefined;

function clearTimers({ cancelDeadline, cancelGrace }: Running): void {
  cancelDeadline?.();
  cancelGrace?.();
}

function signalOf(attempt: Running): AbortSignal {
  attempt.controller ??= new AbortController();
  if (attempt.abortReason !== undefined) attempt.controller.abort(attempt.abortReason);
  return attempt.controller.signal;
}

/**
 * The reasons for aborting a handler's signal. `leaseLost` is a lease that is about to expire, and
 * `takenOver` a loss that the store has confirmed.
 */
const REASONS = {
  cancelled: { code: "cancelled", text: "the Job was cancelled" },
  deadline: { code: "deadline", text: "its deadline has passed" },
  leaseLost: { code: "leaseLost", text: "its lease was lost" },
  takenOver: { code: "leaseLost", text: "its lease was lost" },
  stopping: { code: "stopping", text: "the process is stopping" },
} as const;

type AbortCause = keyof typeof REASONS;

/** The `reason` of an aborted signal. */
const abortReasonOf = (cause: AbortCause): Error =>
  Object.assign(new Error(REASONS[cause].text), { code: REASONS[cause].code });

/**
 * Aborts the handler's signal and starts its grace period. A second call with the same cause does
 * not restart the grace period.
 */
export function abort(worker: WorkerState, attempt: Running, cause: AbortCause): void {
  if (attempt.ending !== undefined || attempt.isReleased) return;
  if (cause === "stopping" && attempt.isExempt) return;
  const { code, text } = REASONS[cause];
  attempt.isInterrupted ||= code === "leaseLost" || code === "stopping";
  const isFirst = attempt.abortReason === undefined;
  const before = attempt.abandonFor;
  if (cause === "cancelled") attempt.abandonFor ??= cause;
  if (cause === "deadline" || cause === "takenOver") attempt.abandonFor = cause;
  if (!isFirst && attempt.abandonFor === before) return;
  attempt.cancelGrace?.();
  attempt.cancelGrace = worker.clock.after(
    worker.graceMs,
    () => void endGrace(worker, attempt, text),
  );
  attempt.abortReason ??= abortReasonOf(cause);
  inNeutralContext(() => attempt.controller?.abort(attempt.abortReason));
}

/**
 * Reports a handler that still runs after its grace period. A handler cannot be killed, so after a
 * cancellation, deadline or takeover its attempt is ended without it, which frees the slot.
 */
async function endGrace(worker: WorkerState, attempt: Running, reason: string): Promise<void> {
  const { store, emit } = worker.runtime;
  const message = `${attempt.record.id} was asked to stop, because ${reason}, and still runs`;
  emit(jobEvent("job.notStopping", attempt.record, { at: store.now(), message }));
  const { abandonFor } = attempt;
  if (abandonFor === undefined) return;
  if (abandonFor === "cancelled" && (await mustAwaitEnd(worker, attempt))) return;
  if (attempt.ending !== undefined || attempt.isReleased) return;
  const graceSeconds = worker.graceMs / 1000;
  finish(worker, attempt, {
    status: "failed",
    reason: abandonFor === "deadline" ? "deadlineExceeded" : "unknown",
    message: `abandoned: ${reason}, and the handler ignored its signal for ${graceSeconds} s`,
  });
}

/**
 * Whether a cancelled attempt must not be abandoned, because its schedule has the policy
 * `Supersede`, which guarantees that the next run starts only after this handler has returned.
 */
async function mustAwaitEnd({ runtime }: WorkerState, attempt: Running): Promise<boolean> {
  const { scheduleUid: uid } = attempt.record;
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
function watchDeadline(worker: WorkerState, attempt: Running): void {
  const { now } = worker.runtime.store;
  const first = readJob(attempt.record);
  const { endsAt, maxMs } = attemptLimits(first.job, currentTask(first).startedAt ?? now());
  const wait = (): void => {
    // The start is in the future if the clock was set back since the Job's creation.
    const left = Math.max(0, Math.min(endsAt - now(), maxMs));
    const next = left > MAX_TIMER_MS ? wait : expire;
    attempt.cancelDeadline = worker.clock.after(left, next);
  };
  const expire = async (): Promise<void> => {
    const { record } = attempt;
    const state = readJob(record);
    const event = { type: "timeReached", at: Math.max(now(), endsAt) } as const;
    const sent = await worker.send({ record, state, event }).catch(() => undefined);
    const isTakenOver = sent?.record !== undefined && !isSameAttempt(worker, attempt, sent);
    if (sent?.record !== undefined && !isTakenOver) {
      attempt.record = sent.record;
    }
    abort(worker, attempt, isTakenOver ? "takenOver" : "deadline");
  };
  wait();
}

/** Whether the Job as it is stored (`now`) is still in the attempt that this worker runs. */
export function isSameAttempt(
  worker: WorkerState,
  { record }: Running,
  now: { readonly record?: JobRecord | undefined; readonly state: WorkState },
): boolean {
  const state = readJob(record);
  return (
    now.record?.worker === worker.id &&
    isSameJob(now.record, record) &&
    currentTask(now.state).id === currentTask(state).id &&
    !isStartedAnew(state, now.state)
  );
}

/** Resolves when every attempt has ended and is stored. */
export function allStored({ running, idleListeners }: WorkerState): Promise<void> {
  return new Promise((resolve) => (running.size === 0 ? resolve() : idleListeners.push(resolve)));
}

/**
 * Resolves when every attempt has ended and is stored, and all `onSucceeded` hooks have settled.
 */
export async function allSettled(worker: WorkerState): Promise<void> {
  await allStored(worker);
  await Promise.all(worker.successHooks);
}

/** Aborts all handlers, and releases the Jobs of those that outlast the grace period. */
export async function abortAll(worker: WorkerState): Promise<void> {
  const { running, graceMs, runtime } = worker;
  for (const attempt of running) abort(worker, attempt, "stopping");
  await waitAtMost(allSettled(worker), graceMs, worker.clock);
  const late = [...running];
  for (const attempt of late) {
    attempt.isReleased = true;
    attempt.endIsolation?.();
    clearTimers(attempt);
  }
  const open = late.filter((attempt) => attempt.ending === undefined || isCutShort(attempt));
  const ended = late.filter((attempt) => attempt.ending !== undefined && !isCutShort(attempt));
  const ends = ended.map((one) => endOf(one, one.ending as AttemptEnding, runtime.store.now()));
  for (const attempt of open) endSpan(worker, attempt);
  // If these writes fail, other processes reclaim the Jobs when their leases expire.
  const storing = sendEvents(runtime, ends).catch(() => []);
  const [sent] = await Promise.all([storing, releaseClaims(worker, open)]);
  for (const [i, attempt] of ended.entries()) {
    noteStored(attempt, sent[i]);
    void callOnSucceeded(runtime, attempt);
    endSpan(worker, attempt);
  }
}
