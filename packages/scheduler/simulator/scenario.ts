import type {
  EnqueuedJob,
  HandlerContext,
  Scheduler,
  SchedulerOptions,
  StopOptions,
  WorkDefinition,
} from "../src/index.ts";

// A scenario is JSON, so that it can be shrunk, printed and replayed.

/** The instant at which every scenario begins. */
export const START = Date.UTC(2027, 0, 29, 23, 59);
export const MACHINES = 3;
/** A delay or backoff that outlasts every scenario. */
export const LONG_WAIT_SECONDS = 3_600;
export const LONG_BACKOFF = { kind: "Constant", delaySeconds: LONG_WAIT_SECONDS } as const;
export const SNOOZE_SECONDS = 1;
export const RETRY_AFTER_SECONDS = 2;
/** The options of the `RateLimitError` of each end that throws one. */
export const RATE_LIMITS = {
  rateLimit: { seconds: 6, scope: "queue" },
  rateLimitInStep: { seconds: 1, scope: "queue" },
  groupRateLimit: { seconds: 6, scope: "group" },
} as const;

/** What a handler does in one call. */
export interface Behaviour {
  readonly ms?: number;
  readonly end?:
    | "throw"
    | "exitCode"
    | "permanent"
    | "retryAfter"
    | keyof typeof RATE_LIMITS
    | "snooze"
    | "snoozeInStep"
    | "complete";
  /** The handler first runs a step, or runs it beside the rest of its work. */
  readonly step?: "before" | "beside";
  /** That step has a key and is reached twice, or has a delay. */
  readonly stepOption?: "key" | "delaySeconds";
  /** How long it keeps running after its signal was aborted. */
  readonly cleanUpMs?: number;
  readonly reports?: true;
}

/** A call of `children` or `receive`. */
export type Wait =
  | { readonly children: readonly EnqueuedJob[]; readonly onFailure: "Fail" | "Continue" }
  | { readonly message: string; readonly timeoutSeconds: number };

/** A Job's input. After the last behaviour, its handler succeeds at once. */
export interface Input {
  readonly calls: readonly Behaviour[];
  /** Identifies the request that made the Job. It is added when the request is sent. */
  readonly tag?: string;
  /** The handler first awaits these, in parallel. */
  readonly waits?: readonly Wait[];
  /** For a child: its parent's `idempotencyKey` and the index of the wait. */
  readonly call?: string;
}

type WrittenAsSteps = "patched" | "emit";

/** The behaviour that makes a handler call each other function of its context but `enqueue*`. */
export const CONTEXT_CALLS: Readonly<
  Record<
    Exclude<FunctionsOf<HandlerContext>, `enqueue${string}` | WrittenAsSteps>,
    Behaviour | Wait
  >
> = {
  step: { step: "before" },
  progress: { reports: true },
  log: { reports: true },
  snooze: { end: "snooze" },
  complete: { end: "complete" },
  children: { children: [], onFailure: "Fail" },
  receive: { message: "m", timeoutSeconds: 1 },
};

type FunctionsOf<T> = { [K in keyof T]-?: T[K] extends CallableFunction ? K : never }[keyof T];

/** `T` with `true` for each of the fields `K`, whose values are not JSON. */
type WithFlags<T, K extends keyof T> = Omit<T, K> & { readonly [Name in K]?: true };

/** Its `input` is a schema that accepts any input, and its `middleware` wraps each error. */
export type Definition = WithFlags<
  Omit<WorkDefinition, "handler">,
  "input" | "middleware" | "onSucceeded" | "onError" | "onFailed"
>;

/** The code that a machine runs. The options that are left out here are always set. */
export interface Release
  extends WithFlags<
      Omit<
        SchedulerOptions,
        "store" | "work" | "authorize" | "loginUrl" | "onEvent" | "maxInputBytes"
      >,
      "middleware" | "zones"
    >,
    NonNullable<Parameters<Scheduler["start"]>[0]> {
  readonly work: Readonly<Partial<Record<"a" | "b", Definition>>>;
  /** It runs Jobs only in `runDue`, until the last step. */
  readonly isScript?: true;
  /** It adds its handlers with `register`, once it has started. */
  readonly registers?: true;
}

/** Stands for the option `transaction`, which only a run on PostgreSQL passes on. */
export interface TransactionPlan {
  /** How long it stays open after the call. */
  readonly ms: number;
  readonly rollsBack?: true;
}

/** A deploy calls `start`, `register` and `stop`. Streams have a property of their own. */
export type Method = Exclude<keyof Scheduler, "start" | "register" | "stop" | "watch">;

export type Action =
  /** `#2` stands for the id of the third Job, `#-1` for the newest, `#busy` for a running one. */
  | { readonly kind: "call"; readonly method: Method; readonly args: readonly unknown[] }
  | Deploy
  | { readonly kind: "crash" | "outage" | "delay" | "stepClock"; readonly ms: number }
  | { readonly kind: "loseReplies"; readonly count: number };

export interface Deploy extends StopOptions {
  readonly kind: "deploy";
  readonly release?: Release;
}

export interface Step {
  /** The time since the previous step, which may still be under way. */
  readonly afterMs: number;
  readonly machine: number;
  readonly action: Action;
}

export interface Scenario {
  /** For latencies, jitter and ids. */
  readonly seed: number;
  readonly release: Release;
  /** How many machines run from the beginning. */
  readonly machines: number;
  /** For each machine, the handlers of the release that it begins with. All by default. */
  readonly handlers?: readonly (readonly string[])[];
  /** Workers wake in turn, as on PostgreSQL. Otherwise each acts by itself, as on SQLite. */
  readonly hasRotation?: boolean;
  readonly steps: readonly Step[];
}
