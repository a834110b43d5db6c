import type { Clock } from "./clock.ts";

/** Wakes a single waiter. A notification sent while nobody waits is not lost. */
export interface WakeSignal {
  notify(): void;
  /** Resolves on the next notification, at once if one is pending, or after `withinMs`. */
  wait(signal: AbortSignal, limit?: { clock: Clock; withinMs: number }): Promise<void>;
}

export function createWakeSignal(): WakeSignal {
  let isPending = false;
  let wake: (() => void) | undefined;
  return {
    notify: () => {
      isPending = true;
      wake?.();
    },
    wait: (signal, limit) =>
      new Promise((resolve) => {
        let cancel: (() => void) | undefined;
        const done = (): void => {
          isPending = false;
          wake = undefined;
          cancel?.();
          signal.removeEventListener("abort", done);
          resolve();
        };
        if (isPending || signal.aborted) return done();
        wake = done;
        cancel = limit?.clock.after(limit.withinMs, done);
        signal.addEventListener("abort", done);
      }),
  };
}
