// The state of the calls in one execution of a handler. Each part names the file that owns it.

import type { Origin, Position, StoredCall } from "../../model/journal-entries.ts";
import type { Execution, Unmet } from "../execution/execution.ts";
import { awaitsCall } from "./awaits.ts";
import type { Call, Condition, Ready } from "./call.ts";
import type { Failures } from "./failures.ts";
import type { Journal } from "./journal.ts";
import type { Node, Scope, Watcher } from "./promise-graph.ts";
import type { Rejections } from "./rejections.ts";

/** A call whose outcome the handler does not have yet. Owned by `perform.ts`. */
export interface PendingCall {
  readonly call: Call;
  readonly node: Node;
  readonly origin: Origin;
  /** The number of earlier calls in this execution. */
  readonly index: number;
  /** The real time at which the call was made. */
  readonly madeAt: number;
  /** `opening` while the journal is read, and `ending` once the outcome is certain. */
  state: "opening" | "waiting" | "running" | "ending";
  condition?: Condition;
  /**
   * Starts a waiting call. With `isCertain`, its outcome gets its position in the order at once.
   */
  start?: (ready: Ready, isCertain?: boolean) => void;
  /** The tries of steps that may have made the call: one at most, if promises are tracked. */
  callers: readonly Scope[];
  /** The scope of a step's function, once that runs. */
  scope?: Scope;
  position?: Position;
  isReplayed?: boolean;
  /** Gives the outcome to the handler. Present once the outcome is known and stored. */
  handOver?: () => void;
}

/** The calls and outcomes of one execution of a handler. Owned by `perform.ts`. */
export interface Outcomes {
  readonly pending: Map<Call, PendingCall>;
  /** The calls that have not failed, by their stored names. */
  readonly made: Map<string, { readonly item: PendingCall; readonly promise: Promise<unknown> }>;
  /** The index of the last call with each stored name. */
  readonly indexes: Map<string, number>;
  /** The stored calls outside any step that this execution has not made yet. */
  readonly unmade: Set<StoredCall>;
  readonly rejections: Rejections;
  count: number;
  hasTimedStep?: boolean;
  loading?: Promise<Journal>;
  journal?: Journal;
  failures?: Failures;
  /**
   * The attempt's abort signal. Only a call with work to do reads it, because a worker accepts a
   * late success only from a handler that cannot have seen an abort.
   */
  signal?: AbortSignal;
  /** The highest sequence number of any outcome, and of one that an earlier execution stored. */
  lastOrder: number;
  storedOrder: number;
  hasSnoozed?: boolean;
  /** The first `fatal` error, or `PermanentError` of a call that the handler did not wait for. */
  late?: { readonly error: unknown; readonly mayBeCaught: boolean };
  /** Whether a call has failed because the worker stops. */
  isStopped?: boolean;
}

/** The state of the loop that hands outcomes to the handler. Owned by `call-loop.ts`. */
export interface Loop {
  /** The last outcome that the handler has received, and the highest sequence number of any. */
  last?: PendingCall;
  lastHanded: number;
  readonly startedAt: number;
  /** True from a call or an outcome until the microtasks that follow from it have run. */
  isReacting?: boolean;
  /** Set from when a timer is seen to win a race until the handler's next call. */
  overtaking?: Origin["overtook"];
  /** Whether the replay has caught up: the handler has been idle since its last stored outcome. */
  hasCaughtUp: boolean;
  /** The result of the last check of each condition. */
  readonly unmet: Map<PendingCall, Unmet>;
  /** The awaits outside any step that have exceeded their time limit, and are ignored. */
  readonly overdue: Set<Node>;
  /**
   * Set once the loop has waited ten seconds for code outside any step. Code whose promises were
   * not tracked has then had time to reach its next call.
   */
  hasWaitedInFull?: boolean;
  /** What the Job waits for, once the handler is suspended. */
  suspendedFor?: readonly Unmet[];
  /**
   * Set once the waits have thrown the snooze error. Maps each running step to whether it was
   * awaiting another call at that moment.
   */
  interrupted?: Map<PendingCall, ReturnType<typeof awaitsCall>>;
  /**
   * How late the most recent waiting call started, counted from when its condition was met or, if
   * that is later, from when the handler first reached the call.
   */
  lagMs: number;
  /** Counts the changes of the pending calls. */
  changes: number;
  changedAt: number;
  lastPoll?: { readonly changes: number; readonly count: number; readonly at: number };
  /** Callbacks that start the steps which were held back until after the next poll. */
  readonly deferred: (() => void)[];
  isPumping?: boolean;
  wake?: () => void;
}

/** The state of all calls in one execution of a handler. `close.ts` owns the mutable fields. */
export interface CallState {
  readonly execution: Execution;
  /** Ends the execution without waiting for its handler. */
  endAsSnoozed(): void;
  readonly watcher: Watcher;
  readonly outcomes: Outcomes;
  readonly loop: Loop;
  phase: "running" | "returned" | "closing" | "closed";
  /** Whether the handler has returned without an error, a snooze or a wait. */
  hasReturned?: boolean;
  onIdle?: () => void;
}

export const pendingOf = (state: CallState, only?: PendingCall["state"]): readonly PendingCall[] =>
  [...state.outcomes.pending.values()].filter((item) => item.state === (only ?? item.state));

/**
 * The calls that are doing work: neither waiting for a condition nor, as a step, for another call.
 */
export const workingOf = (state: CallState): readonly PendingCall[] =>
  pendingOf(state).filter(({ scope, state: own }) =>
    own === "running" ? !scope || awaitsCall(scope) !== "yes" : own !== "waiting",
  );

/**
 * Whether the attempt was aborted by a shutdown or a lost lease, so another worker will resume it.
 */
export const isStopping = ({ outcomes }: CallState): boolean =>
  ["stopping", "leaseLost"].includes(outcomes.signal?.reason?.code);

/** Whether the handler is still making calls, on a runtime that has promise hooks. */
export const mayNeedHooks = ({ watcher, phase, loop }: CallState): boolean =>
  watcher.graph.hasHooks === true && phase === "running" && !loop.interrupted;
