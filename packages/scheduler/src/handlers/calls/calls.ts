// The entry point of this folder: `step`, `children` and `receive` for one execution of a handler.

import { quote } from "@mesh/input";
import { currentTask } from "@mesh/jobs";
import type { HandlerContext } from "../../model/handler-context.ts";
import { readJob } from "../../model/job-state.ts";
import type { JobRecord } from "../../model/records.ts";
import { headlineOf } from "../../model/thrown.ts";
import { waitAtMost } from "../../runtime/clock.ts";
import { SNOOZE } from "../attempt/attempt.ts";
import { rateLimitOf } from "../attempt/rate-limit.ts";
import { warn } from "../attempt/warnings.ts";
import { isRace } from "./awaits.ts";
import type { Call, Unmet } from "./call.ts";
import { changed, interruptAll, MAX_ABANDONED_MS, NOT_WATCHED, newLoop } from "./call-loop.ts";
import { type CallState, isStopping, pendingOf } from "./call-state.ts";
import { childCallsOf, childrenCall } from "./children.ts";
import { begin } from "./perform.ts";
import type { Watcher } from "./promise-graph.ts";
import { receiveCall, receiverOf } from "./receive.ts";
import { stepCall } from "./steps.ts";
import { followUnwinding, handled, markHandled } from "./unwinding.ts";
import { type Allowance, watchWithHooks } from "./with-hooks.ts";
import { watchWithoutHooks } from "./without-hooks.ts";

export { BOOKKEEPING } from "./journal.ts";
export { nextTurn } from "./unwinding.ts";
export { NOT_WATCHED, type Unmet, type Watcher };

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

/** The state of a handler's steps and waits when the handler has ended. */
export interface CallsEnding {
  /** What the Job waits for. */
  readonly unmet?: readonly Unmet[] | undefined;
  /** An error that fails the attempt even if the handler has returned normally. */
  readonly lateError?: unknown;
}

export interface Calls extends Pick<HandlerContext, "step" | "children" | "receive"> {
  /**
   * Whether the handler is suspended for a wait. Every further call then throws the snooze error,
   * so that a `catch` block around the wait cannot run a step.
   */
  isSuspended(): boolean;
  /**
   * The rejected promise that a call returns while the handler is suspended. If the handler keeps
   * catching the rejection, its attempt is ended.
   */
  refuse(): Promise<never>;
  /** Whether the handler is suspended, or a step has returned a snooze. */
  hasSnoozed(): boolean;
  /**
   * Called when the handler has ended. Runs the waits that it left pending, unless it failed, and
   * stores the caught errors that a replay needs.
   */
  close(
    failure: { readonly error?: unknown } | undefined,
    isSnoozed: () => boolean,
  ): Promise<CallsEnding>;
}

export function callsOf(given: Omit<CallState, "outcomes" | "loop" | "phase">): Calls {
  const { handle, watcher } = given;
  const state: CallState = {
    ...given,
    outcomes: { pending: new Map(), made: new Map(), unused: [], lastOrder: 0, lastResult: 0 },
    loop: newLoop(handle.attempt.record.history === undefined),
    phase: "running",
  };
  const { outcomes, loop } = state;
  const [childCalls, receiver] = [childCallsOf(handle), receiverOf(handle)];
  let refusals = 0;
  const refuse = (): Promise<never> => {
    markHandled(watcher.graph);
    if (!watcher.graph.isComplete || state.phase === "closed") followUnwinding();
    if (++refusals <= MAX_CAUGHT_SNOOZES) return handled(Promise.reject(SNOOZE));
    handle.endAsSnoozed?.();
    return new Promise(() => {});
  };
  const make = (create: () => Call): Promise<never> => {
    if (handle.hasSucceeded) warn(handle, "stepNotAwaited", AFTER_RETURN);
    if (loop.interrupted) return refuse();
    try {
      return begin(state, create()) as Promise<never>;
    } catch (error) {
      outcomes.unused.push({ error });
      followUnwinding();
      return handled(Promise.reject(error));
    }
  };
  const untilIdle = (phase: CallState["phase"]): Promise<void> =>
    new Promise((onIdle) => changed(Object.assign(state, { phase, onIdle })));
  return {
    step: (name, body, options) => make(() => stepCall(state, name, body, options)),
    children: (name, jobs, options) =>
      make(() => childrenCall(childCalls, name, jobs as never, options)),
    receive: (name, options) => make(() => receiveCall(receiver, name, options)),
    isSuspended: () => loop.interrupted !== undefined,
    refuse,
    hasSnoozed: () => outcomes.hasSnoozed || loop.suspendedFor !== undefined,
    async close(ending, isSnoozed) {
      // If the handler caught a call's shutdown error and returned, its work is not done: fail it.
      const hasCaughtStop = !ending && outcomes.isStopped && !isSnoozed() && !loop.suspendedFor;
      const failure = hasCaughtStop ? { error: outcomes.signal?.reason } : ending;
      const isRefused = rateLimitOf(failure?.error) !== undefined;
      const lastOrder = loop.last?.position?.order ?? 0;
      const isStopped = isStopping(state);
      if (!failure && !loop.suspendedFor && pendingOf(state).some(({ call }) => call.mayWait))
        await untilIdle("returned");
      // Wait for running steps, so that a retry or a resumption does not run them a second time.
      if ((failure || isSnoozed() || loop.interrupted) && outcomes.pending.size > 0)
        await waitAtMost(untilIdle("closing"), MAX_ABANDONED_MS);
      state.phase = "closed";
      const { failures, late } = outcomes;
      // `late` is the `PermanentError` of a call that the handler did not wait for. After a rate
      // limit the handler runs again, so ignore that error if the handler may catch it then.
      const uncaught = isRefused && late?.mayBeCaught ? undefined : late?.error;
      const lateError = hasCaughtStop ? failure?.error : uncaught;
      const unmet = loop.suspendedFor;
      if (watcher.graph.hasPlainWinner) warnOfPlainWinner(state);
      if (!failure && !unmet && !isSnoozed()) warnOfUnawaited(state);
      if (pendingOf(state).some(({ call, condition }) => call.mayWait || condition))
        interruptAll(state);
      try {
        if (isRefused) await failures?.saveAtRateLimit(failure?.error, lastOrder);
        else if (unmet) await failures?.saveAtSuspension();
        else if (failure && isStopped) await failures?.save();
      } catch (error) {
        return { lateError: lateError ?? error };
      }
      return { unmet, lateError };
    },
  };
}

function warnOfPlainWinner({ outcomes, loop, handle }: CallState): void {
  if (!loop.suspendedFor && ![...outcomes.made.values()].some(({ item }) => item.call.mayWait))
    return;
  const what = "code outside any step has decided a race, which may end differently after a wait";
  warn(handle, "raceOfBranches", `${what}: race only steps, children and receive`, "plain");
}

/**
 * Warns of steps and failures that the handler did not await. The Job does not wait for such steps,
 * because without promise hooks they look the same as the losers of a race.
 */
function warnOfUnawaited(state: CallState): void {
  const report = (what: string): void => warn(state.handle, "stepNotAwaited", what);
  for (const { call, node } of pendingOf(state)) {
    if (call.mayWait || [...node.users].some(({ into }) => into && isRace(into))) continue;
    report(`the step ${quote(call.name)} had not ended when the handler returned: await it`);
  }
  for (const { error, node } of state.outcomes.unused) {
    const { message } = headlineOf(error);
    if (!node) state.handle.tools?.logOnce(`the handler went on after a refused call: ${message}`);
    else if (!node.isUsed) report(`the handler has ignored the failure of a call: ${message}`);
  }
}
