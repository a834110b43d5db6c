// An application's own connection waits for the write lock inside SQLite, which blocks its event
// loop, retries only every 100 ms, and signals no other process. Stores that poll take the lock as
// soon as it is free, so two busy stores would starve that connection. To prevent that, all
// contending stores stop writing during the same part of each second: the quiet period.

import { performance } from "node:perf_hooks";

const CYCLE_MS = 1_000;
/**
 * How long writes pause: SQLite's longest busy sleep, plus time for the last transaction to end.
 */
const QUIET_MS = 150;
/** A process pauses only if it waited this long for the write lock in the previous cycle. */
const CONTENDED_MS = 100;

/** Decides when to pause writes to let other connections in. Times are from `performance.now()`. */
export interface QuietPeriods {
  /** Notes that this process has waited for another connection. */
  recordWait(from: number, to: number): void;
  /** Whether this process must begin no write at that time. */
  includes(at: number): boolean;
}

/**
 * Reads a clock that all processes of the machine share: the monotonic clock, or on Bun the wall
 * clock, because Bun's monotonic clock starts with each process.
 */
const machineMs = (): number =>
  "Bun" in globalThis ? Date.now() : Number(process.hrtime.bigint()) / 1e6;

/** `originMs` is the offset from `performance.now()` to the clock that all processes share. */
export function quietPeriods(originMs = machineMs() - performance.now()): QuietPeriods {
  let cycle = 0;
  let waitedMs = 0;
  let wasContended = false;
  const advance = (at: number): void => {
    const current = Math.floor((originMs + at) / CYCLE_MS);
    if (current === cycle) return;
    wasContended = current === cycle + 1 && waitedMs >= CONTENDED_MS;
    cycle = current;
    waitedMs = 0;
  };
  return {
    recordWait(from, to) {
      advance(from);
      waitedMs += to - from;
    },
    includes(at) {
      advance(at);
      return wasContended && (originMs + at) % CYCLE_MS < QUIET_MS;
    },
  };
}
