// The state of the calls in one run of a handler, and the questions that are asked of it.

import type { AttemptHandle } from "../attempt/attempt.ts";
import type { Warn } from "../attempt/warnings.ts";
import type { Awaits, Race, Use } from "./awaits.ts";
import type { Call, Condition, Ready, Unmet } from "./call.ts";
import type { Failures } from "./failures.ts";
import { type Journal, type Position, roundOf } from "./journal.ts";

/** An attempt with what `runHandler` adds for its calls. */
export interface WatchedAttempt extends AttemptHandle {
  /** The function that runs. */
  handler?: object;
  /** Present while the handler is watched. */
  awaits?: Awaits<Call> | undefined;
}

export interface CallHost {
  readonly handle: WatchedAttempt;
  readonly warn: Warn;
  isCompleting(): boolean;
  /** Withdraws the snooze that a step has returned, and returns it as a condition's result. */
  takeSnooze(): Unmet;
}

/** A call whose outcome the handler does not have yet. */
export interface PendingCall {
  readonly call: Call;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** `ending` from when its outcome is certain. */
  state: "opening" | "waiting" | "running" | "ending";
  condition?: Condition;
  /** Ends the state `waiting`. */
  start?: (ready: Ready) => void;
  /** The result of its last check. */
  unmet?: Unmet;
  position?: Position;
  isReplayed?: boolean;
  /** Whether the function of a step made it. */
  readonly isNested: boolean;
  /** Set for a step that awaited a call when the handler was suspended. */
  isInterrupted?: boolean;
  outcome?: { readonly value: unknown } | { readonly error: unknown };
}

export interface CallState extends CallHost {
  readonly pending: Map<Call, PendingCall>;
  /** The calls that have not failed, by their stored names. */
  readonly made: Map<string, { readonly call: Call; readonly promise: Promise<unknown> }>;
  loading?: Promise<Journal>;
  journal?: Journal;
  failures?: Failures;
  /** Read only by a call that has work to do: a worker treats an unread signal differently. */
  signal?: AbortSignal;
  phase: "running" | "returned" | "closing" | "closed";
  /** What the Job waits for, once the handler is suspended. */
  suspendedFor?: readonly Unmet[];
  /** Set once the waits have thrown the snooze, which those that the handler left behind do too. */
  isInterrupted: boolean;
  hasSnoozed: boolean;
  lateError?: unknown;
  /** The highest order that was given out. */
  order: number;
  /** The order of the last result outside any step, and those of all that were handed over. */
  lastResult: number;
  readonly handed: Set<number>;
  /** Whether the last outcome was a stored one, and whether the handler has been idle since. */
  isReplaying: boolean;
  hasCaughtUp: boolean;
  /** How long ago the condition that was met last had been met. */
  lagMs: number;
  /** Counts the changes of the pending calls. */
  changes: number;
  changedAt: number;
  lastPoll?: { readonly changes: number; readonly count: number; readonly at: number };
  /** Resumes the steps that start after the next poll. */
  readonly deferred: (() => void)[];
  isPumping: boolean;
  wake?: (() => void) | undefined;
  onIdle?: () => void;
}

export const pendingOf = (
  { pending }: CallState,
  state?: PendingCall["state"],
): readonly PendingCall[] =>
  [...pending.values()].filter((item) => item.state === (state ?? item.state));

export const useOf = ({ handle }: CallState, { call }: Pick<PendingCall, "call">): Use =>
  handle.awaits?.useOf(call) ?? "awaited";

export const racesOf = ({ handle }: CallState, { call }: PendingCall): readonly Race<Call>[] =>
  handle.awaits?.racesOf(call) ?? [];

/** The calls that are under way, other than steps that await another call. */
export const workingOf = (run: CallState): readonly PendingCall[] =>
  pendingOf(run).filter(({ call, state }) =>
    state === "running" ? !run.handle.awaits?.isBlocked(call) : state !== "waiting",
  );

/** Gives the outcome of a call its position, which is then certain. */
export function end(run: CallState, item: PendingCall): Position {
  const { awaits } = run.handle;
  item.state = "ending";
  if (item.position !== undefined) return item.position;
  const timing = awaits?.isComplete()
    ? { ...roundOf(run.handle), after: run.lastResult, isIdle: awaits.plainAwait() === "none" }
    : undefined;
  item.position = { order: ++run.order, timing };
  return item.position;
}
