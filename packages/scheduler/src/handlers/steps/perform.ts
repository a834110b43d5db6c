// Runs one operation (a step, `children` or `receive`) until its outcome is ready for the handler.

import { quote } from "@mesh/input";
import { roundOf } from "@mesh/jobs/internal";
import { isPermanentError, PermanentError } from "../../errors/errors.ts";
import {
  asMeshStep,
  asMeshTimedStep,
  isInHandler,
  isInStep,
  isInTimedStep,
} from "../../model/handler-frame.ts";
import type { Position, StoredOperation } from "../../model/journal-entries.ts";
import { inRegion, unseen } from "../../model/neutral-context.ts";
import { realTimers } from "../../model/real-timers.ts";
import { isFatal, SNOOZE } from "../execution/errors.ts";
import { type Execution, signalOf, stateOf, type Unmet } from "../execution/execution.ts";
import { rateLimitOf } from "../execution/rate-limit.ts";
import { isInLoser, isRace, operationsIn, plainAwaitsIn, racesOf, useOf } from "./awaits.ts";
import { type Failures, failuresOf } from "./failures.ts";
import { type Journal, loadJournal, operationJournalOf } from "./journal.ts";
import {
  afterNextPoll,
  changed,
  fail,
  MAX_ABANDONED_MS,
  noteReaction,
  suspend,
  throwFrom,
} from "./loop.ts";
import {
  type Condition,
  type Operation,
  type OperationControl,
  RANK,
  type Ready,
} from "./operation.ts";
import { newNode, newRegion, type Region } from "./promise-graph.ts";
import { detourOf, isOvertaken, originOf } from "./replay.ts";
import {
  isStopping,
  mayNeedHooks,
  type PendingOperation,
  pendingOf,
  type StepsState,
  workingOf,
} from "./state.ts";
import { followUnwinding, handled, isUnwinding, markHandled, nextIteration } from "./unwinding.ts";

type Settle = readonly [resolve: (value: unknown) => void, reject: (error: unknown) => void];

/** Starts an operation, and returns the promise that the handler awaits. */
export function begin(state: StepsState, operation: Operation): Promise<unknown> {
  const { outcomes, watcher } = state;
  const { pending, issued } = outcomes;
  const step = `the step ${quote(operation.stored)}`;
  const steps = pendingOf(state, "running").flatMap(({ region }) => region ?? []);
  const region = watcher.currentRegion();
  const isNested = region?.isStep ?? (steps.length > 0 && isInStep());
  // A step that succeeded now would count as the handling of every error before it.
  if (state.phase === "closed" || (state.phase === "closing" && !isNested)) {
    if (!state.hasReturned) throw new Error(`${step} did not start: its attempt has ended`);
    throw new PermanentError(`${step} was called after the handler had returned: await it`);
  }
  // A wait would end the function and its timer, and a step could outlast the timeout.
  if (outcomes.hasTimedStep && (region?.hasTimeout ?? isInTimedStep())) {
    const fix = "move it out of that step, or give the timeout to the inner call";
    throw new PermanentError(`${step} is inside a step with timeoutSeconds: ${fix}`);
  }
  const callers = !isNested ? [] : region?.isStep ? [region] : steps;
  const earlier = issued.get(operation.stored);
  if (earlier) {
    // The retry of a step issues the operations of its earlier try again.
    if (isNested && earlier.item.callers.some(({ isRetried }) => isRetried)) {
      earlier.item.callers = callers;
      return earlier.promise;
    }
    // A loop may repeat a wait that has lost a race. It then continues the same wait.
    const isLoser = pending.has(earlier.item.operation) && useOf(earlier.item.node) === "dropped";
    if (operation.key !== undefined || (operation.mayWait && isLoser)) return earlier.promise;
    throw new PermanentError(`${step} is used twice: give each step its own name, or a key`);
  }
  if (state.execution.completing) throw new Error(`${step} follows complete: move it before`);
  let settle: Settle;
  const executor = (...functions: Settle): void => {
    settle = functions;
  };
  const promise = handled(unseen(() => new Promise(executor)));
  if (operation.mayWait && watcher.open()) {
    // Promise tracking starts only now. A step that is already running may contain this wait, or
    // await a function that does, so mark each as possibly blocked.
    const graceMs = !isNested && isInHandler() ? MAX_ABANDONED_MS : 0;
    const since = isNested && steps.length === 1 ? -Infinity : realTimers.now() + graceMs;
    for (const { blockers } of steps) blockers.set(newNode("await", watcher.graph), since);
  }
  const node = watcher.add(operation, promise);
  const [origin, index] = [originOf(state, isNested), outcomes.count++];
  const item: PendingOperation = {
    operation,
    node,
    origin,
    index,
    issuedAt: realTimers.now(),
    callers,
    state: "opening",
  };
  outcomes.indexes.set(operation.stored, index);
  noteReaction(state);
  pending.set(operation, item);
  issued.set(operation.stored, { item, promise });
  // Clear only the promise-tracking region, so that a step keeps the caller's `AsyncLocalStorage`.
  void inRegion(undefined, () => perform(state, item, settle));
  return promise;
}

async function perform(
  state: StepsState,
  item: PendingOperation,
  [resolve, reject]: Settle,
): Promise<void> {
  const { outcomes, loop } = state;
  const { operation } = item;
  try {
    const value = await resultOf(state, item);
    item.handOver = () => {
      outcomes.pending.delete(operation);
      resolve(value);
    };
  } catch (error) {
    if (error === SNOOZE && isSnoozeAWait(state, item)) {
      const unmet = takeSnooze(state.execution);
      await untilMet(state, item, { since: 0, check: async () => unmet });
    }
    const wasNotStored =
      item.position !== undefined && !item.isReplayed && operation.kind === "step";
    // A handler that caught the error of a step that has succeeded would take the wrong branch.
    if (isFatal(error) || wasNotStored) fail(state, error);
    const isCutShort = loop.interrupted !== undefined || outcomes.signal?.aborted;
    // A step can outlast the handler's suspension. The next execution then gets its error.
    const isForReplay = loop.suspendedFor && loop.interrupted?.get(item) === "no";
    const isOwn =
      item.position === undefined &&
      error !== SNOOZE &&
      (isForReplay ? !outcomes.signal?.aborted : !isCutShort);
    const position = end(state, item);
    outcomes.hasSnoozed ||= error === SNOOZE;
    const isUnawaited =
      state.phase === "returned"
        ? useOf(item.node) === "unused"
        : state.phase !== "running" && !isForReplay;
    const joins = [...item.node.users].map(({ into }) => into);
    const hasLost = joins.length > 0 && joins.every((into) => into?.isSettled && isRace(into));
    if (isUnawaited && !hasLost && isPermanentError(error) && !hasGotSuspension(state, item))
      outcomes.late ??= { error, mayBeCaught: joins.includes(undefined) };
    if (isStopping(state) && !item.isReplayed && useOf(item.node) !== "dropped")
      outcomes.isStopped = true;
    item.handOver = () => {
      outcomes.pending.delete(operation);
      // The handler may try a failed step again.
      outcomes.issued.delete(operation.stored);
      outcomes.failures?.add(operation, position, error, isOwn ? item.origin : undefined);
      if (!isCutShort && state.phase !== "closed") outcomes.rejections.add(error, item.node);
      const isMarked = state.watcher.graph.isComplete && !outcomes.signal?.aborted;
      if (isCutShort ? !isMarked : state.phase === "closed") followUnwinding();
      reject(error);
    };
  }
  changed(state);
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
    if (detour) throw detour;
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
  const isHeld = mayBeInLoser(state, item) || (state.loop.suspendedFor && !item.origin.isNested);
  const held = "run" in found && isHeld ? whenAwaited(found) : found;
  const ready = "check" in held ? await untilMet(state, item, held) : held;
  if (item.condition && !state.loop.interrupted) await saveFailures(state);
  if (isFatal(outcomes.late?.error)) throw outcomes.late?.error;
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
  if (state.watcher.graph.isComplete || !mayNeedHooks(state)) return false;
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
 * Whether to leave this step to another worker, because this one drains. A handler without a
 * finished step continues here, because the other worker would repeat all its work.
 */
const mustHandOver = ({ execution, loop, phase }: StepsState, item: PendingOperation): boolean =>
  execution.worker.isStopped &&
  loop.last !== undefined &&
  item.operation.kind === "step" &&
  !item.origin.isNested &&
  phase === "running" &&
  !loop.interrupted;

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
  signal.addEventListener("abort", () => {
    markHandled(watcher.graph);
    watcher.close();
  });
  return signal;
}

/**
 * Whether a step that returned a snooze is treated as a wait, so that it interrupts no other
 * operation. That is so if it has lost a race, or other waits are pending.
 */
function isSnoozeAWait(state: StepsState, item: PendingOperation): boolean {
  if (state.loop.interrupted) return false;
  const hasOthers = pendingOf(state).some((other) => other !== item && other.operation.mayWait);
  return useOf(item.node) === "dropped" || (hasOthers && state.phase === "running");
}

/** Cancels the snooze that a step has returned, and returns it as a time to wait for instead. */
function takeSnooze({ snooze, runtime }: Execution): Unmet {
  if (snooze !== undefined) snooze.status = "taken";
  return snooze ?? { until: runtime.store.now() };
}

function untilMet(state: StepsState, item: PendingOperation, condition: Condition): Promise<Ready> {
  return new Promise((resolve) => {
    Object.assign(item, { state: "waiting", condition });
    item.start = (ready, isCertain) => {
      item.state = "running";
      if (isCertain) controlOf(state, item).end();
      resolve(ready);
    };
    if (state.loop.interrupted || state.phase === "closed") throwFrom(state, item, SNOOZE);
    changed(state);
  });
}

function controlOf(state: StepsState, item: PendingOperation): OperationControl {
  return {
    end: () => end(state, item),
    async enter(body, timeout) {
      const region = newRegion(state.watcher.graph, true);
      item.region = region;
      if (timeout) [region.hasTimeout, state.outcomes.hasTimedStep] = [true, true];
      const frame = timeout ? asMeshTimedStep : asMeshStep;
      const running = state.watcher.enter(() => frame(body), region);
      const value = await (timeout ? untilAborted(running, timeout) : running);
      // If the step caught the snooze error of a wait, its return value must not be stored as a
      // result.
      return hasGotSuspension(state, item) ? SNOOZE : value;
    },
    isOwnFailure: (error) =>
      error !== SNOOZE &&
      !(isFatal(error) || rateLimitOf(error) || hasGotSuspension(state, item)) &&
      !state.outcomes.signal?.aborted &&
      !state.execution.completing,
    retry(error, condition) {
      (item.region as Region).isRetried = true;
      state.outcomes.failures?.forgetNested(error);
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

function hasGotSuspension({ loop }: StepsState, item: PendingOperation): boolean {
  const awaitedOperation = loop.interrupted?.get(item);
  return awaitedOperation === "yes" || (awaitedOperation === "unknown" && isUnwinding());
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
