/**
 * A queue is short (quick enough to prefetch) if its executions take less than this many round
 * trips to the store on average. `MIN_SHORT_MS` and `MAX_SHORT_MS` bound that time.
 */
const SHORT_ROUND_TRIPS = 10;
const MIN_SHORT_MS = 50;
const MAX_SHORT_MS = 250;
/**
 * A worker prefetches as many Jobs as it can start during this many round trips to the store.
 * `MIN_HORIZON_MS` and `MAX_HORIZON_MS` bound that time.
 */
const HORIZON_EXCHANGES = 2.5;
const MIN_HORIZON_MS = 5;
const MAX_HORIZON_MS = 250;
/** A prefetched Job that waits this much longer than expected is released for other workers. */
const HOLD_MS = 100;
/** Executions in a row that must have been short before anything is prefetched. */
const MIN_STREAK = 20;
/**
 * The default limit of prefetched Jobs, unless the worker has more slots than this. If the worker
 * dies, that many Jobs are delayed by one lease.
 */
const DEFAULT_PREFETCH = 250;
export const MAX_PREFETCH = 1_000;
/** Bounds the memory of prefetched inputs. */
export const MAX_PREFETCH_BYTES = 4_000_000;

/** How fast a worker has recently finished its executions and exchanges, as moving averages. */
export interface Pace {
  readonly queues: Map<string, { meanMs: number }>;
  /** The mean duration of executions in short queues, whose Jobs are quick enough to prefetch. */
  meanMs: number;
  meanCharacters: number;
  /** The number of short executions since prefetched Jobs last had to be released. */
  streak: number;
  exchangeMs: number;
  /** The duration of the fastest recent exchange, as an estimate of the network latency. */
  roundTripMs: number;
}

export const newPace = (): Pace => ({
  queues: new Map(),
  meanMs: 0,
  meanCharacters: 0,
  streak: 0,
  exchangeMs: 0,
  roundTripMs: 0,
});

/** Updates the moving averages with an execution that held its slot for `durationMs`. */
export function recordExecution(
  pace: Pace,
  { queue, spec }: { readonly queue: string; readonly spec: string },
  durationMs: number,
): void {
  const own = pace.queues.get(queue) ?? { meanMs: durationMs };
  pace.queues.set(queue, own);
  own.meanMs += (durationMs - own.meanMs) / 8;
  if (own.meanMs >= shortMs(pace)) return;
  pace.streak += 1;
  const weight = 1 / Math.min(pace.streak, 64);
  pace.meanMs += (durationMs - pace.meanMs) * weight;
  pace.meanCharacters += (spec.length - pace.meanCharacters) * weight;
}

/** Updates the moving averages with the duration of a round trip that claimed Jobs. */
export function recordExchange(pace: Pace, durationMs: number): void {
  pace.exchangeMs += (durationMs - pace.exchangeMs) / 8;
  pace.roundTripMs = Math.min(durationMs, pace.roundTripMs + 1);
}

/** Whether the queue's executions are quick enough to prefetch. False until one has finished. */
export function isShort(pace: Pace, queue: string): boolean {
  return (pace.queues.get(queue)?.meanMs ?? Infinity) < shortMs(pace);
}

/** Within this time the worker expects to start all that it has prefetched. */
const horizonMs = ({ exchangeMs }: Pace): number =>
  Math.min(Math.max(HORIZON_EXCHANGES * exchangeMs, MIN_HORIZON_MS), MAX_HORIZON_MS);

/** How long a reserved Job may wait for its start. */
export const waitLimitMs = (pace: Pace): number => horizonMs(pace) + pace.meanMs + HOLD_MS;

/** The most Jobs that a worker with these options holds without having started them. */
export function prefetchLimit(options: {
  readonly prefetch: boolean | number;
  readonly concurrency: number;
}): number {
  const { prefetch, concurrency } = options;
  if (prefetch !== true) return prefetch || 0;
  return Math.min(Math.max(DEFAULT_PREFETCH, concurrency), MAX_PREFETCH);
}

/**
 * How many Jobs to prefetch for this many slots. The count grows only with the short executions
 * that have finished, so it at most doubles from claim to claim.
 */
export function prefetchCount(pace: Pace, slots: number, limit: number): number {
  const { meanMs, meanCharacters, streak } = pace;
  if (streak < MIN_STREAK || slots <= 0) return 0;
  const withinHorizon = (slots * horizonMs(pace)) / meanMs;
  const withinMemory = MAX_PREFETCH_BYTES / meanCharacters;
  return Math.ceil(Math.min(withinHorizon, withinMemory, streak, limit));
}

const shortMs = ({ roundTripMs }: Pace): number =>
  Math.min(Math.max(SHORT_ROUND_TRIPS * roundTripMs, MIN_SHORT_MS), MAX_SHORT_MS);
