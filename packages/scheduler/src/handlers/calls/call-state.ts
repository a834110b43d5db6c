// The state of the calls in one run of a handler. Only the file that owns a part changes it.

import type { AttemptHandle } from "../attempt/attempt.ts";
import { awaitsCall } from "./awaits.ts";
import type { Call, Condition, Ready, Unmet } from "./call.ts";
import type { Failures } from "./failures.ts";
import type { Journal, Position } from "./journal.ts";
import type { Node, Scope, Watcher } from "./promise-graph.ts";

/** What the calls need of their attempt. */
export interface CallHost {
  readonly handle: AttemptHandle;
  /** Whether the attempt has called `complete`. */
  isCompleting(): boolean;
  /** Withdraws the snooze that a step has returned, and returns it as a condition's result. */
  takeSnooze(): Unmet;
}

/** A call whose outcome the handler does not have yet. Owned by `perform.ts`. */
export interface PendingCall {
  readonly call: Call;
  readonly node: Node;
  /** Whether the function of a step has made the call. */
  readonly isNested: boolean;
  /** `ending` from when the outcome is certain. */
  state: "opening" | "waiting" | "running" | "ending";
  condition?: Condition;
  /** Ends the state `waiting`. With `isCertain`, the outcome gets its position at once. */
  start?: (ready: Ready, isCertain?: boolean) => void;
  /** The scope of a step's function, once that runs. */
  scope?: Scope;
  position?: Position;
  isReplayed?: boolean;
  /** Gives the outcome to the handler. Present once the outcome is known and stored. */
  handOver?: () => void;
}

/** Owned by `perform.ts`. */
export interface Outcomes {
  readonly pending: Map<Call, PendingCall>;
  /** The calls that have not failed, by their stored names. */
  readonly made: Map<string, { readonly item: PendingCall; readonly promise: Promise<unknown> }>;
  /** The errors of calls that nothing awaited when they failed, and without a node Mesh's own. */
  readonly unused: { readonly error: unknown; readonly node?: Node | undefined }[];
  loading?: Promise<Journal>;
  journal?: Journal;
  failures?: Failures;
  /** Read only by a call that has work to do: a worker treats an unread signal differently. */
  signal?: AbortSignal;
  /** The highest order of any outcome, and that of a result outside any step. */
  lastOrder: number;
  lastResult: number;
  hasSnoozed?: boolean;
  /** The first `PermanentError` of a call that the handler did not wait for. */
  late?: { readonly error: unknown; readonly mayBeCaught: boolean };
  /** Whether a call has failed because the worker stops. */
  isStopped?: boolean;
}

/** Owned by `call-loop.ts`. */
export interface Loop {
  /** The orders of the outcomes that the handler has got, and the last of those calls. */
  readonly handed: Set<number>;
  last?: PendingCall;
  /** Whether the handler has been idle since its last stored outcome. */
  hasCaughtUp: boolean;
  /** The result of the last check of each condition. */
  readonly unmet: Map<PendingCall, Unmet>;
  /** The plain awaits that have outlasted their time. */
  readonly overdue: Set<Node>;
  /** Set once the handler was given ten seconds, in which any unseen branch had its time too. */
  hasWaitedInFull?: boolean;
  /** What the Job waits for, once the handler is suspended. */
  suspendedFor?: readonly Unmet[];
  /** Present once the waits have thrown the snooze: whether each running step awaited a call. */
  interrupted?: Map<PendingCall, ReturnType<typeof awaitsCall>>;
  /** How long ago the condition that was met last had been met. */
  lagMs: number;
  /** Counts the changes of the pending calls. */
  changes: number;
  changedAt: number;
  lastPoll?: { readonly changes: number; readonly count: number; readonly at: number };
  /** Resumes the steps that start after the next poll. */
  readonly deferred: (() => void)[];
  isPumping?: boolean;
  wake?: () => void;
}

/** The fields that can change are owned by `calls.ts`. */
export interface CallState extends CallHost {
  readonly watcher: Watcher;
  readonly outcomes: Outcomes;
  readonly loop: Loop;
  phase: "running" | "returned" | "closing" | "closed";
  onIdle?: () => void;
}

export const pendingOf = (run: CallState, state?: PendingCall["state"]): readonly PendingCall[] =>
  [...run.outcomes.pending.values()].filter((item) => item.state === (state ?? item.state));

/** The calls that are under way, other than steps that await another call. */
export const workingOf = (run: CallState): readonly PendingCall[] =>
  pendingOf(run).filter(({ scope, state }) =>
    state === "running" ? !scope || awaitsCall(scope) !== "yes" : state !== "waiting",
  );

/** Whether this worker gives the Job up, and another one will go on with it. */
export const isStopping = ({ outcomes }: CallState): boolean =>
  ["stopping", "leaseLost"].includes(outcomes.signal?.reason?.code);
