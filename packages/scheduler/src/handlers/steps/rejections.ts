// Finds the errors of operations that the handler has not handled. For an async function that
// nothing awaits, only the runtime knows this, so this file listens for `unhandledRejection`.

import { causesOf } from "../../errors/thrown.ts";
import { realTimers } from "../../model/real-timers.ts";
import type { Node } from "./promise-graph.ts";
import { nextIteration } from "./unwinding.ts";

/** How long after its last error an execution is listened for. */
const MAX_LISTENING_MS = 600_000;

export interface Rejections {
  /**
   * Records an error that an operation throws to the handler. `node` is the operation's promise.
   */
  add(error: unknown, node?: Node): void;
  /** Stops listening, and returns the errors that nothing has handled. */
  close(): Promise<readonly unknown[]>;
}

/**
 * Maps the operation errors of each execution to the unhandled rejections that they have caused.
 */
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
      // Stop listening after a while, because `close` is never called for a handler that hangs.
      realTimers.clearTimeout(timer);
      timer = realTimers.setTimeout(() => unhandled.size > 0 || leave(), MAX_LISTENING_MS).unref();
    },
    async close() {
      if (errors.size === 0) return [];
      await nextIteration();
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
  // Repeat an unrelated rejection without this listener, so that the runtime's default applies.
  process.off("unhandledRejection", onUnhandled);
  void Promise.reject(reason);
  realTimers.setImmediate(listen);
}

function onHandled(promise: object): void {
  for (const unhandled of executions.values()) unhandled.delete(promise);
}
