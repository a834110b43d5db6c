import type { Clock } from "../runtime/clock.ts";

/** Keeps requests small enough to finish before their timeout on a slow connection. */
export interface BatchSizer {
  /** The first of these that one request can hold; at least one. */
  fit<Item>(pending: readonly Item[]): readonly Item[];
  /** Sends a request, and adapts the size of later ones to how long it took. */
  time(send: () => Promise<void>): Promise<void>;
}

/** The bounds of a batch's JSON. Servers limit what they read at once. */
const BYTES = { least: 10_000, most: 200_000 };
const SLOW_MS = 4000;
const QUICK_MS = 2000;

export function batchSizer(clock: Clock): BatchSizer {
  let limit = BYTES.most;
  return {
    fit: (pending) => {
      let bytes = 0;
      const end = pending.findIndex((item, index) => {
        bytes += Buffer.byteLength(JSON.stringify(item));
        return index > 0 && bytes > limit;
      });
      return end < 0 ? pending : pending.slice(0, end);
    },
    time: (send) => {
      const since = clock.elapsed();
      return send().finally(() => {
        const ms = clock.elapsed() - since;
        if (ms > SLOW_MS) limit = Math.max(limit / 2, BYTES.least);
        if (ms < QUICK_MS) limit = Math.min(limit * 2, BYTES.most);
      });
    },
  };
}
