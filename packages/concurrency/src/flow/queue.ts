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

/** Merges the requests with one key into a run that starts after the last of them. */
export interface Debounce {
  readonly key: string;
  /** The quiet time after the last request. */
  readonly seconds: number;
  /** The longest delay after the first request: at least `seconds`, unlimited by default. */
  readonly maxSeconds?: number | undefined;
}

/** When a debounced Job is due, given the first and last request that it stands for. */
export function debouncedDueAt(
  debounce: Omit<Debounce, "key">,
  requests: { readonly firstAt: Instant; readonly lastAt: Instant },
): Instant {
  const seconds = checkNumber(debounce?.seconds, "debounce.seconds");
  const maxSeconds = checkNumber(debounce.maxSeconds ?? Infinity, "debounce.maxSeconds");
  const { firstAt, lastAt } = checkTimes(requests, "requests", ["firstAt", "lastAt"]);
  return Math.ceil(Math.min(lastAt + seconds * 1000, firstAt + maxSeconds * 1000));
}

/** Why a Job has not started. `ready` means that only its turn is missing. */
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
  /** What set the due time. */
  readonly delay: "delayed" | "backoff" | "snoozed" | "debounced";
  /** An earlier Job of its group is still waiting. */
  readonly isBehindInGroup: boolean;
  /** Another Job with its debounce key runs, or is earlier and unfinished. */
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
