import type { News, Store } from "@mesh/scheduler/engine";

/** Lets requests wait for news, and ends all waits when the server stops. */
export interface Waits {
  /**
   * The first answer that `read` has, read anew after each news of this kind; none once `seconds`
   * have passed, the caller has gone, or the server stops.
   */
  until<T>(options: {
    readonly news: News;
    readonly seconds: number;
    readonly read: () => Promise<T | undefined>;
    /** Ends the wait early. */
    readonly signal?: AbortSignal | undefined;
  }): Promise<T | undefined>;
  close(): void;
}

export function createWaits(store: Pick<Store, "onNews">): Waits {
  const waiting = new Map<() => void, News>();
  let isClosed = false;
  const endNews = store.onNews((news) => {
    for (const [wake, wanted] of waiting) if (wanted === news) wake();
  });
  return {
    async until({ news, seconds, read, signal }) {
      let isOver = seconds <= 0 || signal?.aborted === true;
      let hasNews = false;
      let go = (): void => undefined;
      const wake = (): void => {
        hasNews = true;
        go();
      };
      const end = (): void => {
        isOver = true;
        go();
      };
      const late = setTimeout(end, Math.max(0, seconds) * 1000);
      signal?.addEventListener("abort", end);
      waiting.set(wake, news);
      try {
        for (;;) {
          hasNews = false;
          const answer = await read();
          if (answer !== undefined || isOver || isClosed) return answer;
          // There may have been news while it read.
          if (!hasNews) await new Promise<void>((resolve) => (go = resolve));
        }
      } finally {
        clearTimeout(late);
        signal?.removeEventListener("abort", end);
        waiting.delete(wake);
      }
    },
    close() {
      isClosed = true;
      endNews();
      for (const wake of [...waiting.keys()]) wake();
    },
  };
}
