import { backoffMs, type Clock, pause } from "../runtime/clock.ts";
import { isEngineError } from "./errors.ts";

/**
 * Repeats the action until the engine has done it. Rejects with the signal's reason once that
 * aborts, and at once with an error that another try cannot mend.
 */
export async function persist<T>(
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
