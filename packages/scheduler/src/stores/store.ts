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
  /** Called inside the transaction, before a write. */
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
 * Durable state. Calls about Jobs take many at once, and need a constant number of statements. A
 * call that rejects has changed nothing, or everything if the connection broke after the commit.
 * Locks are taken in one order: schedules by uid, then Jobs by key.
 */
export interface Store {
  /** For tables of your own, which share the commits; absent where there is no database. */
  readonly database?: Database | undefined;
  readonly flow?: FlowStore | undefined;
  /** Without it a worker calls `saveJobs`, `reserveJobs` and `claimJobs` one after another. */
  readonly queues?: QueueStore | undefined;
  /** Needed by `jobs`, `counts`, `retryMany` and `cancelMany`. */
  readonly manage?: ManageStore | undefined;
  readonly monitor?: MonitorStore | undefined;
  readonly jobData?: JobDataStore | undefined;
  /** Children and messages. It needs `jobData`. */
  readonly waits?: WaitStore | undefined;
  /** Whether `saveJobs` stores `JobWrite.followUp`, which `onFailed` needs. */
  readonly storesFollowUps?: boolean | undefined;
  /** Creates or migrates the tables. Refuses those of a newer release. */
  open(): Promise<void>;
  /**
   * The same within a caller's transaction, which may hold the last connection that there is. Does
   * nothing where the store is open.
   */
  openWithin(transaction: unknown): Promise<void>;
  /**
   * For a database whose `transaction` is a connection that can commit at any moment. Runs `call`
   * at once, with the tables ready and a `transaction` that refuses writes after the current one.
   */
  bindCall?<T>(transaction: unknown, call: (transaction: unknown) => Promise<T>): Promise<T>;
  /** The same for an asynchronous connection. `call` has to wait for `openWithin` itself. */
  guardCall?<T>(transaction: unknown, call: (transaction: unknown) => Promise<T>): Promise<T>;
  /** Needed for the event of a cancellation in a caller's transaction. */
  readonly transactions?: TransactionTracker | undefined;
  /** Whether writes take effect at once, even if a call is given a transaction. */
  readonly ignoresTransactions?: boolean | undefined;
  /** Present if `now` extrapolates the clock of another machine. */
  readonly remoteClock?: RemoteClock | undefined;
  close(): Promise<void>;
  /** The clock that decides: that of the database, where it has one. */
  now(): Instant;
  /** The useful number of concurrent write transactions. */
  readonly writers: number;
  /** Subscribes to notifications of commits by any process. Without `works`, any may be meant. */
  onNews(listener: NewsListener): () => void;
  /** Calls back when the store works with a limitation that an operator should know of. */
  onWarning?(listener: (warning: StoreWarning) => void): () => void;

  /**
   * Stores new Jobs, in the caller's transaction if there is one, and returns which were new. It
   * leaves out a Job with a lease if its handler has limits or pauses.
   */
  insertJobs(
    jobs: readonly JobRecord[],
    transaction?: unknown,
    options?: InsertOptions,
  ): Promise<readonly JobKey[]>;
  loadJobs(keys: readonly JobKey[], transaction?: unknown): Promise<readonly JobRecord[]>;
  /** Claims due Jobs, round-robin across handlers and oldest first for each. */
  claimJobs(request: ClaimRequest): Promise<readonly JobRecord[]>;
  /**
   * Reserves Jobs of short handlers without limits, in the order of `claimJobs`.
   * They stay pending, and others skip them for `leaseMs`. `keepJobs` turns that into a lease.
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
  /** When the next Job of these kinds of work is due, or the next lease of one ends. */
  nextDueAt(works: readonly string[], of: "waiting" | "claimed"): Promise<Instant | undefined>;
  /** Updates Jobs, and returns those without a version conflict. Retries notify workers. */
  saveJobs(writes: readonly JobWrite[]): Promise<readonly JobKey[]>;
  /** Renews the leases of unchanged Jobs that are not locked, and returns their keys. */
  keepJobs(jobs: readonly JobRecord[], leaseMs: number): Promise<readonly JobKey[]>;
  /**
   * Jobs whose `wakeAt` has come, the earliest first. `only` asks for unfinished or for finished
   * ones; a store may ignore it, here and in `nextWakeAt`.
   */
  wakingJobs(limit: number, only?: "deadlines" | "expiries"): Promise<readonly JobRecord[]>;
  nextWakeAt(only?: "deadlines"): Promise<Instant | undefined>;
  /**
   * Deletes up to `limit` finished Jobs whose `wakeAt` has come, as `saveJobs` would. One that its
   * own TTL, or else the query, keeps for longer is postponed instead. With `lagMs`, it acts as
   * it would have that long ago.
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
  /** Locks due Jobs of these kinds of work, and assigns them to remote workers. */
  placeJobs(
    request: { readonly works: readonly string[]; readonly limit: number },
    choose: (waiting: readonly JobRecord[]) => readonly Placement[],
  ): Promise<readonly JobRecord[]>;
  /** Lists the Jobs assigned to these remote workers, or only those that must stop. */
  placedJobs(
    workers: readonly string[],
    options?: { readonly isToStop?: boolean | undefined },
  ): Promise<readonly JobRecord[]>;
  /** Counts the Jobs assigned to these remote workers, by kind of work. */
  placedWorks(workers: readonly string[]): Promise<readonly PlacedWork[]>;
  /** Renames a finished Job and stores a new one. Returns false on a conflict. */
  replaceJob(before: JobRecord, id: string, job: JobRecord): Promise<boolean>;
  /** Jobs, the newest first. */
  listJobs(filter: JobFilter): Promise<readonly JobRecord[]>;

  /**
   * Locks due schedules and stores what `decide` makes of them, in one transaction. Also removes
   * their rows of the ledger and their evidence that are older than `keep` says.
   */
  decideSchedules(
    options: { readonly limit: number; readonly keep: KeptRecords },
    decide: (due: readonly ScheduleFacts[]) => readonly ScheduleChange[],
  ): Promise<{ readonly count: number; readonly nextAt?: Instant | undefined }>;
  /** Locks one schedule and stores the result of `edit`, which also runs if it is absent. */
  editSchedule<T>(
    key: ScheduleKey,
    edit: (facts: ScheduleFacts | undefined) => EditResult<T>,
    transaction?: unknown,
  ): Promise<T>;
  /**
   * Locks the owner's current schedules and all with these names, including removed ones, and
   * stores the result of `edit` atomically. `edit` may first be called without locks and runs.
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

  /** After the clock is set back, makes due the schedules and Jobs that it had postponed. */
  wakeAhead(): Promise<void>;

  listSchedules(filter: ScheduleFilter): Promise<readonly ScheduleRecord[]>;
  /** The schedules with these uids, except removed ones. */
  loadSchedules?: ((uids: readonly string[]) => Promise<readonly ScheduleRecord[]>) | undefined;
  /** Runs beyond a history limit that no worker has, by creation time and id, newest first. */
  listOldRuns?: ((filter: OldRunFilter) => Promise<readonly JobRecord[]>) | undefined;
  /**
   * Ledger rows of successful runs: at least those of these occurrences, and each schedule's latest
   * after them that is no rerun or backfill.
   */
  listSuccesses?: ((of: readonly Occurrence[]) => Promise<readonly LedgerRecord[]>) | undefined;
  /** Newest occurrences first, each with its schedule, and its Job where the record is there. */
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

/** What a worker asks for. */
export interface ClaimRequest {
  readonly works: readonly string[];
  /** The shared queues of these handlers. Without its queue, a handler in one gets no Job. */
  readonly sharedQueues?: readonly ServedQueue[] | undefined;
  readonly worker: string;
  readonly limit: number;
  readonly leaseMs: number;
  /** Skips expired reservations too, because an outage may have kept their holders from writing. */
  readonly keepsReservations?: boolean | undefined;
  /** The attempts of a queue in this process, for its limit per process. */
  readonly countRunning?: ((work: string) => number) | undefined;
  /** Called for a queue under flow control, where the end of one Job can free another. */
  readonly onControlled?: ((work: string) => void) | undefined;
  /** No time passes between the claim and the start, as on a virtual clock. */
  readonly startsAtOnce?: boolean | undefined;
}

export interface InsertOptions {
  /** All Jobs belong to one call, which waits for locks like that of a single Job. */
  readonly isOneCall?: boolean | undefined;
  /** All ids were just generated, so the store need not check for conflicts. */
  readonly hasNewIds?: boolean | undefined;
  /** The store may first delete the Jobs with these ids that have expired under this retention. */
  readonly kept?: KeptJobs | undefined;
}

/** A waiting Job, and the remote worker that is to run it. */
export interface Placement {
  readonly job: JobRecord;
  readonly worker: string;
}

/** How many Jobs of a kind of work a remote worker has. */
export type PlacedWork = {
  readonly worker: string;
  readonly work: string;
  readonly count: number;
};
