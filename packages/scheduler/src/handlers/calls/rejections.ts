// Finds the errors of calls that no code of the handler has handled. Only the runtime knows that of
// an async function that nothing awaits, so this listens for its `unhandledRejection`.

import { realTimers } from "../../model/real-timers.ts";
import { causesOf } from "../../model/thrown.ts";
import type { Node } from "./promise-graph.ts";
import { MAX_UNWINDING_MS, nextTurn } from "./unwinding.ts";

export interface Rejections {
  /** Notes an error that the handler gets, from the call with this promise. */
  add(error: unknown, node?: Node): void;
  /** Stops listening, and returns the errors that nothing has handled. */
  close(): Promise<readonly unknown[]>;
}

/** For each execution that has got errors: those, and the unhandled promises that have one. */
const executions = /* @__PURE__ */ new Map<Map<unknown, Node | undefined>, Map<object, unknown>>();

export function rejectionsOf(): Rejections {
  const errors = new Map<unknown, Node | undefined>();
  const unhandled = new Map<object, unknown>();
  let timer: ReturnType<typeof setTimeout> | undefined;
  const leave = (): void => {
    realTimers.clearTimeout(timer);
    executions.delete(errors);
    listen();
  };
  return {
    add(error, node) {
      errors.set(error, node);
      executions.set(errors, unhandled);
      listen();
      // A handler that hangs is never closed.
      realTimers.clearTimeout(timer);
      timer = realTimers.setTimeout(() => unhandled.size > 0 || leave(), MAX_UNWINDING_MS).unref();
    },
    async close() {
      if (errors.size === 0) return [];
      await nextTurn();
      leave();
      const unused = [...errors].filter(([, node]) => node && !node.isUsed);
      return [...unused.map(([error]) => error), ...unhandled.values()];
    },
  };
}

/** Listens exactly while an execution has errors. */
function listen(): void {
  process.off("unhandledRejection", onUnhandled).off("rejectionHandled", onHandled);
  if (executions.size > 0)
    process.on("unhandledRejection", onUnhandled).on("rejectionHandled", onHandled);
}

function onUnhandled(reason: unknown, promise: object): void {
  const causes = [...causesOf(reason)];
  const own = [...executions].filter(([errors]) => causes.some((cause) => errors.has(cause)));
  for (const [, unhandled] of own) unhandled.set(promise, reason);
  if (own.length > 0 || process.listenerCount("unhandledRejection") > 1) return;
  // Any other rejection gets the treatment that it would have got without this listener.
  process.off("unhandledRejection", onUnhandled);
  void Promise.reject(reason);
  realTimers.setImmediate(listen);
}

function onHandled(promise: object): void {
  for (const unhandled of executions.values()) unhandled.delete(promise);
}
