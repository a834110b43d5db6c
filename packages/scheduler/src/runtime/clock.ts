import { yieldToIo } from "../model/real-timers.ts";

/** Node.js fires a timer with a longer delay at once. */
export const MAX_TIMER_MS = 2 ** 31 - 1;

/** Cancels a timer. */
export type Cancel = () => void;

/** The time, timers and randomness of a worker, so that a simulation can replace them. */
export interface Clock {
  /** Monotonic milliseconds. Instants come from the store. */
  elapsed(): number;
  /** Calls `run` once. A delay beyond 24 days is cut to that. */
  after(delayMs: number, run: () => void): Cancel;
  /** Resolves once pending I/O has had its turn. */
  yield(): Promise<void>;
  /** From 0 up to 1. */
  random(): number;
}

export const systemClock: Clock = {
  elapsed: () => performance.now(),
  after(delayMs, run) {
    const timer = setTimeout(run, Math.min(delayMs, MAX_TIMER_MS));
    return () => clearTimeout(timer);
  },
  yield: yieldToIo,
  random: () => Math.random(),
};

export const sleep = (clock: Clock, delayMs: number): Promise<void> =>
  new Promise((resolve) => clock.after(delayMs, resolve));

/** Calls `run` after each interval. */
export function every(clock: Clock, intervalMs: number, run: () => void): Cancel {
  const tick = (): void => {
    cancel = clock.after(intervalMs, tick);
    run();
  };
  let cancel = clock.after(intervalMs, tick);
  return () => cancel();
}

/** Waits for `promise`, but no longer than `timeoutMs`. */
export async function waitAtMost(
  promise: Promise<unknown>,
  timeoutMs: number,
  clock: Clock = systemClock,
): Promise<void> {
  let cancel: Cancel | undefined;
  const timeout = new Promise<void>((resolve) => {
    cancel = clock.after(timeoutMs, resolve);
  });
  await Promise.race([promise, timeout]).finally(() => cancel?.());
}
