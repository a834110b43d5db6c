// An application's own connection waits for the write lock inside SQLite, which blocks its event
// loop, tries only every 100 ms, and tells nobody. Stores that poll take the lock as soon as it is
// free, so two busy ones would starve that connection. They all pause at the same time instead.

import { performance } from "node:perf_hooks";

const CYCLE_MS = 1_000;
/** SQLite's longest sleep, and time for the last transaction to end. */
const QUIET_MS = 150;
/** A process that has waited less in a cycle is not competing for a saturated file. */
const CONTENDED_MS = 100;

/** Times are readings of `performance.now()`. */
export interface QuietPeriods {
  /** Notes that this process has waited for another connection. */
  recordWait(from: number, to: number): void;
  /** Whether this process must begin no write at that time. */
  includes(at: number): boolean;
}

/** In Bun, the monotonic clock starts with the process instead of the machine. */
const machineMs = (): number =>
  "Bun" in globalThis ? Date.now() : Number(process.hrtime.bigint()) / 1e6;

/** `originMs` converts times to the machine's clock, on which all processes agree. */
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
