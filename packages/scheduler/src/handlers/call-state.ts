// The state of the calls in one run of a handler, and the questions that are asked of it.

import type { AttemptHandle } from "./attempt.ts";
import type { Awaits, Race, Use } from "./awaits.ts";
import type { Call, Condition, Ready, Unmet, Warn } from "./call.ts";
import type { Failures } from "./failures.ts";
import type { Journal, Place } from "./journal.ts";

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
}

/** A call whose outcome the handler does not have yet. */
export interface Slot {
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
  place?: Place;
  isReplayed?: boolean;
  /** Set for a step that awaited a call when the handler was suspended. */
  isInterrupted?: boolean;
  outcome?: { readonly value: unknown } | { readonly error: unknown };
}

export interface Run extends CallHost {
  readonly slots: Map<Call, Slot>;
  /** The calls that have not failed, by their stored names. */
  readonly made: Map<string, { readonly call: Call; readonly promise: Promise<unknown> }>;
  loading?: Promise<Journal>;
  journal?: Journal;
  failures?: Failures;
  phase: "running" | "returned" | "closing" | "closed";
  /** What the Job waits for, once the handler is suspended. */
  suspendedFor?: readonly Unmet[];
  /** Set once the waits have thrown the snooze, which those that the handler left behind do too. */
  isInterrupted: boolean;
  hasSnoozed: boolean;
  lateError?: unknown;
  /** The highest order that was given out, and that of the outcome that was handed over last. */
  order: number;
  handedOrder: number;
  /** Whether that outcome was a stored one, and whether the handler has been idle since. */
  isReplaying: boolean;
  hasCaughtUp: boolean;
  /** How long ago the condition that was met last had been met. */
  lagMs: number;
  /** Counts the changes of the slots. */
  changes: number;
  changedAt: number;
  lastPoll?: { readonly changes: number; readonly count: number; readonly at: number };
  isPumping: boolean;
  wake?: (() => void) | undefined;
  onIdle?: () => void;
}

export const slotsOf = ({ slots }: Run, state?: Slot["state"]): readonly Slot[] =>
  [...slots.values()].filter((slot) => slot.state === (state ?? slot.state));

export const useOf = ({ handle }: Run, { call }: Pick<Slot, "call">): Use =>
  handle.awaits?.useOf(call) ?? "awaited";

export const racesOf = ({ handle }: Run, { call }: Slot): readonly Race<Call>[] =>
  handle.awaits?.racesOf(call) ?? [];

/** The calls that are under way, other than steps that await another call. */
export const workingOf = (run: Run): readonly Slot[] =>
  slotsOf(run).filter(({ call, state }) =>
    state === "running" ? !run.handle.awaits?.isBlocked(call) : state !== "waiting",
  );

/** Gives the outcome of a call its place, which is then certain. */
export function end(run: Run, slot: Slot): Place {
  const { awaits } = run.handle;
  const isIdle = awaits?.isComplete() && awaits.plainAwait() === "none";
  slot.state = "ending";
  slot.place ??= { order: ++run.order, ...(isIdle && { isIdle }) };
  return slot.place;
}
