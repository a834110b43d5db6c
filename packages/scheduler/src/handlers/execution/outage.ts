// A store outage is not the Job's fault, so the functions of a handler's context retry until it is
// over. If the lease ends first, they reject, and the attempt does not count as a failure.

import type { Instant } from "@mesh/input";
import { isStoreError, StoreError } from "../../errors/errors.ts";
import { inNeutralContext } from "../../model/neutral-context.ts";
import { sleep } from "../../model/real-timers.ts";
import { type Execution, signalOf } from "./execution.ts";

const RETRY_MS = 500;

/**
 * Retries a store call while the store is down and the execution is not aborted, so that an outage
 * does not make a finished step run again.
 */
export async function duringOutage<T>(execution: Execution, call: () => Promise<T>): Promise<T> {
  const isOutage = (error: StoreError): boolean => {
    // Do not retry these errors: the handler itself may hold the lock or the last connection.
    if (error.code !== "locked" && error.code !== "poolExhausted") return true;
    throw new StoreError(error.code, error.reason, "call step outside your own transaction", error);
  };
  return repeatWhile(isOutage, execution, () => inNeutralContext(call));
}

/**
 * Retries a call while the database is unreachable or read-only. Other errors reach the handler.
 * Unlike `duringOutage`, it keeps the caller's async context.
 */
export function duringFailover<T>(execution: Execution, call: () => Promise<T>): Promise<T> {
  const isOutage = ({ code, cause }: StoreError): boolean =>
    // A pool with its own timeout reports exhaustion as `unreachable`, which is not an outage.
    (code === "unreachable" || code === "notWritable") &&
    !(isStoreError(cause) && cause.code === "poolExhausted");
  return repeatWhile(isOutage, execution, call);
}

async function repeatWhile<T>(
  isOutage: (error: StoreError) => boolean,
  execution: Execution,
  call: () => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!isStoreError(error) || signalOf(execution).aborted || !isOutage(error)) throw error;
      await sleep(RETRY_MS);
    }
  }
}

/** The store's current time, after synchronizing with the database's clock if that is stale. */
export async function currentTime(execution: Execution): Promise<Instant> {
  const { store } = execution.runtime;
  if (store.clock.isStale()) await duringOutage(execution, () => store.clock.refresh());
  return store.now();
}
