import type {
  EnqueuedJob,
  JobCounts,
  JobDetails,
  JobWait,
  RateLimitError,
  RunView,
  SchedulerEvent,
  ScheduleView,
} from "../src/index.ts";
import type { Action, Behaviour, Method, Release } from "./scenario.ts";

// What handlers, callers and operators have observed. The laws read nothing else.
// Times are milliseconds on the timeline, and `Infinity` for what has not happened.

export interface Span {
  readonly from: number;
  to: number;
}

/** One call of a handler. It lasts until the handler ends or its process crashes. */
export interface Attempt extends Span {
  readonly process: number;
  readonly work: string;
  readonly runId: string;
  /** The Job's `idempotencyKey`. */
  readonly job: string;
  readonly number?: number;
  readonly tag: string;
  readonly scheduledAt: number | undefined;
  outcome?: "returned" | "threw" | "snoozed" | "crashed";
  /** How many attempts had started when it ended. This orders the attempts of one instant. */
  startsAtEnd?: number;
  /** How its input told it to end, once it had got past its waits. */
  end?: Behaviour["end"];
  /** The `RateLimitError` that it threw. Its outcome is then "snoozed". */
  refusal?: Pick<RateLimitError, "seconds" | "scope">;
  abortedAt: number;
  abortCode?: string;
  /** What its context said when it threw an ordinary error. */
  isLastAttempt?: boolean | undefined;
  /** What `onError` was told about it. */
  willRetry?: boolean;
  /** When the function of its step began and returned, if it ran. */
  step?: Span;
  /** How often it ran the function of its step with a key. */
  keyedRuns?: number;
  /** As in the input of a child. */
  readonly call?: string | undefined;
  /** For each wait that has returned: outcomes, the index of a `send` call, or "timeout". */
  found?: unknown[];
  /** An event has reported that its Job succeeded with it. */
  hasSucceeded?: boolean;
  /** It has not got past its waits. */
  isWaiting?: boolean;
}

export interface Call extends Span {
  readonly process: number;
  readonly method: Method;
  readonly args: readonly unknown[];
  result?: unknown;
  error?: unknown;
  hasCrashed?: boolean;
  /** If it was made in a transaction, which then lasts until `to`: how that was to end. */
  transaction?: "commit" | "rollback";
}

/** One Job of an `enqueue` or `enqueueMany` call. */
export interface Request {
  readonly call: Call;
  readonly namespace: string;
  readonly job: EnqueuedJob;
  /** Set if the call has succeeded. */
  stored?: { readonly id: string; readonly isNew: boolean; readonly status?: string };
}

export interface Fault extends Span {
  readonly kind: Exclude<Action["kind"], "call">;
  /** The delay of a link. */
  readonly ms?: number;
  /** The step of the clock. */
  readonly stepMs?: number;
}

/** A request of a process to the database. */
export interface StoreCall {
  readonly at: number;
  /** The store's method, or `announce` for a message to the rotation. */
  readonly name: string;
}

export interface Journal {
  readonly attempts: Attempt[];
  /** The Jobs for which `onSucceeded` was called. */
  readonly successCalls: string[];
  readonly errorCalls: { readonly runId: string; readonly willRetry: boolean }[];
  /** The calls of `onFailed`, each with the `idempotencyKey` of its failure. */
  readonly hookCalls: { readonly runId: string; readonly key: string }[];
  readonly calls: Call[];
  /** By the tag in their input. */
  readonly requests: Map<string, Request>;
  /** The children that their Jobs have asked for, also by tag. */
  readonly children: Map<string, Pick<Request, "namespace" | "job">>;
  readonly storeCalls: StoreCall[];
  readonly events: SchedulerEvent[];
  readonly faults: Fault[];
  /** The code of every process that has started. */
  readonly releases: Release[];
  /** By process: from when it was a worker with all its handlers, until it crashed or stopped. */
  readonly workers: Map<number, Span>;
  readonly hasRotation: boolean;
  /** When the processes that are scripts were started as workers. */
  scriptsUntil: number;
  /** The longest claim on a real database, whose notifications can be late too. 0 on SQLite. */
  claimMs: number;
  /** Unhandled errors, and what stopped schedulers left behind. */
  readonly problems: string[];
  /** The schedules after the last step, each with its ledger. */
  readonly schedules: { view: ScheduleView; runs: readonly RunView[]; at: number }[];
  /** What an operator sees once the faults have stopped and the service is at rest. */
  end?: {
    readonly jobs: readonly (JobDetails & { readonly wait: JobWait | undefined })[];
    readonly counts: JobCounts;
    /** The handlers of the running processes. */
    readonly handlers: readonly string[];
    /** A time in which they had nothing to do. */
    readonly idle: Span;
    /** The rows that they then wrote, by table. */
    readonly idleWrites: Readonly<Record<string, number>>;
  };
}

export const newJournal = (hasRotation = false): Journal => ({
  hasRotation,
  attempts: [],
  successCalls: [],
  errorCalls: [],
  hookCalls: [],
  calls: [],
  requests: new Map(),
  children: new Map(),
  storeCalls: [],
  events: [],
  faults: [],
  releases: [],
  workers: new Map(),
  scriptsUntil: 0,
  claimMs: 0,
  problems: [],
  schedules: [],
});

/** A Job's `runId`. */
export const runIdOf = (namespace: string, id: string): string =>
  namespace === "default" ? id : `${namespace}/${id}`;
