// Runs one operation (a step, `children` or `receive`) until its outcome is ready for the handler.

import { roundOf } from "@mesh/jobs/internal";
import { isPermanentError } from "../../errors/errors.ts";
import { asMeshStep } from "../../model/handler-frame.ts";
import type { Position, StoredOperation } from "../../model/journal-entries.ts";
import { nextIteration } from "../../model/real-timers.ts";
import { isFatal, isLeaseLost, SNOOZE } from "../execution/errors.ts";
import { signalOf, stateOf } from "../execution/execution.ts";
import { currentTime } from "../execution/outage.ts";
import { rateLimitOf } from "../execution/rate-limit.ts";
import { isInLoser, isRace, operationsIn, plainAwaitsIn, racesOf, useOf } from "./awaits.ts";
import { type Failures, failuresOf } from "./failures.ts";
import { type Journal, loadJournal, operationJournalOf } from "./journal.ts";
import { afterNextPoll, changed, fail, suspend } from "./loop.ts";
import {
  type Condition,
  type Operation,
  type OperationControl,
  RANK,
  type Ready,
} from "./operation.ts";
import { newRegion, type Region, stepRegions } from "./promise-graph.ts";
import { ignoreIfUnhandled } from "./rejections.ts";
import { detourOf, isOvertaken } from "./replay.ts";
import {
  hasFailed,
  isStopping,
  mayNeedHooks,
  type PendingOperation,
  pendingOf,
  type StepsState,
  timingOf,
  workingOf,
} from "./state.ts";

type Settle = readonly [resolve: (value: unknown) => void, reject: (error: unknown) => void];

export async function perform(
  state: StepsState,
  item: PendingOperation,
  [resolve, reject]: Settle,
): Promise<void> {
  const { outcomes } = state;
  const { operation } = item;
  /** Notes that the outcome is handed over, and returns whether the handler still takes it. */
  const receive = (failure?: { readonly error: unknown }): boolean => {
    outcomes.pending.delete(operation);
    const [{ kind, name }, { order }] = [operation, item.position as Position];
    outcomes.received.push({ ...item.origin, kind, name, order, failure });
    return state.execution.dropReason === undefined;
  };
  try {
    const value = await resultOf(state, item);
    item.handOver = () => void (receive() && resolve(value));
  } catch (thrown) {
    const error = thrown === SNOOZE ? await awaitSnooze(state, item) : thrown;
    if (isStopping(state) && !item.isReplayed) await hold(state, item);
    const isAborted = outcomes.signal?.aborted === true;
    const hasRun = item.position !== undefined && operation.kind === "step";
    // A handler that caught the error of a step that has succeeded would take the wrong branch.
    const isFinal = isFatal(error) || (hasRun && !item.isReplayed);
    if (isFinal) fail(state, error);
    // A refused replay and a lost lease are no failures that the handler could handle.
    if (isFatal(error) && !isAborted && (!hasRun || isLeaseLost(error))) await hold(state, item);
    const isOwn = item.position === undefined && !isAborted && !hasFailed(state);
    const position = end(state, item);
    if (isPermanentError(error)) noteIfUnawaited(state, item, error);
    item.handOver = () => {
      // The handler may try a failed step again.
      outcomes.issued.delete(operation.stored);
      if (isOwn) outcomes.failures?.add(operation, position, item.origin, error);
      if (!receive({ error })) return;
      if (isAborted || isFinal || state.phase === "closed") ignoreIfUnhandled(error);
      else outcomes.rejections.add(error, item.node);
      reject(error);
    };
  }
  changed(state);
}

/** Keeps a `PermanentError` that comes too late for the handler, so that it fails the Job. */
function noteIfUnawaited(state: StepsState, { node }: PendingOperation, error: unknown): void {
  const isUnawaited =
    state.phase === "returned"
      ? useOf(node) === "unused"
      : state.phase !== "running" && !state.loop.suspendedFor;
  const joins = [...node.users].map(({ into }) => into);
  const hasLost = joins.length > 0 && joins.every((into) => into?.isSettled && isRace(into));
  if (isUnawaited && !hasLost)
    state.outcomes.late ??= { error, mayBeCaught: joins.includes(undefined) };
}

/** Leaves the operation without an outcome in this execution. */
function hold(state: StepsState, item: PendingOperation): Promise<never> {
  item.state = "held";
  changed(state);
  return new Promise(() => {});
}

async function resultOf(state: StepsState, item: PendingOperation): Promise<unknown> {
  const { outcomes } = state;
  const { operation } = item;
  outcomes.loading ??= load(state);
  const journal = await outcomes.loading;
  journal.admit(operation.stored);
  await saveFailures(state);
  // A new `children` call reads the abort signal in `open` already, so watch the signal from here.
  if (operation.kind === "children" && !journal.get(operation.stored))
    outcomes.signal ??= watchAbort(state);
  const failures = outcomes.failures as Failures;
  const replayed = failures.replay(operation);
  // An operation that was repeated after a failure has several stored outcomes: match only this
  // one.
  const isIssued = ({ call: name, order }: StoredOperation): boolean =>
    name === operation.stored && (!replayed || [replayed.position.order, Infinity].includes(order));
  for (const one of [...outcomes.unissued].filter(isIssued)) outcomes.unissued.delete(one);
  if (
    !replayed &&
    failures.suspect() &&
    !journal.operations.some((one) => one.call === operation.stored)
  ) {
    await nextIteration();
    const detour = detourOf(state);
    // An overtaken operation came before the missing one in the earlier execution too.
    if (detour && isOvertaken(state, item) === false) throw detour;
  }
  const history = { isFinal: failures.isFinal, repeat: failures.repeatOf(operation) };
  const own = operationJournalOf(state.execution, journal, operation.stored, item.origin, history);
  const found = replayed ?? (await operation.open(own, mayBeInLoser(state, item)));
  if ("read" in found) {
    Object.assign(item, { state: "ending", position: found.position, isReplayed: true });
    outcomes.lastOrder = Math.max(outcomes.lastOrder, Math.ceil(found.position.order));
    return found.read();
  }
  outcomes.signal ??= watchAbort(state);
  // Throw before a wait stores its due time, so that the time counts from a live execution.
  outcomes.signal.throwIfAborted();
  if (entersUnseenRace(state)) suspend(state);
  return runWhenReady(state, item, found);
}

/** Does the work of an operation, or of a step's next try, once nothing holds it back. */
async function runWhenReady(
  state: StepsState,
  item: PendingOperation,
  found: Ready | Condition,
): Promise<unknown> {
  const [{ outcomes }, { operation }] = [state, item];
  const held = "run" in found && mayBeInLoser(state, item) ? whenAwaited(found) : found;
  const ready = "check" in held ? await untilMet(state, item, held) : held;
  if (item.condition && !state.loop.halt) await saveFailures(state);
  // An operation that has its position already, or that a running step needs, still ends.
  const mayEnd = item.position !== undefined || (item.origin.isNested && !hasFailed(state));
  if (state.loop.halt && !mayEnd) return hold(state, item);
  if (mustHandOver(state, item))
    return (await untilMet(state, item, handOverOf(state))).run(controlOf(state, item));
  outcomes.signal?.throwIfAborted();
  // A step counts as following every outcome that the handler got before the step started.
  if (operation.kind === "step") Object.assign(item.origin, { after: state.loop.lastHanded });
  if (item.state === "opening") item.state = "running";
  changed(state);
  // A step that races against a wait starts after the next poll, so that a message that has already
  // arrived wins, however quick the step is.
  const isWaiting = (rival: Operation): boolean =>
    rival.kind !== "step" && outcomes.pending.has(rival);
  if (!item.condition && racesOf(item.node).flatMap(operationsIn).some(isWaiting))
    await afterNextPoll(state);
  return ready.run(controlOf(state, item));
}

/**
 * Whether steps are about to start in a race, whose timer an unwatched execution would not see win.
 */
function entersUnseenRace(state: StepsState): boolean {
  if (state.watcher.graph.isComplete || state.hasReturned || !mayNeedHooks(state)) return false;
  const operations = pendingOf(state);
  const areNew = operations.every((one) => one.state === "opening" && one.operation.isImmediate);
  return areNew && operations.some(({ node }) => racesOf(node).length > 0);
}

/**
 * Whether the operation or its function has lost a race, or may lose one as in an earlier
 * execution.
 */
function mayBeInLoser(state: StepsState, item: PendingOperation): boolean {
  const [{ loop, outcomes }, { node }] = [state, item];
  return (
    isInLoser(node) ||
    (racesOf(node).length > 0 && isOvertaken(state, item) !== false) ||
    (node.owner !== undefined &&
      loop.lastHanded < outcomes.storedOrder &&
      racesOf(node.owner, true).length > 0)
  );
}

/** Makes a step wait until the stored outcomes are replayed. A dropped step never starts. */
const whenAwaited = ({ run }: Ready): Condition => ({
  since: 0,
  check: async ({ now }) => ({ at: now, rank: RANK.first, run }),
});

/**
 * Whether to leave this step to another worker, because this one's drain ends soon. A handler
 * without a finished step continues here, because the other worker would repeat all its work.
 */
const mustHandOver = ({ execution, loop, phase }: StepsState, item: PendingOperation): boolean =>
  execution.worker.isHandingOver() &&
  loop.last !== undefined &&
  item.operation.kind === "step" &&
  !item.origin.isNested &&
  phase === "running";

/**
 * Holds a new step while the worker drains, because it might not end in time. Once the running
 * steps have ended, the execution is interrupted, and another worker continues from this step.
 */
const handOverOf = (state: StepsState): Condition => ({
  since: 0,
  async check({ now }) {
    if (workingOf(state).length === 0) state.execution.worker.interrupt(state.execution);
    return { until: now };
  },
});

async function load(state: StepsState): Promise<Journal> {
  const { execution, outcomes } = state;
  const journal = await loadJournal(execution);
  const failures = failuresOf(execution, journal, (error) => fail(state, error));
  for (const one of [...journal.operations, ...failures.operations, ...failures.overtakers])
    if (!one.isNested) outcomes.unissued.add(one);
  const lastOrder = Math.max(journal.lastOrder, failures.lastOrder);
  Object.assign(outcomes, { journal, failures, lastOrder, storedOrder: lastOrder });
  return journal;
}

/**
 * Stores the operation errors that the handler has caught. It waits one iteration of the event loop
 * first: an uncaught error has ended the handler by then, and needs no write.
 */
async function saveFailures(state: StepsState): Promise<void> {
  if (!state.outcomes.failures?.hasUnsaved()) return;
  await nextIteration();
  if (state.phase !== "closed") await state.outcomes.failures.save();
}

/**
 * Returns the execution's signal, and stops promise tracking on abort, since the handler may never
 * end.
 */
function watchAbort({ execution, watcher }: StepsState): AbortSignal {
  const signal = signalOf(execution);
  signal.addEventListener("abort", () => watcher.close());
  return signal;
}

/** Turns the snooze that a step has returned into a wait, which only the returned error ends. */
async function awaitSnooze(state: StepsState, item: PendingOperation): Promise<unknown> {
  const { execution } = state;
  const { snooze } = execution;
  const wasStale = snooze?.status === "stale";
  // The loop begins no wait once the handler has ended, so the snooze then stays the Job's own.
  const isTooLate = state.phase === "closing" || state.loop.halt;
  if (snooze === undefined || (isTooLate && useOf(item.node) !== "dropped"))
    return hold(state, item);
  snooze.status = "taken";
  const now = await currentTime(execution).catch(() => execution.runtime.store.now());
  if (wasStale) snooze.until = now + snooze.delayMs;
  const ended = await untilMet(state, item, { since: 0, check: async () => snooze });
  return ended.run(controlOf(state, item)).catch((error: unknown) => error);
}

function untilMet(state: StepsState, item: PendingOperation, condition: Condition): Promise<Ready> {
  return new Promise((resolve) => {
    Object.assign(item, { state: "waiting", condition });
    item.start = (ready, isCertain) => {
      item.state = "running";
      if (isCertain) controlOf(state, item).end();
      resolve(ready);
    };
    changed(state);
  });
}

function controlOf(state: StepsState, item: PendingOperation): OperationControl {
  return {
    end: () => end(state, item),
    enter(body, timeout) {
      const region = newRegion(state.watcher.graph, true);
      item.region = region;
      region.hasTimeout = timeout !== undefined;
      const running = stepRegions.run(region, () =>
        state.watcher.enter(() => asMeshStep(body), region),
      );
      return timeout ? untilAborted(running, timeout) : running;
    },
    isOwnFailure: (error) =>
      error !== SNOOZE &&
      !(isFatal(error) || rateLimitOf(error)) &&
      !state.outcomes.signal?.aborted &&
      !state.execution.completing,
    retry(error, condition) {
      (item.region as Region).isRetried = true;
      const timing = timingOf(state);
      state.outcomes.failures?.forgetNested(state.outcomes.received, { error, timing });
      return runWhenReady(state, item, condition);
    },
  };
}

/** Settles as `running` does, or rejects once the signal aborts. A later outcome is ignored. */
function untilAborted(running: Promise<unknown>, signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve, reject) => {
    running.then(resolve, reject);
    signal.addEventListener("abort", () => reject(signal.reason));
  });
}

/**
 * Assigns the outcome of an operation its sequence number and timing, unless it has them already.
 */
function end(
  { execution, outcomes, watcher: { graph } }: StepsState,
  item: PendingOperation,
): Position {
  item.state = "ending";
  if (item.position !== undefined) return item.position;
  // An incomplete graph may miss a promise that the handler awaits.
  const isIdle = graph.isComplete && plainAwaitsIn(graph).length === 0;
  const timing = { ...roundOf(stateOf(execution)), isIdle };
  item.position = { order: ++outcomes.lastOrder, timing };
  return item.position;
}
