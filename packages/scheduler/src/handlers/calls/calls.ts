// The calls of one attempt, from when the handler makes one until it has its outcome.

import { quote } from "@mesh/input";
import { isPermanentError, PermanentError } from "../../model/errors.ts";
import { asMeshHandler } from "../../model/handler-frame.ts";
import { inScope } from "../../model/neutral-context.ts";
import { waitAtMost } from "../../runtime/clock.ts";
import { SNOOZE } from "../attempt/attempt.ts";
import { rateLimitOf } from "../attempt/rate-limit.ts";
import { awaitsOf, unseen } from "./awaits.ts";
import type { Call, CallControl, Condition, Ready, Unmet } from "./call.ts";
import { changed, interrupt, interruptAll, MAX_ABANDONED_MS } from "./call-loop.ts";
import {
  type CallHost,
  type CallState,
  end,
  type PendingCall,
  pendingOf,
  racesOf,
  useOf,
  workingOf,
} from "./call-state.ts";
import { failuresOf } from "./failures.ts";
import { type Journal, loadJournal } from "./journal.ts";

/** A handler that catches this many suspensions and goes on is in an endless loop. */
const MAX_CAUGHT_SNOOZES = 200;

/** The calls of one attempt. */
export interface Calls {
  /** The promise of the call that `make` returns. A handler may await a wait much later. */
  run(make: () => Call, isWait?: boolean): Promise<unknown>;
  /** Whether all further calls throw the snooze, so that no `catch` around a wait runs one. */
  isSuspended(): boolean;
  /** What a call returns while suspended. If the handler keeps catching that, its attempt ends. */
  refuse(): Promise<never>;
  /** Whether the handler is suspended, or a step has returned a snooze. */
  hasSnoozed(): boolean;
  /** After the handler has returned, runs what it has left behind until only conditions remain. */
  settle(): Promise<void>;
  /**
   * Lets no more calls begin. With `waits`, those that are running are stored first. Returns the
   * first `PermanentError` that one of them threw meanwhile, which the handler did not wait for.
   */
  close(waits: boolean): Promise<unknown>;
  /** Stores what the next run needs, and returns what the Job waits for. */
  suspension(): Promise<readonly Unmet[]>;
}

export function attemptCalls(host: CallHost): Calls {
  const run: CallState = {
    ...host,
    pending: new Map(),
    made: new Map(),
    phase: "running",
    isInterrupted: false,
    hasSnoozed: false,
    order: 0,
    lastResult: 0,
    handed: new Set(),
    isReplaying: false,
    hasCaughtUp: host.handle.attempt.record.history === undefined,
    lagMs: 0,
    changes: 0,
    changedAt: 0,
    deferred: [],
    isPumping: false,
  };
  let refusals = 0;
  const refuse = (): Promise<never> => {
    host.handle.awaits?.markHandled();
    if (++refusals <= MAX_CAUGHT_SNOOZES) return handled(Promise.reject(SNOOZE));
    host.handle.endAsSnoozed?.();
    return new Promise(() => {});
  };
  const untilIdle = (phase: CallState["phase"]): Promise<void> =>
    new Promise((resolve) => {
      Object.assign(run, { phase, onIdle: resolve });
      changed(run);
    });
  return {
    run(make, isWait = false) {
      if (run.isInterrupted) return refuse();
      try {
        return begin(run, make());
      } catch (error) {
        return isWait ? handled(Promise.reject(error)) : Promise.reject(error);
      }
    },
    isSuspended: () => run.isInterrupted,
    refuse,
    hasSnoozed: () => run.hasSnoozed || run.suspendedFor !== undefined,
    async settle() {
      if (run.suspendedFor || !pendingOf(run).some(({ call }) => call.mayWait)) return;
      await untilIdle("returned");
    },
    async close(waits) {
      if (waits && run.pending.size > 0) await waitAtMost(untilIdle("closing"), MAX_ABANDONED_MS);
      run.phase = "closed";
      warnOfPlainWinner(run);
      if (pendingOf(run).some(({ call, condition }) => call.mayWait || condition))
        interruptAll(run);
      return run.lateError;
    },
    async suspension() {
      if (run.suspendedFor === undefined) return [];
      await run.failures?.save();
      return run.suspendedFor;
    },
  };
}

function warnOfPlainWinner({ handle, made, suspendedFor, warn }: CallState): void {
  if (!handle.awaits?.hasPlainWinner()) return;
  if (!suspendedFor && ![...made.values()].some(({ call }) => call.mayWait)) return;
  const what = "code outside any step has decided a race, which may end differently after a wait";
  warn("raceOfBranches", `${what}: race only steps, children and receive`, "plain");
}

function handled<T>(promise: Promise<T>): Promise<T> {
  unseen(() => promise.catch(() => {}));
  return promise;
}

function begin(run: CallState, call: Call): Promise<unknown> {
  const { handle, pending, made } = run;
  const step = `the step ${quote(call.stored)}`;
  if (run.phase === "closed" || (run.phase === "closing" && workingOf(run).length === 0)) {
    throw new Error(`${step} did not start: its attempt has ended`);
  }
  const earlier = made.get(call.stored);
  if (earlier) {
    // The next round of a loop goes on with a wait that has lost a race.
    const hasLost = call.mayWait && pending.has(earlier.call) && useOf(run, earlier) === "dropped";
    if (call.key !== undefined || hasLost) return earlier.promise;
    throw new PermanentError(`${step} is used twice: give each step its own name, or a key`);
  }
  if (run.isCompleting()) throw new Error(`${step} follows complete: move it before`);
  const isNested = handle.awaits?.isInStep() ?? false;
  const own = unseen(
    () =>
      new Promise((resolve, reject) => {
        pending.set(call, { call, resolve, reject, isNested, state: "opening" });
      }),
  );
  if (call.mayWait) {
    void handled(own);
    noteWait(run);
  }
  const promise = handle.awaits?.add(call, own) ?? own;
  made.set(call.stored, { call, promise });
  // It keeps the caller's `AsyncLocalStorage` for the function of a step.
  void inScope(undefined, () => perform(run, pending.get(call) as PendingCall));
  return promise;
}

function noteWait({ handle }: CallState): void {
  handle.awaits ??= awaitsOf(handle.handler as object, false);
  handle.awaits.noteWait();
}

async function perform(run: CallState, item: PendingCall): Promise<void> {
  const { call } = item;
  try {
    run.loading ??= load(run);
    const journal = await run.loading;
    journal.admit(call.stored);
    const found = run.failures?.replay(call) ?? (await call.open(journal));
    if ("read" in found) {
      Object.assign(item, { state: "ending", position: found.position, isReplayed: true });
      run.order = Math.max(run.order, Math.ceil(found.position.order));
      item.outcome = { value: await found.read() };
    } else {
      run.signal ??= watchAbort(run);
      const ready = "check" in found ? await untilMet(run, item, found) : found;
      run.signal.throwIfAborted();
      if (item.state === "opening") item.state = "running";
      changed(run);
      // A message that is already there wins its race against a step, however quick that is.
      if (!item.condition && hasWaitingRival(run, item)) {
        await new Promise<void>((resume) => run.deferred.push(resume));
      }
      item.outcome = { value: await ready.run(controlOf(run, item)) };
    }
  } catch (error) {
    if (error === SNOOZE && isSnoozeAWait(run, item)) {
      const unmet = run.takeSnooze();
      await untilMet(run, item, { since: 0, check: async () => unmet });
    }
    fail(run, item, error);
  }
  changed(run);
}

/** The handler may never end after an abort, and must not leave the hooks on. */
function watchAbort({ handle }: CallState): AbortSignal {
  const signal = handle.signal();
  signal.addEventListener("abort", () => {
    handle.awaits?.markHandled();
    handle.awaits?.close();
  });
  return signal;
}

const hasWaitingRival = (run: CallState, item: PendingCall): boolean =>
  racesOf(run, item).some(({ calls }) =>
    calls.some((call) => call.kind !== "step" && run.pending.has(call)),
  );

/** Beside waits, a step that snoozes is one more wait: it stops no other, and can lose a race. */
function isSnoozeAWait(run: CallState, item: PendingCall): boolean {
  if (run.isInterrupted) return false;
  const hasOthers = pendingOf(run).some((other) => other !== item && other.call.mayWait);
  return useOf(run, item) === "dropped" || (hasOthers && run.phase === "running");
}

async function load(run: CallState): Promise<Journal> {
  const journal = await loadJournal(run.handle);
  const failures = failuresOf(run.handle, journal, run.warn);
  Object.assign(run, { journal, failures, order: Math.max(journal.lastOrder, failures.lastOrder) });
  return journal;
}

function untilMet(run: CallState, item: PendingCall, condition: Condition): Promise<Ready> {
  return new Promise((start) => {
    Object.assign(item, { state: "waiting", condition, start });
    if (run.isInterrupted || run.phase === "closed") interrupt(item);
    else noteWait(run);
    changed(run);
  });
}

function controlOf(run: CallState, item: PendingCall): CallControl {
  const { handle } = run;
  const enter = (body: () => unknown): Promise<unknown> => asMeshHandler(body);
  return {
    end: () => end(run, item),
    async enter(body) {
      const value = await (handle.awaits?.enterStep(item.call, () => enter(body)) ?? enter(body));
      // It has caught the suspension, so this is not its result.
      return item.isInterrupted ? SNOOZE : value;
    },
  };
}

function fail(run: CallState, item: PendingCall, error: unknown): void {
  const isOwn = item.position === undefined;
  const position = end(run, item);
  item.outcome = { error };
  run.hasSnoozed ||= error === SNOOZE;
  if (error === SNOOZE || item.isInterrupted) return;
  const isUnseen =
    run.phase === "returned" ? useOf(run, item) === "unused" : run.phase !== "running";
  if (isUnseen && isPermanentError(error)) run.lateError ??= error;
  // An error that the suspension, an abort or a rate limit has caused is not the step's own.
  if (isOwn && !run.isInterrupted && !run.signal?.aborted && !rateLimitOf(error))
    run.failures?.add(item.call, position, error);
}
