// The calls of one attempt, from when the handler makes one until it has its outcome.

import { quote } from "@mesh/input";
import { isPermanentError, PermanentError } from "../model/errors.ts";
import { asMeshHandler } from "../model/handler-frame.ts";
import { inScope } from "../model/neutral-context.ts";
import { NO_TIMEOUT } from "../model/waits.ts";
import { waitAtMost } from "../runtime/clock.ts";
import { SNOOZE } from "./attempt.ts";
import { awaitsOf, unseen } from "./awaits.ts";
import type { Call, Condition, Ready, Turn, Unmet } from "./call.ts";
import { changed, interrupt, interruptAll, MAX_ABANDONED_MS } from "./call-loop.ts";
import {
  type CallHost,
  end,
  type Run,
  type Slot,
  slotsOf,
  useOf,
  workingOf,
} from "./call-state.ts";
import { failuresOf } from "./failures.ts";
import { type Journal, loadJournal } from "./journal.ts";

/** A handler that catches this many suspensions and goes on is in an endless loop. */
const MAX_CAUGHT_SNOOZES = 200;

/** The calls of one attempt. */
export interface Calls {
  /** The promise of the call that `make` returns. */
  run(make: () => Call): Promise<unknown>;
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

export function callsOf(host: CallHost): Calls {
  const run: Run = {
    ...host,
    slots: new Map(),
    made: new Map(),
    phase: "running",
    isInterrupted: false,
    hasSnoozed: false,
    order: 0,
    handedOrder: 0,
    isReplaying: false,
    hasCaughtUp: host.handle.attempt.record.history === undefined,
    lagMs: 0,
    changes: 0,
    changedAt: 0,
    isPumping: false,
  };
  let refusals = 0;
  const refuse = (): Promise<never> => {
    if (++refusals <= MAX_CAUGHT_SNOOZES) return Promise.reject(SNOOZE);
    host.handle.endAsSnoozed?.();
    return new Promise(() => {});
  };
  const untilIdle = (phase: Run["phase"]): Promise<void> =>
    new Promise((resolve) => {
      Object.assign(run, { phase, onIdle: resolve });
      changed(run);
    });
  return {
    run(make) {
      if (run.isInterrupted) return refuse();
      try {
        return begin(run, make());
      } catch (error) {
        return Promise.reject(error);
      }
    },
    isSuspended: () => run.isInterrupted,
    refuse,
    hasSnoozed: () => run.hasSnoozed || run.suspendedFor !== undefined,
    async settle() {
      if (run.suspendedFor || !slotsOf(run).some(({ call }) => call.mayWait)) return;
      await untilIdle("returned");
    },
    async close(waits) {
      if (waits && run.slots.size > 0) await waitAtMost(untilIdle("closing"), MAX_ABANDONED_MS);
      run.phase = "closed";
      if (slotsOf(run).some(({ call, condition }) => call.mayWait || condition)) interruptAll(run);
      return run.lateError;
    },
    async suspension() {
      if (run.suspendedFor === undefined) return [];
      await run.failures?.save();
      return run.suspendedFor;
    },
  };
}

function begin(run: Run, call: Call): Promise<unknown> {
  const { handle, slots, made } = run;
  const step = `the step ${quote(call.stored)}`;
  if (run.phase === "closed" || (run.phase === "closing" && workingOf(run).length === 0)) {
    throw new Error(`${step} did not start: its attempt has ended`);
  }
  const earlier = made.get(call.stored);
  if (earlier) {
    // The next round of a loop goes on with a wait that has lost a race.
    const hasLost = call.mayWait && slots.has(earlier.call) && useOf(run, earlier) === "dropped";
    if (call.key !== undefined || hasLost) return earlier.promise;
    throw new PermanentError(`${step} is used twice: give each step its own name, or a key`);
  }
  if (run.isCompleting()) throw new Error(`${step} follows complete: move it before`);
  const own = unseen(
    () =>
      new Promise((resolve, reject) => {
        slots.set(call, { call, resolve, reject, state: "opening" });
      }),
  );
  if (call.mayWait) {
    // A handler may await it much later.
    unseen(() => own.catch(() => {}));
    noteWait(run);
  }
  const promise = handle.awaits?.add(call, own) ?? own;
  made.set(call.stored, { call, promise });
  // It keeps the caller's `AsyncLocalStorage` for the function of a step.
  void inScope(undefined, () => perform(run, slots.get(call) as Slot));
  return promise;
}

function noteWait({ handle }: Run): void {
  handle.awaits ??= awaitsOf(handle.handler as object, false);
  handle.awaits.noteWait();
}

async function perform(run: Run, slot: Slot): Promise<void> {
  const { call } = slot;
  try {
    run.loading ??= load(run);
    const journal = await run.loading;
    journal.admit(call.stored);
    const found = run.failures?.replay(call) ?? (await call.open(journal));
    if ("read" in found) {
      Object.assign(slot, { state: "ending", place: found.place, isReplayed: true });
      run.order = Math.max(run.order, Math.ceil(found.place.order));
      slot.outcome = { value: await found.read() };
    } else {
      const ready = "check" in found ? await untilMet(run, slot, found) : found;
      run.handle.signal().throwIfAborted();
      if (slot.state === "opening") slot.state = "running";
      changed(run);
      slot.outcome = { value: await ready.run(turnOf(run, slot)) };
    }
  } catch (error) {
    const others = slotsOf(run).filter((other) => other !== slot && other.call.mayWait);
    // Beside waits, a step that snoozes is one more wait, and does not stop them.
    if (error === SNOOZE && others.length > 0 && run.phase === "running" && !run.suspendedFor) {
      const check = async (): Promise<Unmet> => ({ until: NO_TIMEOUT });
      await untilMet(run, slot, { since: 0, check });
    }
    fail(run, slot, error);
  }
  changed(run);
}

async function load(run: Run): Promise<Journal> {
  const journal = await loadJournal(run.handle);
  const failures = failuresOf(run.handle, journal, run.warn);
  Object.assign(run, { journal, failures, order: Math.max(journal.lastOrder, failures.lastOrder) });
  return journal;
}

function untilMet(run: Run, slot: Slot, condition: Condition): Promise<Ready> {
  return new Promise((start) => {
    Object.assign(slot, { state: "waiting", condition, start });
    if (run.isInterrupted || run.phase === "closed") interrupt(slot);
    else noteWait(run);
    changed(run);
  });
}

function turnOf(run: Run, slot: Slot): Turn {
  const { handle } = run;
  const enter = (body: () => unknown): Promise<unknown> => asMeshHandler(body);
  return {
    end: () => end(run, slot),
    async enter(body) {
      const value = await (handle.awaits?.enterStep(slot.call, () => enter(body)) ?? enter(body));
      // It has caught the suspension, so this is not its result.
      return slot.isInterrupted ? SNOOZE : value;
    },
  };
}

function fail(run: Run, slot: Slot, error: unknown): void {
  const isOwn = slot.place === undefined;
  const place = end(run, slot);
  slot.outcome = { error };
  run.hasSnoozed ||= error === SNOOZE;
  if (error === SNOOZE || slot.isInterrupted) return;
  const isUnseen =
    run.phase === "returned" ? useOf(run, slot) === "unused" : run.phase !== "running";
  if (isUnseen && isPermanentError(error)) run.lateError ??= error;
  // An error that the suspension or an abort has caused is not the step's own.
  if (isOwn && !run.isInterrupted && !run.handle.signal().aborted)
    run.failures?.add(slot.call, place, error);
}
