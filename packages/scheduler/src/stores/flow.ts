import type { Instant } from "@mesh/input";
import type { JobKey, JobRecord, JobWrite, KeptJobs } from "../model/records.ts";
import type { NewEdge } from "./job-data.ts";

// The part of a store that flow control needs. `@mesh/concurrency` decides.

/** What the latest live worker to start declared for a handler or a queue, as JSON. */
export interface HandlerRecord {
  readonly work: string;
  /** Those of the queue with this name. */
  readonly limits?: string | undefined;
  readonly defaults?: string | undefined;
  /** The shared queue that it is in. The record of a shared queue has its own name here. */
  readonly queue?: string | undefined;
  /** No worker has declared a handler with this name. */
  readonly isQueueOnly?: boolean | undefined;
  /** Limits that replace the declared ones. Only `saveOverride` changes it. */
  readonly override?: string | undefined;
}

/** A started scheduler. */
export interface WorkerRecord {
  readonly id: string;
  readonly host: string;
  readonly pid: number;
  readonly works: readonly string[];
  readonly concurrency: number;
  readonly startedAt: Instant;
  readonly seenAt: Instant;
  readonly expiresAt: Instant;
}

/** A group of a handler, or with an empty `groupKey` the whole handler. */
export interface Scope {
  readonly work: string;
  readonly groupKey: string;
}

export interface WorkPause {
  readonly until: Instant;
  readonly reason?: string | undefined;
}

/** Starts that count against a rate limit until `expiresAt`. */
export interface RateStarts {
  readonly groupKey: string;
  readonly count: number;
  readonly expiresAt: Instant;
}

/** What a claim needs to know about a handler before it reads groups. */
export interface HandlerState extends Pick<HandlerRecord, "limits"> {
  /** It is a shared queue or in one, so its own Jobs and limits are not all that counts. */
  readonly isShared?: boolean | undefined;
  readonly hasPauses: boolean;
  readonly hasUngroupedJobs: boolean;
  /** An unfinished Job has a debounce key. */
  readonly hasDebouncedJobs?: boolean | undefined;
  /** The earliest due time among Jobs that `promote` has yet to add to their groups. */
  readonly nextDelayedAt?: Instant | undefined;
  /** @deprecated The store keeps the order of turns itself. */
  readonly lastGroup?: string | undefined;
}

/** A Job's group and worker, while it holds a lease. */
export interface LeasedJob extends JobKey, Scope {
  readonly worker: string;
}

/** Reads and writes that commit together. */
export interface FlowTransaction {
  /**
   * Excludes other claims for the handler. False if one is in progress.
   *
   * @deprecated Claim with `Store.claimJobs`.
   */
  tryLock(work: string): Promise<boolean>;
  handler(work: string): Promise<HandlerState>;
  /** Adds delayed Jobs that are now due to their groups. */
  promote(work: string, limit: number): Promise<void>;
  /**
   * The keys of groups with waiting Jobs, ascending.
   *
   * @deprecated Claim with `Store.claimJobs`.
   */
  groups(work: string, after: string, limit: number): Promise<readonly string[]>;
  /** The number of leases by group key. A store may count only those of `groupKeys`. */
  countLeases(work: string, groupKeys?: readonly string[]): Promise<ReadonlyMap<string, number>>;
  pauses(work: string, groupKeys: readonly string[]): Promise<ReadonlyMap<string, WorkPause>>;
  /** Starts may be summed under their earliest expiry, so the result holds only at `at`. */
  starts(
    work: string,
    groupKeys: readonly string[],
    expiry: { readonly after: Instant; readonly through: Instant },
  ): Promise<readonly RateStarts[]>;
  /** Those of the groups whose first waiting Job in enqueue order is not due. */
  stalledGroups(work: string, groupKeys: readonly string[]): Promise<readonly string[]>;
  /**
   * Leases up to a quota of Jobs from each group, and returns them by group in start order. It
   * skips Jobs that have a predecessor, as `predecessors` finds them.
   *
   * @deprecated Claim with `Store.claimJobs`.
   */
  claim(request: GroupClaim): Promise<ReadonlyMap<string, readonly JobRecord[]>>;
  addStarts(work: string, starts: readonly RateStarts[]): Promise<void>;
  /** @deprecated The store keeps the order of turns itself. */
  saveTurn(scope: Scope): Promise<void>;
  /** The ids of the group's first waiting Job and of a blocker with the same debounce key. */
  predecessors(job: JobKey): Promise<{
    readonly inGroup?: string | undefined;
    readonly sameKey?: string | undefined;
    /** An open transaction has locked the Job, so claims skip it. */
    readonly isLocked?: boolean | undefined;
  }>;

  /** The same reads, in which `work` names a shared queue and they cover all of its handlers. */
  ofSharedQueue?(): QueueReads;

  /**
   * Waits for other transactions that have locked one of these names, and holds them until commit.
   * Absent where only one transaction runs at a time.
   */
  lockKeys?(names: readonly string[]): Promise<void>;
  /**
   * Keeps retention from deleting the Jobs that end from now until the commit. Absent where only
   * one transaction runs at a time.
   */
  holdOutcomes?(): Promise<void>;
  /** Like `Store.saveJobs`, for finished Jobs of no schedule. */
  save?(writes: readonly JobWrite[]): Promise<readonly JobKey[]>;
  /**
   * Returns the Jobs that were stored: those whose id and unique key were both free. If all were,
   * the store may write `edges` in the same statement, and then skips them in `addEdges`.
   */
  insert(jobs: readonly JobRecord[], edges?: readonly NewEdge[]): Promise<readonly JobKey[]>;
  addEdges(edges: readonly NewEdge[]): Promise<void>;
  load(keys: readonly JobKey[]): Promise<readonly JobRecord[]>;
  /** The unfinished Jobs that hold these keys. With `locks`, no worker claims them until commit. */
  findByKey(
    keys: readonly { readonly work: string; readonly uniqueKey: string }[],
    options?: { readonly locks: boolean },
  ): Promise<readonly JobRecord[]>;
  /**
   * Those of the debounced Jobs whose key a later request has had, unless that was cancelled before
   * it started. With `locks`, no Job of their handlers is claimed until commit.
   */
  superseded?(
    jobs: readonly JobRecord[],
    options?: { readonly locks: boolean },
  ): Promise<readonly (JobKey & { readonly laterId: string })[]>;
  /**
   * Gives waiting Jobs another spec, `run`, history and due time, and Jobs that were just claimed
   * another spec. Returns those without a version conflict.
   */
  replace(jobs: readonly JobRecord[]): Promise<readonly JobKey[]>;
  /**
   * Frees the unique keys of those debounced Jobs that could start now, and returns them: they are
   * due, have no predecessor with their key, are not paused, and have a live worker. Absent where
   * claims skip no locked Job.
   */
  releaseKeys?(jobs: readonly JobKey[]): Promise<readonly JobKey[]>;
}

/** What decides whether a Job of a queue may start. */
export type QueueReads = Pick<
  FlowTransaction,
  "handler" | "countLeases" | "pauses" | "starts" | "stalledGroups" | "predecessors"
>;

export interface GroupClaim {
  readonly work: string;
  readonly quotas: ReadonlyMap<string, number>;
  readonly isOrdered: boolean;
  readonly worker: string;
  readonly leaseMs: number;
}

export interface FlowStore {
  /**
   * Runs `work` in the caller's transaction if there is one, or else in a new one. `insert` marks
   * an enqueue, which waits for locks as `Store.insertJobs` does with that option.
   */
  transact<T>(
    work: (tx: FlowTransaction) => Promise<T>,
    transaction?: unknown,
    insert?: { readonly isOneCall: boolean; readonly kept?: KeptJobs | undefined },
  ): Promise<T>;
  /** Reads outside a transaction, which on SQLite would wait for the write lock. */
  findByKey?(keys: Parameters<FlowTransaction["findByKey"]>[0]): Promise<readonly JobRecord[]>;
  handlers(transaction?: unknown): Promise<readonly HandlerRecord[]>;
  /** The same without waiting, or undefined if the driver is asynchronous. */
  handlersSync?(transaction: unknown): readonly HandlerRecord[] | undefined;
  /**
   * Converts the counted starts to a changed rate limit atomically. Notifies "changes",
   * so that the owner of a record notices if it was overwritten.
   */
  saveHandlers(handlers: readonly HandlerRecord[]): Promise<void>;
  /** The same for the override of a queue's limits. A store without it has no shared queues. */
  saveOverride?(queue: string, limits: string | undefined): Promise<void>;
  /** Ends the pause in the whole queue, or stores one unless the current one lasts longer. */
  setPause(scope: Scope, pause: WorkPause | undefined): Promise<void>;
  /** The pauses that have not ended. */
  pauses(): Promise<readonly (Scope & WorkPause)[]>;
  /** The starts that count against the handler's rate limit now. */
  starts(work: string): Promise<readonly RateStarts[]>;
  /** The same for many queues in one statement. */
  startsOfQueues?(queues: readonly string[]): Promise<readonly (Scope & RateStarts)[]>;
  /** `FlowTransaction.stalledGroups` for many queues of one kind, outside a transaction. */
  stalledGroups?(groups: readonly Scope[], isShared: boolean): Promise<readonly Scope[]>;
  leases(): Promise<readonly LeasedJob[]>;
  /** The workers whose heartbeat has not expired, the oldest first. */
  workers(): Promise<readonly WorkerRecord[]>;
  /** A worker leaves with an entry that has expired, which notifies "changes". */
  saveWorker(worker: WorkerRecord): Promise<void>;
  /** Deletes expired workers, pauses and starts. A store may keep them a few minutes longer. */
  prune(): Promise<void>;
}
