import type { Instant } from "@mesh/input";
import type { Pauser } from "../jobs/rate-limits.ts";
import type { AttemptEnding, PendingEvent, Sent } from "../jobs/transitions.ts";
import type { Handler } from "../model/handler.ts";
import type { WorkSpec } from "../model/job-state.ts";
import type { JobRecord, JobWrite } from "../model/records.ts";
import type { TransientSet } from "../model/transient-set.ts";
import type { Cancel, Clock } from "../runtime/clock.ts";
import type { Runtime } from "../runtime/context.ts";
import type { Scope } from "../stores/flow.ts";
import type { Pace } from "./pace.ts";
import type { Queue, Queues } from "./queues.ts";

export interface WorkerOptions {
  /** The name under which this process claims. */
  readonly id: string;
  /** When the worker started, on the store's clock. */
  readonly startedAt: Instant;
  readonly handlers: ReadonlyMap<string, Handler>;
  /**
   * The names of the handlers that the worker claims for. A handler that is registered later is
   * added once its limits and defaults are stored.
   */
  readonly works: readonly string[];
  readonly concurrency: number;
  /** After how long without a heartbeat this process counts as dead. */
  readonly leaseMs: number;
  /** How long a handler may take to end after its signal is aborted. */
  readonly graceMs: number;
  /**
   * The `prefetch` option of `start`. With false, an attempt also keeps its slot until its result
   * is stored.
   */
  readonly prefetch: boolean | number;
  /**
   * Whether the worker gets the store's notifications, and so can take turns with other workers.
   */
  readonly isNotified?: boolean;
  /** Whether the worker claims only in `runNext`, and no time passes until the Job starts. */
  readonly isManual?: boolean;
  readonly clock: Clock;
}

/** A Job that this process has claimed. */
export type ClaimedJob = Pick<PendingEvent, "record" | "state">;

/** A Job that is about to start. */
export interface StartingJob {
  readonly record: JobRecord;
  readonly spec: WorkSpec;
}

/** A write that waits for the next exchange. */
export interface PendingWrite {
  readonly write: JobWrite;
  /**
   * `end` is the result of an attempt, and `handover` the result of an attempt whose slot the next
   * reserved Job has already taken.
   */
  readonly kind: "end" | "handover" | "other";
  /** Called with whether the write was stored: false after a version conflict or an error. */
  readonly settle: (isStored: boolean) => void;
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
  /** If this Job is suspected of crashing workers: until when no other such Job starts here. */
  readonly isolatedUntil: number;
  /** Set when the handler has ended or is abandoned. */
  ending: AttemptEnding | undefined;
  endedAt: number | undefined;
  /** The Job's record once the attempt's result is stored. */
  stored: JobRecord | undefined;
  /** False while a prefetched Job runs without a stored start, so the store shows it as pending. */
  isRecorded: boolean;
  cancelDeadline: Cancel | undefined;
  cancelGrace: Cancel | undefined;
  /**
   * Set while this attempt runs alone in the worker, because its Job is suspected of freezing
   * workers. Calling it lets the worker start other Jobs again.
   */
  endIsolation?: (() => void) | undefined;
  /** Why the handler is abandoned if it outlasts the grace period. */
  abandonFor: "cancelled" | "deadline" | "takenOver" | undefined;
  /** The lease was lost or the process stops, so a failure of the handler does not count. */
  isInterrupted: boolean;
  /** Set once the handler has failed, so that a later stop does not undo the attempt. */
  isExempt?: boolean;
  /**
   * Whether the attempt occupies a slot. It can keep the slot after its handler has ended, while
   * `onError` runs or the queue's next Jobs are being fetched.
   */
  hasSlot: boolean;
  /**
   * The attempt that took over this slot. It runs under this attempt's lease until it has its own.
   */
  successor: Running | undefined;
  /** Whether the store has confirmed a lease for this attempt. */
  hasLease: boolean;
  /** The stopping process has released the Job: the handler's result no longer counts. */
  isReleased: boolean;
  /** The handler has ended, but the attempt keeps its slot and lease until `onError` returns. */
  awaitsHook: boolean;
}

/**
 * A position in the linked list of pauses that a worker has learned of. Following `next` gives
 * every later pause.
 */
export interface PauseMark {
  next?: { readonly scope: Scope; readonly mark: PauseMark };
}

/** What the parts of a worker share. Its times are on the monotonic clock. */
export interface WorkerState extends WorkerOptions {
  readonly runtime: Runtime;
  works: readonly string[];
  /** The calls of `onSucceeded` that have not settled. */
  readonly successHooks: Set<Promise<void>>;
  readonly running: TransientSet<Running>;
  readonly queues: Queues;
  /** Stores a Job event outside the worker's exchanges. Concurrent calls share one batch. */
  readonly send: (event: PendingEvent) => Promise<Sent | undefined>;
  /** Stores a write with the next exchange. */
  readonly write: (pending: PendingWrite) => void;
  /** Makes the queue of this name or handler due, so that the next exchange claims for it. */
  readonly wakeQueue: (name: string) => void;
  readonly onFreeSlot: () => void;
  readonly onStored: () => void;
  /** Called once, when no attempt is running or waiting to be stored. */
  readonly idleListeners: (() => void)[];
  readonly pace: Pace;
  countStarted: number;
  /** The worker claims nothing once `countStarted` has reached this. */
  maxStarted: number;
  /** When the store or the event loop was last unavailable for long enough to endanger leases. */
  outageAt: number;
  /** Registers a background write of reserved Jobs: `stop()` waits for it, and a failure warns. */
  readonly track: (write: Promise<unknown>) => void;
  /**
   * Releases the prefetched Jobs that match. A queue's successors (Jobs reserved for its own slots)
   * are all released if one of them matches.
   */
  readonly releaseReserved: (matches: (record: JobRecord) => boolean) => void;
  readonly pause: Pauser;
  pauseMark: PauseMark;
  readonly renewSoon: () => void;
  /** Resolves when the leases are renewed. Concurrent calls share a statement. */
  readonly renew: () => Promise<unknown>;
  concurrency: number;
  prefetch: boolean | number;
  /** Slots in use, including those reserved for a claim in progress. */
  busy: number;
  /** The number of free slots that prefetched Jobs must leave to queues that cannot prefetch. */
  withheld: number;
  /** The due queues that wait for a slot. */
  contenders: readonly Queue[];
  /** Jobs that have started in an ended attempt's slot, and get leases with the next exchange. */
  readonly startedSuccessors: Running[];
  /**
   * True once the first write of this worker's entry in `workers()` has settled. Nothing is claimed
   * earlier, so that no handler runs while `start()` waits for that write.
   */
  isListed: boolean;
  isStopped: boolean;
  /** When an attempt last started. */
  progressAt: number;
  /** Since when claims have found due Jobs without starting one. */
  starvation: { readonly since: number; readonly isLate: boolean; isReported: boolean } | undefined;
  /**
   * True while a Job that may freeze the worker runs alone or is about to. No other Job is claimed
   * or started meanwhile.
   */
  isExclusive?: boolean;
  /** By when all Jobs that this worker has postponed as crash suspects are due again. */
  suspectsDueAt?: number;
  /** When the event loop was last seen running. */
  tickAt: number;
  /** After the event loop was blocked, `ms` is added to each lease until the time `until`. */
  extension: { readonly ms: number; readonly until: number };
}
