// A suspension, an abort or an invalid operation rejects every async function that awaits it. An
// unhandled rejection would end the process, so this file marks those promises as handled.

import { running, unseen } from "../../model/neutral-context.ts";
import { realTimers, yieldToIo } from "../../model/real-timers.ts";
import type { Graph } from "./promise-graph.ts";
import { tryHooks } from "./promise-hooks.ts";

/** How long the `catch` and `finally` blocks of a suspended handler are given. */
export const MAX_UNWINDING_MS = 10_000;

export function handled<T>(promise: Promise<T>): Promise<T> {
  unseen(() => Promise.prototype.then.call(promise, null, () => {}));
  return promise;
}

export function markHandled({ pending }: Graph): void {
  for (const [{ kind, wraps }, promise] of pending) {
    if (promise && (kind !== "plain" || wraps)) void handled(promise);
  }
}

/**
 * The pending promises that were created while a thrown error unwinds, as by `await` in `finally`.
 */
const followed = /* @__PURE__ */ new Set<object>();
const iterations = /* @__PURE__ */ new WeakSet<object>();
/** The promises without a parent that were created since the last `followUnwinding`. */
let newer = /* @__PURE__ */ new WeakSet<object>();
/**
 * Defined while an error unwinds: the older promises that have settled, to be marked as handled.
 */
let older: Promise<unknown>[] | undefined;
let stopHooks: (() => void) | undefined;
let timer: ReturnType<typeof setTimeout> | undefined;

/** Whether the running code is part of the unwinding of an error after `followUnwinding`. */
export const isUnwinding = (): boolean => older !== undefined;

/**
 * Resolves in the next iteration of the event loop. Code after it does not count as unwinding an
 * error.
 */
export function nextIteration(): Promise<void> {
  const iteration = unseen(yieldToIo);
  iterations.add(iteration);
  return iteration;
}

/**
 * Prevents unhandled rejections in functions that `markHandled` cannot reach, as when the promise
 * graph is incomplete. Call it before throwing into them: hooks find their promises as they settle.
 */
export function followUnwinding(): void {
  newer = new WeakSet();
  stopHooks ??= tryHooks({
    init(promise, parent) {
      if (!parent || running.isUnseen) newer.add(promise);
      else if (older && !iterations.has(parent)) followed.add(promise);
    },
    before: (promise) => void (followed.delete(promise) && collect()),
    settled(promise) {
      followed.delete(promise);
      if (!newer.has(promise)) older?.push(promise);
    },
  });
  realTimers.clearTimeout(timer);
  timer = realTimers.setTimeout(stop, MAX_UNWINDING_MS).unref();
  collect();
}

/**
 * Collects the promises that settle in the current microtasks, and then marks them as handled. That
 * is in time, because Node.js looks for unhandled rejections only afterwards.
 */
function collect(): void {
  if (older) return;
  older = [];
  afterMicrotasks(() => {
    for (const promise of older ?? []) void handled(promise);
    older = undefined;
    if (followed.size === 0) stop();
  });
}

export function afterMicrotasks(run: () => void): void {
  unseen(() => Promise.resolve().then(() => realTimers.nextTick(run)));
}

function stop(): void {
  realTimers.clearTimeout(timer);
  followed.clear();
  stopHooks?.();
  stopHooks = undefined;
}
