import {
  checkList,
  checkNumber,
  checkObject,
  checkString,
  checkTime,
  checkTimes,
  type Instant,
} from "@mesh/input";
import { decideStarts, type FlowFacts, type StartDecision } from "./starts.ts";

/** A Job's position among those of its handler and group. */
export interface QueuePosition {
  readonly priority: number;
  readonly dueAt: Instant;
  /** Ascends in enqueue order. */
  readonly seq: number;
}

/** Sorts due Jobs in the order in which they start, unless their handler is `ordered`. */
export function compareQueued(a: QueuePosition, b: QueuePosition): number {
  checkPosition(a, "a");
  checkPosition(b, "b");
  return b.priority - a.priority || a.dueAt - b.dueAt || a.seq - b.seq;
}

/**
 * Merges the enqueue requests that have the same key into one run, which is due `seconds` after the
 * last request, but at most `maxSeconds` after the first.
 */
export interface Debounce {
  readonly key: string;
  /** How long the run waits after the last request. Each new request restarts this wait. */
  readonly seconds: number;
  /** The longest delay after the first request: at least `seconds`, unlimited by default. */
  readonly maxSeconds?: number | undefined;
}

/**
 * When a debounced Job is due, given the times of the first and last request that were merged into
 * it.
 */
export function debouncedDueAt(
  debounce: Omit<Debounce, "key">,
  requests: { readonly firstAt: Instant; readonly lastAt: Instant },
): Instant {
  const seconds = checkNumber(debounce?.seconds, "debounce.seconds");
  const maxSeconds = checkNumber(debounce.maxSeconds ?? Infinity, "debounce.maxSeconds");
  const { firstAt, lastAt } = checkTimes(requests, "requests", ["firstAt", "lastAt"]);
  return Math.ceil(Math.min(lastAt + seconds * 1000, firstAt + maxSeconds * 1000));
}

/** Why a Job has not started. `ready` means that nothing blocks it, and it only waits its turn. */
export type WaitReason =
  | NonNullable<StartDecision["reason"]>
  | "delayed"
  | "backoff"
  | "debounced"
  | "snoozed"
  | "dependency"
  | "noWorker"
  | "ready";

/** The arguments of `decideWait`. */
export interface WaitFacts extends Omit<FlowFacts, "runningInProcess"> {
  readonly dueAt: Instant;
  /** Why the Job is not due before `dueAt`. It is the reason while `dueAt` is in the future. */
  readonly delay: "delayed" | "backoff" | "snoozed" | "debounced";
  /** True if an earlier Job of the same group is still waiting. */
  readonly isBehindInGroup: boolean;
  /** True if another Job with the same debounce key runs, or is earlier and unfinished. */
  readonly isBehindSameKey: boolean;
  /** The live processes that have the handler, and how many of its attempts each runs. */
  readonly workers: readonly { readonly freeSlots: number; readonly running: number }[];
}

/** The first reason that keeps a waiting Job from starting, and when it ends if that is known. */
export function decideWait(facts: WaitFacts): {
  readonly reason: WaitReason;
  readonly until?: Instant;
} {
  const { reason, until } = decideStarts(facts);
  const { limits, group, dueAt, workers, now } = facts;
  checkTime(dueAt, "dueAt");
  checkTime(now, "now");
  checkWorkers(workers);
  if (dueAt > now) return { reason: checkString(facts.delay, "delay"), until: dueAt };
  if (reason !== "paused") {
    if (limits.ordered && group && facts.isBehindInGroup) return { reason: "ordered" };
    if (facts.isBehindSameKey) return { reason: "debounced" };
  }
  if (reason !== undefined) return until === undefined ? { reason } : { reason, until };
  if (workers.length === 0) return { reason: "noWorker" };
  const hasSlot = workers.some(
    ({ freeSlots, running }) =>
      freeSlots > 0 && decideStarts({ ...facts, runningInProcess: running }).count > 0,
  );
  return { reason: hasSlot ? "ready" : "workersBusy" };
}

export function checkWorkers(workers: WaitFacts["workers"]): void {
  for (const worker of checkList(workers, "workers")) {
    checkNumber(worker?.freeSlots, "workers[].freeSlots");
    checkNumber(worker.running, "workers[].running");
  }
}

function checkPosition(position: QueuePosition, argument: string): void {
  const { priority, dueAt, seq } = checkObject(position, argument);
  checkNumber(priority, "priority");
  checkTime(dueAt, "dueAt");
  checkNumber(seq, "seq");
}
