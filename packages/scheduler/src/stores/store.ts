import type { Instant } from "@mesh/input";
import type {
  EditResult,
  JobKey,
  JobRecord,
  JobWrite,
  KeptJobs,
  KeptRecords,
  LedgerRecord,
  Pause,
  ScheduleChange,
  ScheduleFacts,
  ScheduleKey,
  ScheduleRecord,
  WaitingWork,
} from "../model/records.ts";
import type { Database } from "./database.ts";
import type { QueueStore, ReservedJob, ServedQueue } from "./exchange.ts";
import type { FlowStore } from "./flow.ts";
import type { JobDataStore } from "./job-data.ts";
import type {
  JobFilter,
  ListedRun,
  ManageStore,
  Occurrence,
  OldRunFilter,
  RunCount,
  RunFilter,
  ScheduleFilter,
  Steps,
} from "./listing.ts";
import type { MonitorStore } from "./monitor.ts";
import type { NewsListener, StoreWarning } from "./notifications.ts";
import type { WaitStore } from "./waits.ts";

export type TransactionStatus = "open" | "committed" | "rolledBack" | "unknown";

/** Finds out how the transactions of callers have ended. */
export interface TransactionTracker<Handle = unknown> {
  /** Returns a handle for `statuses`. Call it inside the transaction, before the first write. */
  track(transaction: unknown): Handle;
  statuses(handles: readonly Handle[]): Promise<readonly TransactionStatus[]>;
}

export interface RemoteClock {
  /** Whether `now` may be behind, because this process was suspended. */
  isStale(): boolean;
  /** Reads the clock again if it is stale, on the caller's connection if there is one. */
  refresh(transaction?: unknown): Promise<void>;
}

/**
 * The durable storage of Jobs and schedules. Methods for Jobs take many at once, and need no round
 * trip for each. A call that rejects has changed nothing, or everything if the connection broke
 * after the commit; but a very large batch of writes is committed in parts. Locks are taken in one
 * order: schedules by uid, then Jobs by key.
 */
export interface Store {
  /**
   * The SQL database, for tables of your own that commit with Mesh's. Absent in the memory store.
   */
  readonly database?: Database | undefined;
  readonly flow?: FlowStore | undefined;
  /**
   * Stores results and claims Jobs in one request. Without it, a worker calls `saveJobs`,
   * `reserveJobs` and `claimJobs` one after another.
   */
  readonly queues?: QueueStore | undefined;
  /** Needed by `jobs`, `counts`, `retryMany` and `cancelMany`. */
  readonly manage?: ManageStore | undefined;
  readonly monitor?: MonitorStore | undefined;
  readonly jobData?: JobDataStore | undefined;
  /** Stores child Jobs and messages. A store that has it must have `jobData` too. */
  readonly waits?: WaitStore | undefined;
  /** Whether `saveJobs` stores `JobWrite.followUp`, which `onFailed` needs. */
  readonly storesFollowUps?: boolean | undefined;
  /**
   * Creates or migrates the tables. It rejects if a newer release has applied a migration that is
   * not backward compatible.
   */
  open(): Promise<void>;
  /**
   * Like `open`, but in a caller's transaction, which may hold the pool's last connection. It does
   * nothing if the store is already open.
   */
  openWithin(transaction: unknown): Promise<void>;
  /**
   * For a synchronous driver, whose `transaction` is a connection that can commit at any moment.
   * Prepares the tables and runs `call` at once. `call` gets a `transaction` that refuses writes
   * once the caller's current transaction has ended.
   */
  bindCall?<T>(transaction: unknown, call: (transaction: unknown) => Promise<T>): Promise<T>;
  /** Like `bindCall`, for an asynchronous connection. `call` must await `openWithin` itself. */
  guardCall?<T>(transaction: unknown, call: (transaction: unknown) => Promise<T>): Promise<T>;
  /** Needed to emit the event of a cancellation in a caller's transaction only after its commit. */
  readonly transactions?: TransactionTracker | undefined;
  /** Whether writes take effect at once, even if a call is given a transaction. */
  readonly ignoresTransactions?: boolean | undefined;
  /** Present if `now` extrapolates the clock of another machine. */
  readonly remoteClock?: RemoteClock | undefined;
  close(): Promise<void>;
  /** The time by which the scheduler decides: the database's clock, if it has one. */
  now(): Instant;
  /** The useful number of concurrent write transactions. */
  readonly writers: number;
  /**
   * Subscribes to notifications of commits by any process, and returns the function that
   * unsubscribes. A notification without `works` may concern any handler.
   */
  onNews(listener: NewsListener): () => void;
  /** Calls back when the store works with a limitation that an operator should know of. */
  onWarning?(listener: (warning: StoreWarning) => void): () => void;

  /**
   * Stores new Jobs, in the caller's transaction if there is one, and returns which were new. It
   * leaves out a Job that comes with a lease if its handler has limits or pauses, or is in a shared
   * queue.
   */
  insertJobs(
    jobs: readonly JobRecord[],
    transaction?: unknown,
    options?: InsertOptions,
  ): Promise<readonly JobKey[]>;
  loadJobs(keys: readonly JobKey[], transaction?: unknown): Promise<readonly JobRecord[]>;
  /**
   * Claims due Jobs, round-robin across queues. Within a queue without groups or priorities, the
   * Job that was due first is claimed first.
   */
  claimJobs(request: ClaimRequest): Promise<readonly JobRecord[]>;
  /**
   * Prefetches Jobs of handlers that are fast and have no limits, in the order of `claimJobs`. The
   * Jobs stay pending, and other workers skip them for `leaseMs`. `keepJobs` turns such a
   * reservation into a lease.
   */
  reserveJobs?(
    request: ClaimRequest,
    isShort: (work: string) => boolean,
  ): Promise<readonly ReservedJob[]>;
  /** Returns claimed Jobs whose lease has expired. */
  lapsedJobs(
    works: readonly string[],
    limit: number,
    options?: { readonly ofAllHandlers?: boolean | undefined },
  ): Promise<readonly JobRecord[]>;
  /** When the next `waiting` Job of these handlers is due, or a `claimed` one's lease ends. */
  nextDueAt(works: readonly string[], of: "waiting" | "claimed"): Promise<Instant | undefined>;
  /**
   * Updates Jobs, and returns those without a version conflict. A requeued Job notifies workers.
   */
  saveJobs(writes: readonly JobWrite[]): Promise<readonly JobKey[]>;
  /** Renews the leases of unchanged Jobs that are not locked, and returns their keys. */
  keepJobs(jobs: readonly JobRecord[], leaseMs: number): Promise<readonly JobKey[]>;
  /**
   * The Jobs whose `wakeAt` has passed, the earliest first. `deadlines` asks only for unfinished
   * Jobs, and `expiries` only for finished ones. A store may ignore `only`, here and in
   * `nextWakeAt`.
   */
  wakingJobs(limit: number, only?: "deadlines" | "expiries"): Promise<readonly JobRecord[]>;
  nextWakeAt(only?: "deadlines"): Promise<Instant | undefined>;
  /**
   * Deletes up to `limit` finished Jobs whose `wakeAt` has passed, as `saveJobs` would. If a Job's
   * own TTL, or else the query's retention, keeps it longer, its `wakeAt` is postponed instead.
   * With `lagMs`, the store acts as if the time were that much earlier.
   */
  deleteExpired?(
    query: KeptJobs & { readonly limit: number; readonly lagMs?: number | undefined },
  ): Promise<{
    /** Another process is deleting, so nothing was done. */
    readonly isBusy: boolean;
    readonly hasMore: boolean;
    /** Jobs that were left unchanged for the caller, such as those that a worker still has. */
    readonly undecided: readonly JobRecord[];
  }>;
  /** Finished Jobs older than `keepMs` that may be stored with a longer retention, oldest first. */
  longKeptJobs?(query: {
    readonly keepMs: number;
    readonly after: JobRecord | undefined;
    readonly limit: number;
  }): Promise<readonly JobRecord[]>;
  /** Deletes a page of expired ledger rows and evidence. Returns true if more may be left. */
  pruneHistory?(keep: KeptRecords, limit: number): Promise<boolean>;
  /** Lists the handler names that have waiting Jobs. A store may leave out those in `except`. */
  waitingWorks(except?: readonly string[]): Promise<readonly WaitingWork[]>;
  /**
   * Locks due Jobs of these handlers, and assigns them to the remote workers that `choose` picks.
   */
  placeJobs(
    request: { readonly works: readonly string[]; readonly limit: number },
    choose: (waiting: readonly JobRecord[]) => readonly Placement[],
  ): Promise<readonly JobRecord[]>;
  /** Lists the Jobs assigned to these remote workers, or only those that must stop. */
  placedJobs(
    workers: readonly string[],
    options?: { readonly isToStop?: boolean | undefined },
  ): Promise<readonly JobRecord[]>;
  /** Counts the Jobs assigned to these remote workers, by worker and handler. */
  placedWorks(workers: readonly string[]): Promise<readonly PlacedWork[]>;
  /** Renames the finished Job `before` to `id`, and stores the new `job`. False on a conflict. */
  replaceJob(before: JobRecord, id: string, job: JobRecord): Promise<boolean>;
  /** Lists the Jobs that match the filter, the newest first. */
  listJobs(filter: JobFilter): Promise<readonly JobRecord[]>;

  /**
   * Locks due schedules and stores the changes that `decide` returns, in one transaction. It also
   * deletes their ledger rows and evidence that are older than `keep` allows.
   */
  decideSchedules(
    options: { readonly limit: number; readonly keep: KeptRecords },
    decide: (due: readonly ScheduleFacts[]) => readonly ScheduleChange[],
  ): Promise<{ readonly count: number; readonly nextAt?: Instant | undefined }>;
  /** Locks one schedule and stores the result of `edit`, which gets undefined if there is none. */
  editSchedule<T>(
    key: ScheduleKey,
    edit: (facts: ScheduleFacts | undefined) => EditResult<T>,
    transaction?: unknown,
  ): Promise<T>;
  /**
   * Locks the owner's current schedules and all schedules with these names, including removed ones,
   * and stores the result of `edit` atomically. `edit` may first be called as a dry run, with no
   * locks held and without the schedules' runs.
   */
  editSchedules?<T>(
    scope: {
      readonly namespace: string;
      readonly owner: string;
      readonly names: readonly string[];
    },
    edit: (stored: readonly ScheduleFacts[]) => {
      readonly answer: T;
      readonly changes: readonly ScheduleChange[];
    },
  ): Promise<T>;

  /** Sets or clears the pause of all schedules. */
  setPause(pause: Pause | undefined): Promise<void>;
  /** Returns the active pause. */
  pause(): Promise<Pause | undefined>;
  /** Returns the latest pause, active or not, with its actual start and end. */
  lastPause(): Promise<Pause | undefined>;

  /** Makes due the schedules and Jobs that would wait too long because the clock was set back. */
  wakeAhead(): Promise<void>;

  listSchedules(filter: ScheduleFilter): Promise<readonly ScheduleRecord[]>;
  /** The schedules with these uids, except removed ones. */
  loadSchedules?: ((uids: readonly string[]) => Promise<readonly ScheduleRecord[]>) | undefined;
  /**
   * A schedule's finished runs beyond its history limit, newest first by creation time and id. Runs
   * that a worker still has are omitted.
   */
  listOldRuns?: ((filter: OldRunFilter) => Promise<readonly JobRecord[]>) | undefined;
  /**
   * The ledger rows of successful runs. The result has at least the rows of these occurrences, and
   * each schedule's latest success after them that is not a rerun or a backfill.
   */
  listSuccesses?: ((of: readonly Occurrence[]) => Promise<readonly LedgerRecord[]>) | undefined;
  /** Lists occurrences, newest first, each with its schedule and with its Job if that is stored. */
  listRuns(filter: RunFilter): Promise<readonly ListedRun[]>;
  /** Counts the outcomes of these schedules' occurrences in time buckets. */
  countRuns(scheduleUids: readonly string[], steps: Steps): Promise<readonly RunCount[]>;
  /** The evidence of a schedule's decisions between two instants, oldest first. */
  listEvidence(
    scheduleUid: string,
    span: {
      readonly from: Instant;
      readonly through: Instant;
      /** Limits the result to this many of the newest entries. */
      readonly newest?: number | undefined;
    },
  ): Promise<readonly string[]>;
}

/** A worker's request to claim up to `limit` Jobs of its handlers. */
export interface ClaimRequest {
  readonly works: readonly string[];
  /** The shared queues that `works` are in. A handler whose shared queue is missing gets no Job. */
  readonly sharedQueues?: readonly ServedQueue[] | undefined;
  readonly worker: string;
  readonly limit: number;
  readonly leaseMs: number;
  /**
   * Also skips Jobs whose reservation has expired: a database outage may have kept the worker that
   * prefetched them from writing.
   */
  readonly keepsReservations?: boolean | undefined;
  /** Counts the attempts of a queue that run in this process, for the `perProcess` limit. */
  readonly countRunning?: ((work: string) => number) | undefined;
  /** Called for each queue that has limits, in which the end of one Job can unblock another. */
  readonly onControlled?: ((work: string) => void) | undefined;
  /** True if no time passes between the claim and the start, as on a virtual clock. */
  readonly startsAtOnce?: boolean | undefined;
}

export interface InsertOptions {
  /** All Jobs come from one enqueue call, so the insert may wait for locks as for a single Job. */
  readonly isOneCall?: boolean | undefined;
  /** All ids were just generated, so the store need not check for conflicts. */
  readonly hasNewIds?: boolean | undefined;
  /**
   * The retention settings. The store may first delete expired Jobs that have the new Jobs' ids.
   */
  readonly kept?: KeptJobs | undefined;
}

/** A waiting Job, and the remote worker that is to run it. */
export interface Placement {
  readonly job: JobRecord;
  readonly worker: string;
}

/** How many Jobs of one handler are assigned to a remote worker. */
export type PlacedWork = {
  readonly worker: string;
  readonly work: string;
  readonly count: number;
};
