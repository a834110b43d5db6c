import type { ControlPlane, Topic } from "@mesh/scheduler/control-plane";

/** Lets requests wait for notifications, and ends all waits when the server stops. */
export interface Waits {
  /**
   * Returns the first result of `read`, which is called again after each notification. Returns
   * `undefined` after `seconds`, on abort, or when the server stops.
   */
  until<T>(options: {
    readonly topic: Topic;
    readonly seconds: number;
    readonly read: () => Promise<T | undefined>;
    /** Ends the wait early. */
    readonly signal?: AbortSignal | undefined;
  }): Promise<T | undefined>;
  close(): void;
}

export function createWaits(scheduler: Pick<ControlPlane, "subscribe">): Waits {
  const waiting = new Map<() => void, Topic>();
  let isClosed = false;
  const unsubscribe = scheduler.subscribe((topic) => {
    for (const [wake, wanted] of waiting) if (wanted === topic) wake();
  });
  return {
    async until({ topic, seconds, read, signal }) {
      let isOver = seconds <= 0 || signal?.aborted === true;
      let isNotified = false;
      let go = (): void => undefined;
      const wake = (): void => {
        isNotified = true;
        go();
      };
      const end = (): void => {
        isOver = true;
        go();
      };
      const timer = setTimeout(end, Math.max(0, seconds) * 1000);
      signal?.addEventListener("abort", end);
      waiting.set(wake, topic);
      try {
        for (;;) {
          isNotified = false;
          const result = await read();
          if (result !== undefined || isOver || isClosed) return result;
          // There may have been a notification while it read.
          if (!isNotified) await new Promise<void>((resolve) => (go = resolve));
        }
      } finally {
        clearTimeout(timer);
        signal?.removeEventListener("abort", end);
        waiting.delete(wake);
      }
    },
    close() {
      isClosed = true;
      unsubscribe();
      for (const wake of [...waiting.keys()]) wake();
    },
  };
}
