import { readFileSync } from "node:fs";

/** Wall time and elapsed time, which diverge when a clock is set or a machine sleeps. */
export interface Clock {
  /** Wall time, epoch milliseconds UTC. It may step either way. */
  now(): number;
  /** Milliseconds that never go back; where the system allows, sleep of the machine counts. */
  elapsed(): number;
  /** Names the counter behind `elapsed`: two readings compare only within one epoch (a boot). */
  readonly epoch: string;
  /** Calls `run` once, `delayMs` from now in elapsed time, however far; returns its cancel. */
  after(delayMs: number, run: () => void): () => void;
}

/** A point in time that a step of the wall clock does not move. It can be stored. */
export interface Moment {
  readonly epoch: string;
  readonly elapsedMs: number;
  /** The wall time, which is all that is left in another epoch. */
  readonly at: number;
}

export function momentAgo(clock: Clock, ageMs: number): Moment {
  return { epoch: clock.epoch, elapsedMs: clock.elapsed() - ageMs, at: clock.now() - ageMs };
}

export function ageOf(clock: Clock, { epoch, elapsedMs, at }: Moment): number {
  return Math.max(0, epoch === clock.epoch ? clock.elapsed() - elapsedMs : clock.now() - at);
}

/** The platform's timers take at most this; a longer one fires at once. */
const LONGEST_TIMER_MS = 2 ** 31 - 1;

export function systemClock(): Clock {
  const boot = readBootId();
  const countsSleep = boot !== undefined && uptimeMs() !== undefined;
  return {
    now: () => Date.now(),
    elapsed: () => (countsSleep ? uptimeMs() : undefined) ?? performance.now(),
    epoch: countsSleep ? boot : `process-${process.pid}-${performance.timeOrigin}`,
    after: longTimer,
  };
}

/** A random id of this boot of the machine; only Linux provides it. */
export function readBootId(): string | undefined {
  return readText("/proc/sys/kernel/random/boot_id");
}

function longTimer(delayMs: number, run: () => void): () => void {
  let timer: NodeJS.Timeout;
  const arm = (remainingMs: number): void => {
    const stepMs = Math.min(Math.max(remainingMs, 0), LONGEST_TIMER_MS);
    timer = setTimeout(() => {
      if (remainingMs > stepMs) arm(remainingMs - stepMs);
      else run();
    }, stepMs);
  };
  arm(delayMs);
  return () => clearTimeout(timer);
}

/** Time since boot with sleep counted, in steps of 10 ms; only Linux provides it. */
function uptimeMs(): number | undefined {
  const seconds = Number(readText("/proc/uptime")?.split(" ")[0]);
  return Number.isFinite(seconds) ? seconds * 1000 : undefined;
}

function readText(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8").trim();
  } catch {
    return undefined;
  }
}

/** Resolves after `delayMs` of elapsed time, or as soon as `signal` aborts. */
export function pause(clock: Clock, delayMs: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const done = (): void => {
      cancel();
      signal.removeEventListener("abort", done);
      resolve();
    };
    const cancel = clock.after(delayMs, done);
    signal.addEventListener("abort", done);
  });
}

/** The wait before try `failures` + 1: one second, doubled each time, at most one minute. */
export function backoffMs(failures: number): number {
  return Math.min(1000 * 2 ** Math.max(0, failures - 1), 60_000);
}

/** Waits for `work` only until the signal aborts, and throws its reason then; the work goes on. */
export function orAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(signal.reason);
    if (signal.aborted) giveUp();
    signal.addEventListener("abort", giveUp);
    work.then(resolve, reject).finally(() => signal.removeEventListener("abort", giveUp));
  });
}

/** Calls back once when the wall clock reaches the instant that was set last. */
export interface Alarm {
  set(at: number): void;
  clear(): void;
}

/**
 * Timers count elapsed time, and a wall clock may be stepped or its machine sleep, so that no wait
 * is longer than this: it bounds how late a step is noticed.
 */
const LONGEST_WAIT_MS = 10_000;

/** `run` is also called, before the instant, if the wall clock was stepped by a second or more. */
export function createAlarm(clock: Clock, run: () => void): Alarm {
  let cancel: (() => void) | undefined;
  const clear = (): void => {
    cancel?.();
    cancel = undefined;
  };
  const set = (at: number): void => {
    clear();
    const offset = clock.now() - clock.elapsed();
    const wait = Math.max(0, Math.min(at - clock.now(), LONGEST_WAIT_MS));
    cancel = clock.after(wait, () => {
      const stepped = Math.abs(clock.now() - clock.elapsed() - offset) >= 1000;
      if (clock.now() >= at || stepped) run();
      else set(at);
    });
  };
  return { set, clear };
}
