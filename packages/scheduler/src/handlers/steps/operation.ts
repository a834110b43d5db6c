// An *operation* is a handler's use of `step`, `children`, `receive` or `patched`. It has a name,
// may wait for a condition, and ends with an outcome that is stored. `perform.ts` runs operations.

import { type Diagnostic, describeProblems, type Instant, mapOf } from "@mesh/input";
import { PermanentError } from "../../errors/errors.ts";
import type { CallKind, Position } from "../../model/journal-entries.ts";
import { callKey, keyName } from "../../validation/input.ts";
import type { Unmet } from "../execution/execution.ts";
import type { OperationJournal, Snapshot } from "./journal.ts";

export interface Operation {
  readonly kind: CallKind;
  readonly name: string;
  readonly key: string | undefined;
  /** The name under which the operation's outcome is stored. */
  readonly stored: string;
  /** Whether the operation can make the Job wait. False for a step without a delay or retries. */
  readonly mayWait: boolean;
  /** Whether it is a step without a delay, whose first try starts as soon as it is reached. */
  readonly isImmediate?: boolean;
  /**
   * Looks the operation up in the journal. Returns its stored outcome, the work to run now, or the
   * condition to wait for. With `isHeld`, it has no effect until that condition is checked. A kept
   * handler opens a waiting operation again in each execution.
   */
  open(journal: OperationJournal, isHeld: boolean): Promise<Replayed | Ready | Condition>;
}

/** The stored outcome of an operation from an earlier execution of the handler. */
export interface Replayed {
  readonly position: Position;
  /** Returns the result, or throws the error. */
  read(): unknown;
}

export interface Ready {
  /** Does the work, stores its outcome and returns it. */
  run(control: OperationControl): Promise<unknown>;
}

/**
 * The functions that a running operation uses to run user code and to fix the order of its outcome.
 */
export interface OperationControl {
  /**
   * Assigns the outcome its position among the Job's outcomes. Call it as soon as the outcome is
   * certain. An error that is thrown earlier counts as the failure of the operation.
   */
  end(): Position;
  /**
   * Runs the user's function of a step, and tracks what it awaits. Once `timeout` aborts, it
   * rejects with that reason. A function with a timeout may issue no operation.
   */
  enter(run: () => unknown, timeout?: AbortSignal): Promise<unknown>;
  /** Whether an error of that function is its own, and not the end of the handler's execution. */
  isOwnFailure(error: unknown): boolean;
  /**
   * Continues the operation after its function has failed with `error`, once the condition is met.
   */
  retry(error: unknown, condition: Condition): Promise<unknown>;
}

export interface Condition {
  /** When the operation was first reached. */
  readonly since: Instant;
  /** The latest time at which the condition is met, such as a timeout, if there is one. */
  readonly until?: Instant;
  /** Set for the backoff of a step. Unlike a delayed step, a retry wins no race by starting. */
  readonly isRetry?: boolean;
  /** Conditions that are checked together get the same `poll`, and can share a read. */
  check(poll: Poll): Promise<Met | Unmet>;
  /**
   * Stores the due time or timeout of a waiting operation, for later replays and for senders of
   * messages. `endsAt` is when the operation stops waiting, or `DROPPED`. `isKnown` is true if an
   * earlier execution of the handler has reached the same point.
   */
  persist?(endsAt: Instant, isKnown: boolean): Promise<void>;
}

/**
 * The end time of a wait that has lost a race. It is 0, so that the wait counts as over at any
 * time.
 */
export const DROPPED: Instant = 0;

export interface Poll {
  readonly now: Instant;
  /** Set in the first poll of a resumption. A condition reads only what the snapshot lacks. */
  readonly snapshot?: Snapshot | undefined;
}

export interface Met extends Ready {
  /** When the condition was met, which may be long before a worker was free. */
  readonly at: Instant;
  /**
   * Breaks ties between conditions met at the same instant: a `RANK`, or a message's position in
   * the mailbox.
   */
  readonly rank: number;
}

export const RANK = { first: -1, last: Number.MAX_SAFE_INTEGER } as const;

/** Memoizes `read` for each poll, so that conditions that are checked together share one read. */
export function perPoll<T>(read: () => Promise<T>): (poll: Poll) => Promise<T> {
  let last: { readonly poll: Poll; readonly result: Promise<T> } | undefined;
  return (poll) => {
    if (last?.poll !== poll) last = { poll, result: read() };
    return last.result;
  };
}

const keyShape = /* @__PURE__ */ mapOf({}, { key: callKey }, { open: true });

/** Validates only an operation's name and `key`, which is all that a replay needs. */
export function checkName(what: string, name: unknown, options: unknown): void {
  const problems: Diagnostic[] = [];
  keyName(name, "/name", problems);
  keyShape(options, "/options", problems);
  if (problems.length > 0) throw new PermanentError(describeProblems(`invalid ${what}`, problems));
}
