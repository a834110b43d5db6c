import type { Instant } from "@mesh/input";
import type { AttemptEnding } from "../handlers/tools.ts";
import type { WorkSpec } from "../jobs/record.ts";
import type { Sending, Sent } from "../jobs/transitions.ts";
import type { Runtime } from "../runtime/context.ts";
import type { JobRecord } from "../stores/records.ts";
import type { Handler } from "./handler.ts";
import type { Pace } from "./pace.ts";

export interface WorkerOptions {
  /** The name under which this process claims. */
  readonly id: string;
  /** On the store's clock. */
  readonly startedAt: Instant;
  readonly handlers: ReadonlyMap<string, Handler>;
  readonly concurrency: number;
  /** After how long without a heartbeat this process counts as dead. */
  readonly leaseMs: number;
  /** How long a handler may take to end after its signal is aborted. */
  readonly graceMs: number;
}

/** A Job that this process has claimed. */
export type ClaimedJob = Pick<Sending, "record" | "state">;

/** A Job that is about to start. */
export interface StartingJob {
  readonly record: JobRecord;
  readonly spec: WorkSpec;
}

/** An attempt that runs in this process. Its times are on the monotonic clock. */
export interface Running {
  record: JobRecord;
  readonly ttlSeconds: number | undefined;
  /** Created when the handler first reads `signal`. */
  controller: AbortController | undefined;
  abortReason: Error | undefined;
  readonly startedAt: number;
  leaseEndsAt: number;
  /** Until then no other Job that is suspected of a crash starts in this process. */
  readonly isolatedUntil: number;
  /** Set when the handler has ended or is abandoned. */
  ending: AttemptEnding | undefined;
  /** False while it runs under a reservation, and the store shows its Job as pending. */
  isRecorded: boolean;
  deadlineTimer: ReturnType<typeof setTimeout> | undefined;
  graceTimer: ReturnType<typeof setTimeout> | undefined;
  /** Why the handler is abandoned if it outlasts the grace period. */
  abandonFor: "cancelled" | "deadline" | "takenOver" | undefined;
  /** The lease was lost or the process stops, so a failure of the handler does not count. */
  isInterrupted: boolean;
  /** The stopping process has released the Job: the handler's result no longer counts. */
  isReleased: boolean;
}

/** What the parts of a worker share. Its times are on the monotonic clock. */
export interface WorkerState extends WorkerOptions {
  readonly runtime: Runtime;
  readonly works: readonly string[];
  readonly running: Set<Running>;
  /** Sends events in one batch with those of other attempts that end at the same time. */
  readonly send: (sending: Sending) => Promise<Sent | undefined>;
  /** Stores the success of a first attempt, also in a batch. */
  readonly succeed: (attempt: Running) => void;
  readonly wake: () => void;
  readonly onFreeSlot: () => void;
  /** Called once, when no attempt is running or waiting to be stored. */
  readonly idleListeners: (() => void)[];
  readonly pace: Pace;
  /** The handlers that were claimed through flow control. */
  readonly controlled: Set<string>;
  countStarted: number;
  notifiedAt: number;
  /** When the store or the event loop was last unavailable for long enough to endanger leases. */
  outageAt: number;
  readonly renewSoon: () => void;
  concurrency: number;
  /** Slots in use, including those reserved for a claim in progress. */
  busy: number;
  /** Older Jobs may be waiting, so a new one must not be claimed by its insert. */
  isBehind: boolean;
  isStopped: boolean;
  /** When an attempt last started. */
  progressAt: number;
  /** When the event loop was last seen running. */
  tickAt: number;
  /** Added to leases after the event loop was blocked. */
  extension: { readonly ms: number; readonly until: number };
}
