// A suspension rejects each function that awaits a wait. The handler may not await such a function
// yet, and Node.js ends the process for an unhandled rejection, so its promise gets a handler here.

import * as v8 from "node:v8";
import { running, unseen } from "../../model/neutral-context.ts";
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
/** The promises that were made since the last suspension was thrown. */
let newer = /* @__PURE__ */ new WeakSet<object>();
/** While the microtasks of a suspension run, the older promises that they have settled. */
let older: Promise<unknown>[] | undefined;
let stopHooks: (() => void) | undefined;
let timer: ReturnType<typeof setTimeout> | undefined;

/** Whether the running code follows from a suspension that was thrown in an incomplete graph. */
export const isUnwinding = (): boolean => older !== undefined;

/** Resolves in the next turn of the event loop. What follows it is no part of an unwinding. */
export function nextTurn(): Promise<void> {
  const turn = unseen(realTurn);
  turns.add(turn);
  return turn;
}

/**
 * Call this before a suspension is thrown. An incomplete graph lacks the functions that began
 * before it, so hooks find their promises as those settle.
 */
export function followUnwinding({ isComplete }: Graph): void {
  if (isComplete) return;
  newer = new WeakSet();
  stopHooks ??= v8.promiseHooks.createHook({
    init(promise, parent) {
      newer.add(promise);
      if (older && parent && !turns.has(parent) && !running.isUnseen) followed.add(promise);
    },
    before: (promise) => void (followed.delete(promise) && collect()),
    settled(promise) {
      followed.delete(promise);
      if (!newer.has(promise)) older?.push(promise);
    },
  }) as () => void;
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
