// Finds the errors of operations that the handler has not handled. For an async function that
// nothing awaits, only the runtime knows this, so this file intercepts `unhandledRejection`.

import { causesOf } from "../../errors/thrown.ts";
import { unseen } from "../../model/neutral-context.ts";
import { nextIteration, realTimers } from "../../model/real-timers.ts";
import { interceptRejections } from "../../runtime/unhandled-rejections.ts";
import type { Node } from "./promise-graph.ts";

/** How long after its last error an execution is listened for, in case its handler hangs. */
const MAX_LISTENING_MS = 600_000;
/** How long an ignored error may take to pass through the `finally` blocks of a function. */
const IGNORED_MS = 10_000;

export interface Rejections {
  /** Records an error that an operation throws to the handler. `node` is its promise. */
  add(error: unknown, node?: Node): void;
  /** Listens again after `close`, for a kept handler. */
  listen(): void;
  /** Stops listening, and returns the errors that nothing has handled. */
  close(): Promise<readonly unknown[]>;
}

export function rejectionsOf(): Rejections {
  const errors = new Map<unknown, Node | undefined>();
  const unhandled = new Map<object, unknown>();
  let stop: (() => void) | undefined;
  const listen = (): void => {
    stop?.();
    if (errors.size > 0) stop = claim(errors, unhandled, MAX_LISTENING_MS);
  };
  return {
    add(error, node) {
      errors.set(error, node);
      listen();
    },
    listen,
    async close() {
      if (errors.size === 0) return [];
      await nextIteration();
      stop?.();
      const unused = [...errors].filter(([, node]) => node && !node.isUsed);
      return [...unused.map(([error]) => error), ...unhandled.values()];
    },
  };
}

const ignored = /* @__PURE__ */ new WeakSet<object>();
let stopIgnoring: (() => void) | undefined;

/** Keeps an error that cannot change how the attempt ends from ending the process. */
export function ignoreIfUnhandled(error: unknown): void {
  if (Object(error) !== error) return;
  ignored.add(error as object);
  stopIgnoring?.();
  stopIgnoring = claim(ignored, new WeakMap(), IGNORED_MS);
}

export function handled<T>(promise: Promise<T>): Promise<T> {
  unseen(() => Promise.prototype.then.call(promise, null, () => {}));
  return promise;
}

/** Collects the unhandled rejections that `errors` cause, until the result is called. */
function claim(
  errors: { has(error: never): boolean },
  unhandled: WeakMap<object, unknown>,
  maxMs: number,
): () => void {
  const stop = interceptRejections({
    onUnhandled(reason, promise) {
      const isOwn = [...causesOf(reason)].some((cause) => errors.has(cause as never));
      if (isOwn) unhandled.set(promise, reason);
      return isOwn;
    },
    onHandled: (promise) => unhandled.delete(promise),
  });
  const timer = realTimers.setTimeout(stop, maxMs).unref();
  return () => {
    realTimers.clearTimeout(timer);
    stop();
  };
}
