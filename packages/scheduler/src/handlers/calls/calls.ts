// The entry of this folder: the steps, children and messages of one run of a handler.

import { currentTask } from "@mesh/jobs";
import type { HandlerContext } from "../../model/handler-context.ts";
import { readJob } from "../../model/job-state.ts";
import { inScope } from "../../model/neutral-context.ts";
import type { JobRecord } from "../../model/records.ts";
import { waitAtMost } from "../../runtime/clock.ts";
import { SNOOZE } from "../attempt/attempt.ts";
import { rateLimitOf } from "../attempt/rate-limit.ts";
import { warn } from "../attempt/warnings.ts";
import type { Call, Unmet } from "./call.ts";
import { changed, interruptAll, MAX_ABANDONED_MS, newLoop } from "./call-loop.ts";
import { type CallHost, type CallState, isStopping, pendingOf } from "./call-state.ts";
import { childCallsOf, childrenCall } from "./children.ts";
import type { Thrown } from "./failures.ts";
import { begin } from "./perform.ts";
import type { Watcher } from "./promise-graph.ts";
import { receiveCall, receiverOf } from "./receive.ts";
import { stepCall } from "./steps.ts";
import { followUnwinding, handled, markHandled } from "./unwinding.ts";
import { UNWATCHED, watchWithHooks } from "./with-hooks.ts";
import { watchWithoutHooks } from "./without-hooks.ts";

export { BOOKKEEPING, LABEL_LENGTH, labelOf } from "./journal.ts";
export { nextTurn } from "./unwinding.ts";
export type { Thrown, Unmet };

/** A handler that catches this many suspensions and goes on is in an endless loop. */
const MAX_CAUGHT_SNOOZES = 200;

/** The users' functions that have been suspended in this process. This only saves a restart. */
const waiting = /* @__PURE__ */ new WeakSet<object>();

/** Hooks slow the whole process, so a run has no watcher until it is known to make calls. */
export interface Watch {
  /** The user's own function. */
  readonly handler: object;
  watcher?: Watcher;
  /** False while only middleware runs, whose timers and the like are no branches of the handler. */
  hasEntered?: boolean;
}

export function watchOf(handler: object, record: JobRecord): Watch {
  const watch: Watch = { handler };
  if (waiting.has(handler) || hasWaited(record)) watcherOf(watch, true);
  return watch;
}

/** The handler's own snooze is counted, and that of a rate limit has a reason. */
function hasWaited(record: JobRecord): boolean {
  if (record.history === undefined) return false;
  const state = readJob(record);
  const { waits, count, reason } = state.job.snooze ?? {};
  return waits !== undefined || (currentTask(state).snoozedAt !== undefined && !count && !reason);
}

function watcherOf(watch: Watch, isFromStart: boolean): Watcher {
  watch.watcher ??= watchWithHooks(isFromStart, () => !!watch.hasEntered) ?? watchWithoutHooks();
  return watch.watcher;
}

/** Runs the user's own function. */
export function enterWatched(watch: Watch, run: () => unknown): unknown {
  watch.hasEntered = true;
  return watch.watcher ? watch.watcher.enter(run) : inScope(UNWATCHED, run);
}

/** How the calls of a run have ended. */
export interface CallsEnding {
  /** What the Job waits for. */
  readonly unmet?: readonly Unmet[] | undefined;
  /** Fails the attempt, however the handler has ended. */
  readonly lateError?: unknown;
  /** Present if the handler must run again at once, with these errors from its steps. */
  readonly restartWith?: Thrown | undefined;
}

export interface Calls extends Pick<HandlerContext, "step" | "children" | "receive"> {
  /** Whether all further calls throw the snooze, so that no `catch` around a wait runs one. */
  isSuspended(): boolean;
  /** What a call returns while suspended. If the handler keeps catching that, its attempt ends. */
  refuse(): Promise<never>;
  /** Whether the handler is suspended, or a step has returned a snooze. */
  hasSnoozed(): boolean;
  /** Runs what the handler has left behind unless it failed, and stores what a later run needs. */
  close(
    failure: { readonly error?: unknown } | undefined,
    isSnoozed: () => boolean,
  ): Promise<CallsEnding>;
}

export function callsOf(host: CallHost, watch: Watch): Calls {
  const { handle } = host;
  const run: CallState = {
    ...host,
    // A handler that only logs or reports progress has calls too, and must get no watcher.
    get watcher() {
      return watcherOf(watch, false);
    },
    outcomes: { pending: new Map(), made: new Map(), lastOrder: 0, lastResult: 0 },
    loop: newLoop(handle.attempt.record.history === undefined && host.thrown === undefined),
    phase: "running",
  };
  const { outcomes, loop } = run;
  const [childCalls, receiver] = [childCallsOf(handle), receiverOf(handle)];
  let refusals = 0;
  const refuse = (): Promise<never> => {
    markHandled(run.watcher.graph);
    followUnwinding(run.watcher.graph);
    if (++refusals <= MAX_CAUGHT_SNOOZES) return handled(Promise.reject(SNOOZE));
    handle.endAsSnoozed?.();
    return new Promise(() => {});
  };
  /** A handler may await a wait much later, so the error of an invalid one is not unhandled. */
  const make = (isWait: boolean, create: () => Call): Promise<never> => {
    if (loop.interrupted) return refuse();
    try {
      return begin(run, create()) as Promise<never>;
    } catch (error) {
      return isWait ? handled(Promise.reject(error)) : Promise.reject(error);
    }
  };
  const untilIdle = (phase: CallState["phase"]): Promise<void> =>
    new Promise((onIdle) => changed(Object.assign(run, { phase, onIdle })));
  return {
    step: (name, body, options) => make(false, () => stepCall(host, name, body, options)),
    children: (name, jobs, options) =>
      make(true, () => childrenCall(childCalls, name, jobs as never, options)),
    receive: (name, options) => make(true, () => receiveCall(receiver, name, options)),
    isSuspended: () => loop.interrupted !== undefined,
    refuse,
    hasSnoozed: () => outcomes.hasSnoozed || loop.suspendedFor !== undefined,
    async close(ending, isSnoozed) {
      // A handler that has caught the stop of a call and returned has not done its work.
      const hasCaughtStop = !ending && outcomes.isStopped && !isSnoozed() && !loop.suspendedFor;
      const failure = hasCaughtStop ? { error: outcomes.signal?.reason } : ending;
      const isRefused = rateLimitOf(failure?.error) !== undefined;
      const lastOrder = loop.last?.position?.order ?? 0;
      const isStopped = isStopping(run);
      if (!failure && !loop.suspendedFor && pendingOf(run).some(({ call }) => call.mayWait))
        await untilIdle("returned");
      // Another run may follow, and must not repeat a step that is still running.
      if ((failure || isSnoozed() || loop.interrupted) && outcomes.pending.size > 0)
        await waitAtMost(untilIdle("closing"), MAX_ABANDONED_MS);
      run.phase = "closed";
      const { failures, late } = outcomes;
      // After a rate limit, the next run shows whether the handler catches a late error.
      const uncaught = isRefused && late?.mayBeCaught ? undefined : late?.error;
      const lateError = hasCaughtStop ? failure?.error : uncaught;
      const { suspendedFor: unmet, mustRestart } = loop;
      if (watch.watcher?.graph.hasPlainWinner) warnOfPlainWinner(run);
      if (pendingOf(run).some(({ call, condition }) => call.mayWait || condition))
        interruptAll(run);
      if (unmet) waiting.add(watch.handler);
      try {
        if (isRefused) await failures?.saveAtRateLimit(failure?.error, lastOrder);
        else if (unmet && !mustRestart) await failures?.saveAtSuspension();
        else if (mustRestart || (failure && isStopped)) await failures?.save();
      } catch (error) {
        return { lateError: lateError ?? error };
      }
      return { unmet, lateError, restartWith: mustRestart ? failures?.thrown : undefined };
    },
  };
}

function warnOfPlainWinner({ outcomes, loop, handle }: CallState): void {
  if (!loop.suspendedFor && ![...outcomes.made.values()].some(({ item }) => item.call.mayWait))
    return;
  const what = "code outside any step has decided a race, which may end differently after a wait";
  warn(handle, "raceOfBranches", `${what}: race only steps, children and receive`, "plain");
}
