import type { Clock } from "../runtime/clock.ts";

/**
 * The server's clock, continued with this host's elapsed time. It is behind by the time that the
 * last lease took to arrive, and does not depend on this host's wall clock.
 */
export interface ServerClock {
  /** Takes the `serverTime` of a lease. A server before protocol 7 sends none, and accepts none. */
  set(serverTime: number | undefined): void;
  now(): number | undefined;
}

export function createServerClock(clock: Clock): ServerClock {
  let offsetMs: number | undefined;
  return {
    set(serverTime) {
      offsetMs = serverTime === undefined ? undefined : serverTime - clock.elapsed();
    },
    now: () => (offsetMs === undefined ? undefined : Math.floor(clock.elapsed() + offsetMs)),
  };
}
