// An outage is not the Job's fault, so the calls of a handler's context wait for its end. If the
// lease ends first, they reject, and the attempt is released without counting as a failure.

import type { Instant } from "@mesh/input";
import { isStoreError, StoreError } from "../../model/errors.ts";
import { inNeutralContext } from "../../model/neutral-context.ts";
import { sleep } from "../../model/real-timers.ts";
import type { AttemptHandle } from "./attempt.ts";

const RETRY_MS = 500;

/**
 * Repeats a call while the store is down and the attempt lasts, so that no step runs twice for
 * that.
 */
export async function duringOutage<T>(handle: AttemptHandle, call: () => Promise<T>): Promise<T> {
  const isOutage = (error: StoreError): boolean => {
    // The handler itself may be holding the lock or the last connection.
    if (error.code !== "locked" && error.code !== "poolExhausted") return true;
    throw new StoreError(error.code, error.reason, "call step outside your own transaction", error);
  };
  return repeatWhile(isOutage, handle, () => inNeutralContext(call));
}

/** The same for a call whose other errors the handler must catch. It keeps the async context. */
export function duringFailover<T>(handle: AttemptHandle, call: () => Promise<T>): Promise<T> {
  const isOutage = ({ code, cause }: StoreError): boolean =>
    // A pool with a timeout of its own reports its exhaustion as `unreachable`.
    (code === "unreachable" || code === "notWritable") &&
    !(isStoreError(cause) && cause.code === "poolExhausted");
  return repeatWhile(isOutage, handle, call);
}

async function repeatWhile<T>(
  isOutage: (error: StoreError) => boolean,
  { signal }: AttemptHandle,
  call: () => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!isStoreError(error) || signal().aborted || !isOutage(error)) throw error;
      await sleep(RETRY_MS);
    }
  }
}

/** The store's time, which is read again if it may have drifted. */
export async function currentTime(handle: AttemptHandle): Promise<Instant> {
  const { store } = handle.runtime;
  const { remoteClock } = store;
  if (remoteClock?.isStale()) await duringOutage(handle, () => remoteClock.refresh());
  return store.now();
}
