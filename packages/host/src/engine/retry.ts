import { backoffMs, type Clock, pause } from "../runtime/clock.ts";
import { isEngineError } from "./errors.ts";

/**
 * Retries an engine call with backoff until it succeeds. Rejects with the signal's reason on
 * abort, and at once on an error that is not retryable.
 */
export async function retry<T>(
  clock: Clock,
  signal: AbortSignal,
  action: () => Promise<T>,
): Promise<T> {
  for (let failures = 1; ; failures += 1) {
    signal.throwIfAborted();
    try {
      return await action();
    } catch (error) {
      if (!isEngineError(error) || error.code === "neverStarted") throw error;
    }
    await pause(clock, Math.min(backoffMs(failures), 5000), signal);
  }
}
