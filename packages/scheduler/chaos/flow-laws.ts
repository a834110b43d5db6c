// The laws of flow control and prefetch, checked without the database. All processes append to one
// journal, so the order of its entries is the order of events.
import type { FlowLimits } from "@mesh/concurrency";

/** Each process estimates the database clock, which the rate limit uses. */
const CLOCK_ERROR_MS = 50;

/** What a Job's input tells its handler about the request. */
export interface Label {
  readonly group?: string | undefined;
  readonly debounceKey?: string | undefined;
  /** Ascends in enqueue order within the group or debounce key. */
  readonly sequence?: number | undefined;
}

export interface Start extends Label {
  readonly type: "attempt.start";
  readonly run: string;
  readonly work: string;
  readonly at: number;
}

/** `enqueued` and `debounced` are written after the call has returned. */
export type Note =
  | Start
  | { readonly type: "attempt.end" | "succeeded"; readonly run: string }
  | { readonly type: "enqueued"; readonly runs: readonly string[] }
  | { readonly type: "debounced"; readonly debounceKey: string; readonly sequence: number }
  | { readonly type: "died" };

export type Entry = Note & { readonly pid: number };
export type Attempt = Extract<Entry, Start>;
export type LimitsByWork = Readonly<Record<string, FlowLimits>>;

/** Returns a sentence for each violation in the journal of a drained queue. */
export function flowViolations(journal: readonly Entry[], limits: LimitsByWork): string[] {
  const attempts = journal.filter((entry) => entry.type === "attempt.start");
  return [
    ...forbiddenStarts(journal, limits),
    ...lostRequests(journal),
    ...Object.entries(limits).flatMap(([work, own]) => {
      const ofWork = attempts.filter((attempt) => attempt.work === work);
      return [...outOfOrder(ofWork, own), ...overRate(ofWork, own)];
    }),
  ];
}

function* forbiddenStarts(journal: readonly Entry[], limits: LimitsByWork): Generator<string> {
  const succeeded = new Set<string>();
  let running: Attempt[] = [];
  for (const entry of journal) {
    if (entry.type === "succeeded") succeeded.add(entry.run);
    if (entry.type === "died") running = running.filter(({ pid }) => pid !== entry.pid);
    if (entry.type === "attempt.end") {
      running = running.filter(({ run, pid }) => run !== entry.run || pid !== entry.pid);
    }
    if (entry.type !== "attempt.start") continue;
    if (succeeded.has(entry.run)) yield `${entry.run}: ran again after it had succeeded`;
    running.push(entry);
    yield* overLimit(entry, running, limits[entry.work] ?? {});
  }
}

function* overLimit(
  started: Attempt,
  running: readonly Attempt[],
  { concurrency = {}, ordered }: FlowLimits,
): Generator<string> {
  const bounds = [
    ["run", "Job", 1],
    ["debounceKey", "debounce key", 1],
    ["work", "handler", concurrency.global],
    ["group", "group", ordered ? 1 : concurrency.perGroup],
    ["pid", "process", concurrency.perProcess],
  ] as const;
  const ofWork = running.filter(({ work }) => work === started.work);
  for (const [field, scope, limit] of bounds) {
    if (limit === undefined || started[field] === undefined) continue;
    const { length } = ofWork.filter((other) => other[field] === started[field]);
    if (length > limit) yield `${started.run}: ${length} attempts at once in its ${scope}`;
  }
}

function* outOfOrder(attempts: readonly Attempt[], { ordered }: FlowLimits): Generator<string> {
  const latest = new Map<string, number>();
  for (const { run, group, debounceKey, sequence = 0 } of attempts) {
    const key = ordered ? group : debounceKey;
    if (key === undefined) continue;
    if (sequence < (latest.get(key) ?? 0)) yield `${run}: started after a later Job of ${key}`;
    else latest.set(key, sequence);
  }
}

/**
 * A stalled process calls a handler late, so a window can also hold the starts that were claimed
 * before it. Only a global concurrency limit bounds their number.
 */
function* overRate(
  attempts: readonly Attempt[],
  { rateLimit, concurrency }: FlowLimits,
): Generator<string> {
  if (rateLimit === undefined || concurrency?.global === undefined) return;
  const allowed = rateLimit.starts + concurrency.global;
  const sorted = attempts.toSorted((a, b) => a.at - b.at);
  for (const [index, { run, at }] of sorted.entries()) {
    const spanMs = at - (sorted[index - allowed]?.at ?? -Infinity);
    if (spanMs >= rateLimit.perSeconds * 1000 - CLOCK_ERROR_MS) continue;
    yield `${run}: ${allowed + 1} starts within ${spanMs} ms`;
  }
}

function* lostRequests(journal: readonly Entry[]): Generator<string> {
  const ended = new Set<string>();
  const served = new Map<string, number>();
  for (const entry of journal) {
    if (entry.type === "attempt.end") ended.add(entry.run);
    if (entry.type === "attempt.start" && entry.debounceKey !== undefined) {
      served.set(entry.debounceKey, entry.sequence ?? 0);
    }
  }
  for (const entry of journal) {
    if (entry.type === "enqueued") {
      for (const run of entry.runs) if (!ended.has(run)) yield `${run}: never ran to its end`;
    }
    if (entry.type === "debounced" && (served.get(entry.debounceKey) ?? -1) < entry.sequence) {
      yield `${entry.debounceKey}: no run followed request ${entry.sequence}`;
    }
  }
}
