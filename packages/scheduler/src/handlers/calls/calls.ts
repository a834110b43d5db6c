// The entry of this folder: the steps, children and messages of one run of a handler.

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
import { type CallHost, type CallState, isStopping, pendingOf } from "./call-state.ts";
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

/** A handler that catches this many suspensions and goes on is in an endless loop. */
const MAX_CAUGHT_SNOOZES = 200;
const AFTER_RETURN = "a step or a wait was called after the handler had returned: await it";

/** The allowance of each handler. Hooks slow the whole process, so only a wait keeps them on. */
const allowances = /* @__PURE__ */ new WeakMap<object, Allowance>();

/** Watches one run of `handler`, which is the user's own function. */
export function watcherOf(handler: object, record: JobRecord): Watcher {
  const allowance = allowances.get(handler) ?? { promises: 10_000 };
  allowances.set(handler, allowance);
  if (hasWaited(record)) allowance.promises = Infinity;
  return watchWithHooks(allowance) ?? watchWithoutHooks();
}

/** The handler's own snooze is counted, and that of a rate limit has a reason. */
function hasWaited(record: JobRecord): boolean {
  if (record.history === undefined) return false;
  const state = readJob(record);
  const { waits, count, reason } = state.job.snooze ?? {};
  const isDelayed = currentTask(state).snoozedAt !== undefined && !count && !reason;
  return waits !== undefined || isDelayed || reason === NOT_WATCHED;
}

/** How the calls of a run have ended. */
export interface CallsEnding {
  /** What the Job waits for. */
  readonly unmet?: readonly Unmet[] | undefined;
  /** Fails the attempt, however the handler has ended. */
  readonly lateError?: unknown;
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

export function callsOf(host: CallHost, watcher: Watcher): Calls {
  const { handle } = host;
  const run: CallState = {
    ...host,
    watcher,
    outcomes: { pending: new Map(), made: new Map(), unused: [], lastOrder: 0, lastResult: 0 },
    loop: newLoop(handle.attempt.record.history === undefined),
    phase: "running",
  };
  const { outcomes, loop } = run;
  const [childCalls, receiver] = [childCallsOf(handle), receiverOf(handle)];
  let refusals = 0;
  const refuse = (): Promise<never> => {
    markHandled(watcher.graph);
    if (!watcher.graph.isComplete || run.phase === "closed") followUnwinding();
    if (++refusals <= MAX_CAUGHT_SNOOZES) return handled(Promise.reject(SNOOZE));
    handle.endAsSnoozed?.();
    return new Promise(() => {});
  };
  const make = (create: () => Call): Promise<never> => {
    if (handle.hasSucceeded) warn(handle, "stepNotAwaited", AFTER_RETURN);
    if (loop.interrupted) return refuse();
    try {
      return begin(run, create()) as Promise<never>;
    } catch (error) {
      outcomes.unused.push({ error });
      followUnwinding();
      return handled(Promise.reject(error));
    }
  };
  const untilIdle = (phase: CallState["phase"]): Promise<void> =>
    new Promise((onIdle) => changed(Object.assign(run, { phase, onIdle })));
  return {
    step: (name, body, options) => make(() => stepCall(host, name, body, options)),
    children: (name, jobs, options) =>
      make(() => childrenCall(childCalls, name, jobs as never, options)),
    receive: (name, options) => make(() => receiveCall(receiver, name, options)),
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
      const unmet = loop.suspendedFor;
      if (watcher.graph.hasPlainWinner) warnOfPlainWinner(run);
      if (!failure && !unmet && !isSnoozed()) warnOfUnawaited(run);
      if (pendingOf(run).some(({ call, condition }) => call.mayWait || condition))
        interruptAll(run);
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

/** The Job does not wait for these steps, because an unwatched run cannot tell them from losers. */
function warnOfUnawaited(run: CallState): void {
  const report = (what: string): void => warn(run.handle, "stepNotAwaited", what);
  for (const { call, node } of pendingOf(run)) {
    if (call.mayWait || [...node.users].some(({ into }) => into && isRace(into))) continue;
    report(`the step ${quote(call.name)} had not ended when the handler returned: await it`);
  }
  for (const { error, node } of run.outcomes.unused) {
    const { message } = headlineOf(error);
    if (!node) run.handle.tools?.logOnce(`the handler went on after a refused call: ${message}`);
    else if (!node.isUsed) report(`the handler has ignored the failure of a call: ${message}`);
  }
}
