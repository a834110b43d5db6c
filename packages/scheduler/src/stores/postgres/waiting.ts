import { realTimers } from "../../model/real-timers.ts";

// Use the real timers even while a test fakes them, because the database runs on real time.
export const { setTimeout: setTimer, clearTimeout: clearTimer } = realTimers;

export const nextTick = (): Promise<void> => new Promise((resolve) => realTimers.nextTick(resolve));

export const sleep = (ms: number): Promise<void> =>
  new Promise((resolve) => setTimer(() => resolve(), ms));

/** The longest delay that a timer accepts: 24 days. */
export const UNLIMITED_MS = 2 ** 31 - 1;
/**
 * Extra time before a timeout counts. After a blocked event loop, timers fire before a response
 * that has already arrived is read.
 */
const GRACE_MS = 50;

/** Sets the timeout of a response, and returns the function that clears it. */
export function setTimerWithGrace(onTimeout: () => void, timeoutMs: number): () => void {
  let timer = setTimer(() => {
    timer = setTimer(onTimeout, GRACE_MS);
  }, timeoutMs);
  return () => clearTimer(timer);
}

/** Settles like `promise`, or rejects with the result of `onTimeout`. */
export function withTimeout<T>(
  promise: Promise<T>,
  timeoutMs: number,
  onTimeout: () => unknown,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const clear = setTimerWithGrace(() => reject(onTimeout()), timeoutMs);
    void promise.then(resolve, reject).then(clear);
  });
}

/** Runs `body` in a free slot, or rejects with the result of `onTimeout` without running it. */
export type Limiter = <T>(
  body: () => Promise<T>,
  waitMs: number,
  onTimeout: () => unknown,
) => Promise<T>;

/** Limits concurrency to `slots`, first come, first served. */
export function limiter(slots: number): Limiter {
  const waiting = new Set<() => void>();
  let free = slots;
  return async (body, waitMs, onTimeout) => {
    if (free > 0) free -= 1;
    else {
      let admit: () => void;
      const admitted = new Promise<void>((resolve) => {
        admit = resolve;
        waiting.add(resolve);
      });
      await withTimeout(admitted, waitMs, () => {
        waiting.delete(admit);
        return onTimeout();
      });
    }
    try {
      return await body();
    } finally {
      const [next] = waiting;
      if (next === undefined) free += 1;
      else {
        waiting.delete(next);
        next();
      }
    }
  };
}
