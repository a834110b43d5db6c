import type { Clock } from "../runtime/clock.ts";

/** The server's clock, continued with this host's elapsed time instead of its wall clock. */
export interface ServerClock {
  /** Takes the `serverTime` of a lease that was requested at the elapsed time `sentAt`. */
  set(serverTime: number, sentAt: number): void;
  /** `undefined` until the first lease. */
  now(): number | undefined;
}

export function createServerClock(clock: Clock): ServerClock {
  let offsetMs: number | undefined;
  return {
    set(serverTime, sentAt) {
      // The server read its clock between the request and now. A slow response allows many offsets,
      // so the known one changes no more than it must.
      offsetMs = Math.max(
        serverTime - clock.elapsed(),
        Math.min(offsetMs ?? -Infinity, serverTime - sentAt),
      );
    },
    now: () => (offsetMs === undefined ? undefined : Math.floor(clock.elapsed() + offsetMs)),
  };
}
