// The entry point of this folder: `step`, `children` and `receive` for one execution of a handler.

import { currentTask } from "@mesh/jobs";
import { isInHandler, isInStep } from "../../model/handler-frame.ts";
import { readJob } from "../../model/job-state.ts";
import { inRegion, unseen } from "../../model/neutral-context.ts";
import type { JobRecord } from "../../model/records.ts";
import { isFatal, SNOOZE } from "../execution/errors.ts";
import type { Execution, Steps } from "../execution/execution.ts";
import { warn } from "../execution/warnings.ts";
import { childrenOperation, childWaitsOf } from "./children.ts";
import { close } from "./close.ts";
import { fail, NOT_WATCHED, newLoop, suspend } from "./loop.ts";
import type { Operation } from "./operation.ts";
import { begin } from "./perform.ts";
import type { Watcher } from "./promise-graph.ts";
import { receiveOperation, receiverOf } from "./receive.ts";
import { rejectionsOf } from "./rejections.ts";
import { noteTimerWin } from "./replay.ts";
import { mayNeedHooks, type StepsState } from "./state.ts";
import { stepOperation } from "./step.ts";
import { followUnwinding, handled, markHandled } from "./unwinding.ts";
import { type Allowance, watchWithHooks } from "./with-hooks.ts";
import { watchWithoutHooks } from "./without-hooks.ts";

export { nextIteration } from "./unwinding.ts";
export { NOT_WATCHED };

/**
 * A handler that catches the snooze error this many times and calls again is in an endless loop.
 */
const MAX_CAUGHT_SNOOZES = 200;
const AFTER_RETURN = "a step or a wait was called after the handler had returned: await it";

/**
 * For each handler, how many more promises are tracked with promise hooks. Hooks slow the whole
 * process, so they stay on only for a handler that has used a wait.
 */
const allowances = /* @__PURE__ */ new WeakMap<object, Allowance>();

/** The two trackers of promises. A test on Node.js replaces the first, to run the second. */
export const watchers = { withHooks: watchWithHooks, withoutHooks: watchWithoutHooks };

/** Creates the tracker of promises for one execution of `handler`, the user's own function. */
export function watcherOf(handler: object, record: JobRecord): Watcher {
  const allowance = allowances.get(handler) ?? { promises: 10_000 };
  allowances.set(handler, allowance);
  if (hasWaited(record)) allowance.promises = Infinity;
  return watchers.withHooks(allowance) ?? watchers.withoutHooks();
}

/**
 * Whether the Job was last snoozed for a wait: children, a message or a delayed step. The handler's
 * own `snooze` is told apart by its count, and a rate limit by its reason.
 */
function hasWaited(record: JobRecord): boolean {
  if (record.history === undefined) return false;
  const state = readJob(record);
  const { waits, count, reason } = state.job.snooze ?? {};
  const isDelayed = currentTask(state).snoozedAt !== undefined && !count && !reason;
  return waits !== undefined || isDelayed || reason === NOT_WATCHED;
}

export function createSteps(execution: Execution, endAsSnoozed: () => void): Steps {
  const watcher = execution.watcher as Watcher;
  const hasHandlerEnded = ["succeeded", "failed"].includes(execution.handlerStatus);
  const state: StepsState = {
    execution,
    watcher,
    endAsSnoozed,
    outcomes: {
      pending: new Map(),
      issued: new Map(),
      indexes: new Map(),
      unissued: new Set(),
      rejections: rejectionsOf(),
      count: 0,
      lastOrder: 0,
      storedOrder: 0,
    },
    loop: newLoop(execution.record.history === undefined),
    phase: hasHandlerEnded ? "closed" : "running",
  };
  const { outcomes, loop } = state;
  const [childWaits, receiver] = [childWaitsOf(execution), receiverOf(execution)];
  watcher.graph.onPlainWin = (race) =>
    void unseen(() =>
      inRegion(undefined, () =>
        noteTimerWin(state, race).then((error) => error && fail(state, error)),
      ),
    );
  let refusals = 0;
  const refuse = (): Promise<never> => {
    markHandled(watcher.graph);
    if (!watcher.graph.isComplete || state.phase === "closed") followUnwinding();
    // A step that gets this error has no outcome of its own, and any running one may be the caller.
    for (const [item, awaitsOperation] of (isInStep() && loop.interrupted) || [])
      if (awaitsOperation === "no") loop.interrupted?.set(item, "unknown");
    const error = isFatal(outcomes.late?.error) ? outcomes.late?.error : SNOOZE;
    if (++refusals <= MAX_CAUGHT_SNOOZES) return handled(Promise.reject(error));
    endAsSnoozed();
    return new Promise(() => {});
  };
  const issue = (create: () => Operation): Promise<never> => {
    if (execution.handlerStatus === "succeeded") warn(execution, "stepNotAwaited", AFTER_RETURN);
    // A function that the handler does not await may have lost a race, which only hooks can tell.
    if (mayNeedHooks(state) && !watcher.graph.staysComplete && !isInHandler()) {
      watcher.open();
      if (!watcher.graph.isComplete) suspend(state);
    }
    if (loop.interrupted) return refuse();
    try {
      return begin(state, create()) as Promise<never>;
    } catch (error) {
      if (state.phase === "closing" && state.hasReturned) {
        // A race that has settled ignores its loser's error. Any other unhandled one fails the Job.
        outcomes.rejections.add(error);
        return Promise.reject(error);
      }
      if (state.phase === "closing" || state.phase === "closed") followUnwinding();
      else fail(state, error);
      return handled(Promise.reject(error));
    }
  };
  return {
    step: (name, body, options) => issue(() => stepOperation(state, name, body, options)),
    children: (name, jobs, options) =>
      issue(() => childrenOperation(childWaits, name, jobs as never, options)),
    receive: (name, options) => issue(() => receiveOperation(receiver, name, options)),
    isSuspended: () => loop.interrupted !== undefined,
    refuse,
    hasSnoozed: () => outcomes.hasSnoozed || loop.suspendedFor !== undefined,
    close: (failure) => close(state, failure),
  };
}
