// Steps, delays, children and messages are one kind of call: it has a name, may have a condition,
// and ends with an outcome that is stored. `perform.ts` runs them.

import { type Diagnostic, describeProblems, type Instant, mapOf } from "@mesh/input";
import type { JobWaitFor } from "@mesh/jobs";
import { PermanentError } from "../../model/errors.ts";
import { keyName, satisfying } from "../../validation/input.ts";
import type { Journal, Position } from "./journal.ts";

export interface Call {
  readonly kind: "step" | "children" | "message";
  readonly name: string;
  readonly key: string | undefined;
  /** The name of its entry. */
  readonly stored: string;
  /** False if it never has a condition. */
  readonly mayWait: boolean;
  /** Finds its outcome, or else what is left to do. */
  open(journal: Journal): Promise<Replayed | Ready | Condition>;
}

/** An outcome that an earlier run has seen. */
export interface Replayed {
  readonly position: Position;
  /** Returns the result, or throws the error. */
  read(): unknown;
}

export interface Ready {
  /** Does the work, stores its outcome and returns it. */
  run(control: CallControl): Promise<unknown>;
}

/** What a running call is given. */
export interface CallControl {
  /** Call this as soon as the outcome is certain. An error before that is the call's failure. */
  end(): Position;
  /** Runs the handler's own function. */
  enter(run: () => unknown): Promise<unknown>;
}

export interface Condition {
  /** When the call was first reached. */
  readonly since: Instant;
  /** When it is met at the latest, if that is known. */
  readonly until?: Instant;
  /** Conditions that are checked together get the same `poll`, and can share a read. */
  check(poll: Poll): Promise<Met | Unmet>;
  /**
   * Stores what a later run or a sender must know of a call that has to wait. `endsAt` is when it
   * stops waiting, or `DROPPED`. `isKnown` is set if an earlier run has been here.
   */
  persist?(endsAt: Instant, isKnown: boolean): Promise<void>;
}

/** The end of a wait that has lost a race: any time is later. */
export const DROPPED: Instant = 0;

export interface Poll {
  readonly now: Instant;
}

export interface Met extends Ready {
  /** When the condition was met, which may be long before a worker was free. */
  readonly at: Instant;
  /** Orders those of one instant: a `RANK`, or the position of a message in its mailbox. */
  readonly rank: number;
}

export const RANK = { first: -1, last: Number.MAX_SAFE_INTEGER } as const;

export interface Unmet {
  /** When to check again at the latest. */
  readonly until: Instant;
  /** What else can meet it. */
  readonly wait?: JobWaitFor;
  readonly reason?: string | undefined;
  /** Set for the handler's own `snooze`. */
  readonly isCounted?: boolean;
}

/** Calls `read` once for each poll. */
export function perPoll<T>(read: () => Promise<T>): (poll: Poll) => Promise<T> {
  let last: { readonly poll: Poll; readonly result: Promise<T> } | undefined;
  return (poll) => {
    if (last?.poll !== poll) last = { poll, result: read() };
    return last.result;
  };
}

const keyShape = /* @__PURE__ */ mapOf(
  {},
  { key: /* @__PURE__ */ satisfying((value) => typeof value === "string", "a string") },
  { open: true },
);

/** Checks only what is needed to find a stored call. */
export function checkCallName(what: string, name: unknown, options: unknown): void {
  const problems: Diagnostic[] = [];
  keyName(name, "/name", problems);
  keyShape(options, "/options", problems);
  if (problems.length > 0) throw new PermanentError(describeProblems(`invalid ${what}`, problems));
}
