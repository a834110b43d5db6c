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

/** A number of slots, which are given out first come, first served. */
export interface Semaphore {
  /**
   * Takes a slot, and returns undefined if one is free now. Otherwise the promise resolves with the
   * slot taken, or rejects with the result of `onTimeout`.
   */
  acquire(waitMs: number, onTimeout: () => unknown): Promise<void> | undefined;
  release(): void;
  hasWaiting(): boolean;
}

export function semaphore(slots: number): Semaphore {
  const waiting = new Set<() => void>();
  let free = slots;
  return {
    acquire(waitMs, onTimeout) {
      if (free > 0) {
        free -= 1;
        return undefined;
      }
      const { promise, resolve: admit } = Promise.withResolvers<void>();
      waiting.add(admit);
      return withTimeout(promise, waitMs, () => {
        waiting.delete(admit);
        return onTimeout();
      });
    },
    hasWaiting: () => waiting.size > 0,
    release() {
      const [next] = waiting;
      if (next === undefined) free += 1;
      else {
        waiting.delete(next);
        next();
      }
    },
  };
}

/** Limits concurrency to `slots`. */
export function limiter(slots: number): Limiter {
  const { acquire, release } = semaphore(slots);
  return async (body, waitMs, onTimeout) => {
    const slot = acquire(waitMs, onTimeout);
    if (slot !== undefined) await slot;
    try {
      return await body();
    } finally {
      release();
    }
  };
}
