// A wait, a deploy or a lost lease *drops* a handler: its calls stay pending, so none of its
// `catch` and `finally` blocks runs. Its middleware must end, and so gets the reason as an error.

import { AsyncLocalStorage } from "node:async_hooks";
import type { Execution } from "./execution.ts";

/** Middleware and the handler share one context, so only this tells whose call it is. */
const inMiddleware = /* @__PURE__ */ new AsyncLocalStorage<boolean>();

export const asMiddleware = <T>(run: () => T): T => inMiddleware.run(true, run);

export const isInMiddleware = (): boolean => inMiddleware.getStore() === true;

/** Registers the `reject` of a promise that middleware awaits. */
export function rejectAtDrop(execution: Execution, reject: (reason: unknown) => void): void {
  execution.mustReplay = true;
  execution.dropListeners ??= [];
  execution.dropListeners.push(reject);
}

/** Runs the handler for the innermost middleware, and rejects once the handler is dropped. */
export function untilDropped(execution: Execution, run: () => Promise<unknown>): Promise<unknown> {
  return new Promise((resolve, reject) => {
    if (execution.dropReason !== undefined) return reject(execution.dropReason);
    rejectAtDrop(execution, reject);
    inMiddleware.run(false, run).then(resolve, (error: unknown) => {
      execution.steps?.noteThrow();
      reject(error);
    });
  });
}
