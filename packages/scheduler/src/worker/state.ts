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
  /** On the store's clock. */
  readonly startedAt: Instant;
  readonly handlers: ReadonlyMap<string, Handler>;
  /** The handlers that it serves. One that is registered later joins them once it is declared. */
  readonly works: readonly string[];
  readonly concurrency: number;
  /** After how long without a heartbeat this process counts as dead. */
  readonly leaseMs: number;
  /** How long a handler may take to end after its signal is aborted. */
  readonly graceMs: number;
  /** The option of `start`. False also keeps each slot until its result is stored. */
  readonly prefetch: boolean | number;
  /** Whether it gets the store's notifications, and so can take turns with others. */
  readonly isNotified?: boolean;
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
  /** `handover` is an end whose slot a successor has taken. */
  readonly kind: "end" | "handover" | "other";
  /** Gets false after a conflict or an error. */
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
  /** Until then no other Job that is suspected of a crash starts in this process. */
  readonly isolatedUntil: number;
  /** Set when the handler has ended or is abandoned. */
  ending: AttemptEnding | undefined;
  endedAt: number | undefined;
  /** The Job after the store has accepted that ending. */
  stored: JobRecord | undefined;
  /** False while it runs under a reservation, and the store shows its Job as pending. */
  isRecorded: boolean;
  cancelDeadline: Cancel | undefined;
  cancelGrace: Cancel | undefined;
  /** Set while it runs alone. Lets other Jobs start again. */
  endIsolation?: (() => void) | undefined;
  /** Why the handler is abandoned if it outlasts the grace period. */
  abandonFor: "cancelled" | "deadline" | "takenOver" | undefined;
  /** The lease was lost or the process stops, so a failure of the handler does not count. */
  isInterrupted: boolean;
  /** True until it ends, and after that while successors for its slot are on their way. */
  hasSlot: boolean;
  /** The attempt that took over its slot. It runs under this lease until it has its own. */
  successor: Running | undefined;
  /** The store has confirmed its lease. */
  hasLease: boolean;
  /** The stopping process has released the Job: the handler's result no longer counts. */
  isReleased: boolean;
  /** It has ended, but keeps its slot and lease until `onError` returns. */
  awaitsHook: boolean;
}

/** A point in the pauses that a worker has learned of. It leads to all later ones. */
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
  /** Sends events that no exchange can carry, in one batch with others of the same time. */
  readonly send: (event: PendingEvent) => Promise<Sent | undefined>;
  /** Stores a write with the next exchange. */
  readonly write: (pending: PendingWrite) => void;
  /** Asks for the queue again. */
  readonly wakeQueue: (name: string) => void;
  readonly onFreeSlot: () => void;
  readonly onStored: () => void;
  /** Called once, when no attempt is running or waiting to be stored. */
  readonly idleListeners: (() => void)[];
  readonly pace: Pace;
  countStarted: number;
  /** When the store or the event loop was last unavailable for long enough to endanger leases. */
  outageAt: number;
  /** Keeps `stop()` waiting for a write about reserved Jobs, and warns if it fails. */
  readonly track: (write: Promise<unknown>) => void;
  /** Releases the prefetched Jobs and the successors that match. */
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
  /** Free slots that prefetched Jobs leave to queues that need leases. */
  withheld: number;
  /** The due queues that wait for a slot. */
  contenders: readonly Queue[];
  /** Successors that have started, and get their leases with the next exchange. */
  readonly startedSuccessors: Running[];
  /** `start()` waits for the worker to be listed, and no handler may run before that. */
  isListed: boolean;
  isStopped: boolean;
  /** When an attempt last started. */
  progressAt: number;
  /** Since when claims have found due Jobs without starting one. */
  starvation: { readonly since: number; readonly isLate: boolean; isReported: boolean } | undefined;
  /** A suspect runs alone or is about to, so nothing else is claimed or started. */
  isExclusive?: boolean;
  /** When the suspects that this worker has put back are all due again. */
  suspectsDueAt?: number;
  /** When the event loop was last seen running. */
  tickAt: number;
  /** Added to leases after the event loop was blocked. */
  extension: { readonly ms: number; readonly until: number };
}
