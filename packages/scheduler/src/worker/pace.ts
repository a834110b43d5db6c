/** A handler is short if its attempts hold a slot for less than this on average. */
const SHORT_MS = 20;
/** A worker prefetches what it will start within this time. */
const HORIZON_MS = 5;
/** Attempts in a row that must have been short before anything is prefetched. */
const MIN_STREAK = 20;
export const MAX_PREFETCH = 1_000;
/** Bounds the memory of prefetched inputs. */
const MAX_PREFETCH_CHARACTERS = 4_000_000;

/** How fast a worker has recently finished its attempts, as moving averages. */
export interface Pace {
  readonly handlers: Map<string, { meanMs: number }>;
  /** Of all short attempts. */
  meanMs: number;
  meanCharacters: number;
  /** Short attempts since prefetched Jobs last had to be released. */
  streak: number;
}

export const newPace = (): Pace => ({
  handlers: new Map(),
  meanMs: 0,
  meanCharacters: 0,
  streak: 0,
});

/** Adds an attempt that held its slot for `durationMs`. */
export function recordAttempt(
  pace: Pace,
  { work, spec }: { readonly work: string; readonly spec: string },
  durationMs: number,
): void {
  const handler = pace.handlers.get(work) ?? { meanMs: durationMs };
  pace.handlers.set(work, handler);
  handler.meanMs += (durationMs - handler.meanMs) / 8;
  if (handler.meanMs >= SHORT_MS) return;
  pace.streak += 1;
  const weight = 1 / Math.min(pace.streak, 64);
  pace.meanMs += (durationMs - pace.meanMs) * weight;
  pace.meanCharacters += (spec.length - pace.meanCharacters) * weight;
}

/** False for a handler that has not finished an attempt yet. */
export function isShort({ handlers }: Pace, work: string): boolean {
  return (handlers.get(work)?.meanMs ?? Infinity) < SHORT_MS;
}

/** How many Jobs to hold ready for this many slots. It at most doubles from claim to claim. */
export function prefetchCount({ meanMs, meanCharacters, streak }: Pace, slots: number): number {
  if (streak < MIN_STREAK || slots <= 0) return 0;
  const withinHorizon = (slots * HORIZON_MS) / meanMs;
  const withinMemory = MAX_PREFETCH_CHARACTERS / meanCharacters;
  return Math.floor(Math.min(withinHorizon, withinMemory, streak, MAX_PREFETCH));
}
