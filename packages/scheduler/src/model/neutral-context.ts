import { AsyncResource } from "node:async_hooks";

/** The symbol under which a resource inherits the stores of every `AsyncLocalStorage`. */
const STORES_SYMBOL = "context_frame";

const root = /* @__PURE__ */ emptyResource();

/** Whose code is running, for the promise graph of `handlers/steps`. */
export const running = { region: undefined as object | undefined, isUnseen: false };

/** Hides the promises that `run` makes from the promise graph. */
export function unseen<T>(run: () => T): T {
  const outer = running.isUnseen;
  running.isUnseen = true;
  try {
    return run();
  } finally {
    running.isUnseen = outer;
  }
}

/** Calls `run` with this as `running.region`. */
export function inRegion<T>(region: object | undefined, run: () => T): T {
  const outer = running.region;
  running.region = region;
  try {
    return run();
  } finally {
    running.region = outer;
  }
}

/**
 * Calls `run` with no `AsyncLocalStorage` store set. Each call gets a resource of its own, so that
 * `enterWith` in one call does not reach the next.
 */
export function inNeutralContext<T>(run: () => T): T {
  return inRegion(undefined, () => root.runInAsyncScope(() => newResource().runInAsyncScope(run)));
}

/**
 * Node.js has no API for an empty context, and a lazy import may load this module during a request.
 * A runtime without that symbol falls back to the context in which the module was loaded.
 */
function emptyResource(): AsyncResource {
  const resource = newResource();
  for (const symbol of Object.getOwnPropertySymbols(resource)) {
    if (symbol.description === STORES_SYMBOL) Reflect.set(resource, symbol, undefined);
  }
  return resource;
}

function newResource(): AsyncResource {
  return new AsyncResource("MeshScheduler");
}
