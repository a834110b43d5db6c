import type { Instant } from "@mesh/input";
import { PLACED, type PlacedWork, type Placement } from "../jobs/remote-assignment.ts";
import type {
  JobFilter,
  ListedRun,
  RunCount,
  RunFilter,
  ScheduleFilter,
  Steps,
} from "./filters.ts";
import type { Database } from "./sql/store.ts";

/** The key of a Job: an id belongs to one Job within its namespace. */
export interface JobKey {
  readonly namespace: string;
  readonly id: string;
}

export const keyText = ({ namespace, id }: JobKey): string => `${namespace}/${id}`;

/** What a schedule is found by. */
export interface ScheduleKey {
  readonly namespace: string;
  readonly name: string;
}

/**
 * A Job as a store keeps it. Only `job-record.ts` reads it as a state. Most Jobs are one plain
 * attempt, and the columns say all about it; everything else is in `history`.
 */
export interface JobRecord extends JobKey {
  /** Every write raises it, and takes place only where nobody else wrote since the read. */
  readonly version: number;
  readonly work: string;
  readonly status: string;
  /** The spec as JSON. */
  readonly spec: string;
  readonly createdAt: Instant;
  /** While it waits: when it may be claimed. While it is claimed: when the lease ends. */
  readonly dueAt?: Instant | undefined;
  /** When time alone changes it: at a deadline, or when it is no longer kept. */
  readonly wakeAt?: Instant | undefined;
  /** Who claimed the current attempt, and when. */
  readonly worker?: string | undefined;
  readonly claimedAt?: Instant | undefined;
  readonly endedAt?: Instant | undefined;
  /** The state without its spec, as JSON, where the members above do not say all. */
  readonly history?: string | undefined;
  /** The schedule that created it, and the facts of this run as JSON. */
  readonly scheduleUid?: string | undefined;
  readonly run?: string | undefined;
}

/** Whether somebody can claim the Job, now or later. */
export const isFree = ({ worker, dueAt }: JobRecord): boolean =>
  worker === undefined && dueAt !== undefined;

/** Whether somebody works on the Job who should look at it. */
const isHeld = ({ worker, dueAt }: JobRecord): boolean =>
  worker !== undefined && dueAt !== undefined && dueAt !== PLACED;

/** A change of a Job that was read before. Without `next` its record is removed. */
export interface JobWrite {
  readonly before: JobRecord;
  readonly next?: JobRecord | undefined;
  /** The run is over: its schedule may wait for that. */
  readonly endsRun?: boolean | undefined;
  /** What the ledger keeps of a run that failed, or whose record is removed. */
  readonly final?: FinalResult | undefined;
}

export interface FinalResult {
  readonly scheduleUid: string;
  readonly origin: string;
  readonly lastAt: Instant;
  readonly finalStatus: string;
  readonly finalExitCode?: number | undefined;
}

/** A schedule as a store keeps it. */
export interface ScheduleRecord {
  readonly uid: string;
  readonly namespace: string;
  readonly name: string;
  /** The state of `@mesh/concurrency` and the template of its Jobs, as JSON. */
  readonly state: string;
  readonly template: string;
  /** Everything up to this instant is decided. It is ahead of now only if a clock was. */
  readonly baseAt: Instant;
  /** When to decide next; absent while it waits for the end of a run, or for an edit. */
  readonly wakeAt?: Instant | undefined;
  readonly waitsForRun: boolean;
  /** The ids of the runs that were not over at the last decision, as a JSON list. */
  readonly runs: string;
  /** Why it cannot be decided. */
  readonly problem?: string | undefined;
  readonly deletedAt?: Instant | undefined;
}

/**
 * A schedule that allows any number of runs at a time keeps the ids of the last ones. An edit may
 * set another policy, and gets all of them.
 */
export const KEPT_RUNS = 100;

/** A row of the ledger: what became of one occurrence, or of several in a row. */
export interface LedgerRecord {
  readonly scheduleUid: string;
  /** `schedule`, `trigger:<id>`, `rerun:<id>` or `backfill:<id>`. */
  readonly origin: string;
  readonly firstAt: Instant;
  readonly lastAt: Instant;
  readonly count: number;
  readonly countIsExact: boolean;
  readonly outcome: "create" | "skip" | "supersede" | "expire";
  readonly reason: string;
  readonly decidedAt: Instant;
  readonly jobId?: string | undefined;
  readonly finalStatus?: string | undefined;
  readonly finalExitCode?: number | undefined;
}

/** What a decision or an edit of a schedule needs to know. */
export interface ScheduleFacts {
  readonly record: ScheduleRecord;
  /** The records of its `runs`, as far as they are still there. */
  readonly runs: readonly JobRecord[];
  /** The ledger's rows after the base, or after now: some are there only if a clock was ahead. */
  readonly ahead: readonly LedgerRecord[];
  /** Ids that its runs would have, and other Jobs have: known only where that is so. */
  readonly namesInUse?: readonly string[] | undefined;
}

/** Everything that a decision or an edit changes; all of it is stored, or nothing. */
export interface ScheduleChange {
  readonly record: ScheduleRecord;
  readonly ledger?: readonly LedgerRecord[] | undefined;
  readonly evidence?: { readonly at: Instant; readonly text: string } | undefined;
  readonly jobs?: readonly JobRecord[] | undefined;
  readonly writes?: readonly JobWrite[] | undefined;
  /** The schedule goes, with its ledger and evidence. */
  readonly isRemoved?: boolean | undefined;
}

/** A kind of work, and since when (or until when) its first Job waits. */
export interface WaitingWork {
  readonly work: string;
  readonly since: Instant;
}

/** What may concern those who wait: due Jobs, due schedules, or a change of a claimed Job. */
export type News = "jobs" | "schedules" | "changes" | "events" | "output";

/** Whom changes concern: there is a Job to claim, or one that somebody has may have to stop. */
export function newsOf(writes: readonly JobWrite[]): readonly News[] {
  const next = writes.flatMap((write) => write.next ?? []);
  return [
    ...(next.some(isFree) ? ["jobs" as const] : []),
    ...(next.some(isHeld) ? ["changes" as const] : []),
  ];
}

/**
 * Durable state. Calls about Jobs take many at once, and need a constant number of statements. A
 * call that rejects has changed nothing, or everything if the connection broke after the commit.
 * Locks are taken in one order: schedules by uid, then Jobs by key.
 */
export interface Store {
  /** For tables of your own, which share the commits; absent where there is no database. */
  readonly database?: Database | undefined;
  /** Creates or migrates the tables. Refuses those of a newer release. */
  open(): Promise<void>;
  /**
   * The same within a caller's transaction, which may hold the last connection that there is. Does
   * nothing where the store is open.
   */
  openWithin(transaction: unknown): Promise<void>;
  close(): Promise<void>;
  /** The clock that decides: that of the database, where it has one. */
  now(): Instant;
  /** The useful number of concurrent write transactions. */
  readonly writers: number;
  /** Subscribes to notifications of commits by any process. */
  onNews(listener: (news: News) => void): () => void;
  /** Calls back when the store works with a limitation that an operator should know of. */
  onWarning?(listener: (warning: StoreWarning) => void): () => void;

  /** Stores new Jobs, in the caller's transaction if there is one. Returns which were new. */
  insertJobs(jobs: readonly JobRecord[], transaction?: unknown): Promise<readonly JobKey[]>;
  loadJobs(keys: readonly JobKey[], transaction?: unknown): Promise<readonly JobRecord[]>;
  /** Claims due Jobs, round-robin across handlers and oldest first for each. */
  claimJobs(request: {
    readonly works: readonly string[];
    readonly worker: string;
    readonly limit: number;
    readonly leaseMs: number;
  }): Promise<readonly JobRecord[]>;
  /** Returns claimed Jobs whose lease has expired. */
  lapsedJobs(works: readonly string[], limit: number): Promise<readonly JobRecord[]>;
  /** When the next Job of these kinds of work is due, or the next lease of one ends. */
  nextDueAt(works: readonly string[], of: "waiting" | "claimed"): Promise<Instant | undefined>;
  /** Updates Jobs, and returns those without a version conflict. Retries notify workers. */
  saveJobs(writes: readonly JobWrite[]): Promise<readonly JobKey[]>;
  /** Renews the leases of unchanged Jobs, and returns their keys. */
  keepJobs(jobs: readonly JobRecord[], leaseMs: number): Promise<readonly JobKey[]>;
  /** Jobs whose `wakeAt` has come, the earliest first. */
  wakingJobs(limit: number): Promise<readonly JobRecord[]>;
  nextWakeAt(): Promise<Instant | undefined>;
  /** Finished Jobs older than `keepMs` that may be stored with a longer retention, oldest first. */
  longKeptJobs?(query: {
    readonly keepMs: number;
    readonly after: JobRecord | undefined;
    readonly limit: number;
  }): Promise<readonly JobRecord[]>;
  /** Deletes a page of expired ledger rows and evidence. Returns true if more may be left. */
  pruneHistory?(keep: KeptRecords, limit: number): Promise<boolean>;
  /** Lists the handler names that have waiting Jobs. */
  waitingWorks(): Promise<readonly WaitingWork[]>;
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

  /** Sets or clears the pause of all schedules. */
  setPause(pause: Pause | undefined): Promise<void>;
  /** Returns the active pause. */
  pause(): Promise<Pause | undefined>;
  /** Returns the latest pause, active or not, with its actual start and end. */
  lastPause(): Promise<Pause | undefined>;

  /** After the clock is set back, makes due the schedules and Jobs that it had postponed. */
  wakeAhead(): Promise<void>;

  listSchedules(filter: ScheduleFilter): Promise<readonly ScheduleRecord[]>;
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

/** A condition that slows or delays the store without making a call fail. */
export interface StoreWarning {
  /** Stable, unlike the message. */
  readonly code: string;
  readonly message: string;
}

/** Nothing that comes due is decided until then. */
export interface Pause {
  readonly since: Instant;
  readonly until: Instant;
  readonly because?: string | undefined;
}

/** How long a schedule's records are kept, in milliseconds. */
export interface KeptRecords {
  readonly ledgerMs: number;
  readonly evidenceMs: number;
}

export interface EditResult<T> {
  readonly answer: T;
  readonly change?: ScheduleChange | undefined;
}
