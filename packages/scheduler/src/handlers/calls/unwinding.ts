// A suspension, an abort or a refused call rejects each function that awaits the call. A rejection
// that nothing awaits would end the process, so the promise of such a function gets a handler here.

import { running, unseen } from "../../model/neutral-context.ts";
import { tryHooks } from "../../model/promise-hooks.ts";
import { realTimers, nextTurn as realTurn } from "../../model/real-timers.ts";
import type { Graph } from "./promise-graph.ts";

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

/** The pending reactions that a thrown suspension has led to, such as an `await` in `finally`. */
const followed = /* @__PURE__ */ new Set<object>();
const turns = /* @__PURE__ */ new WeakSet<object>();
/** The promises without a parent that were made since the last suspension was thrown. */
let newer = /* @__PURE__ */ new WeakSet<object>();
/** While the microtasks of a suspension run, the older promises that they have settled. */
let older: Promise<unknown>[] | undefined;
let stopHooks: (() => void) | undefined;
let timer: ReturnType<typeof setTimeout> | undefined;

/** Whether the running code follows from a throw that `followUnwinding` was told of. */
export const isUnwinding = (): boolean => older !== undefined;

/** Resolves in the next turn of the event loop. What follows it is no part of an unwinding. */
export function nextTurn(): Promise<void> {
  const turn = unseen(realTurn);
  turns.add(turn);
  return turn;
}

/**
 * Call this before Mesh throws into functions that `markHandled` has not covered, for example
 * because the graph is incomplete. Hooks find their promises as those settle.
 */
export function followUnwinding(): void {
  newer = new WeakSet();
  stopHooks ??= tryHooks({
    init(promise, parent) {
      if (!parent || running.isUnseen) newer.add(promise);
      else if (older && !turns.has(parent)) followed.add(promise);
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

/** Node.js looks for unhandled rejections only after the microtasks and their ticks. */
function collect(): void {
  if (older) return;
  older = [];
  const end = (): void => {
    for (const promise of older ?? []) void handled(promise);
    older = undefined;
    if (followed.size === 0) stop();
  };
  unseen(() => Promise.resolve().then(() => realTimers.nextTick(end)));
}

function stop(): void {
  realTimers.clearTimeout(timer);
  followed.clear();
  stopHooks?.();
  stopHooks = undefined;
}
