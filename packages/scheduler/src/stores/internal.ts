// `Store` is public, so each of its methods must be supported for ever, and it gains no more. What
// the scheduler needs beyond it is declared here, and kept under a symbol that no entry point
// exports. `{ ...store }` copies that key. A caller's own store lacks it: see `compat/`.

import type { Instant } from "@mesh/input";
import { groupBy } from "../model/collections.ts";
import { MAX_INPUT_BYTES } from "../model/input.ts";
import {
  byKeyText,
  type JobKey,
  type JobRecord,
  keyText,
  type ScheduleRecord,
} from "../model/records.ts";
import type { ChildSummaries } from "./child-summaries.ts";
import type { ExchangeRequest } from "./exchange.ts";
import type { FlowStore, Scope, WorkPause } from "./flow.ts";
import type { JobDataStore } from "./job-data.ts";
import { MAX_LIST_BYTES } from "./listing.ts";
import type { QueuedCount, RetryWindow } from "./monitor.ts";
import type { RequestStore } from "./requests.ts";
import type { Store } from "./store.ts";
import type { Message, UnreadMessage, WaitStore } from "./waits.ts";

/**
 * What only built-in stores provide. The memory store has `waits`, `pauses`, `beginRound`,
 * `listRefused` and `dueSchedules`.
 */
export interface InternalStore {
  readonly waits: InternalWaits;
  readonly pauses: InternalPauses;
  /**
   * For tests on a virtual clock: returns the Jobs that a claim would take now, without claiming
   * them. They are then claimed before other Jobs of the same priority and due time, because a
   * clock that stands still cannot show that a retry became due after them.
   */
  readonly beginRound?: ((request: ExchangeRequest) => Promise<readonly JobKey[]>) | undefined;
  /**
   * The queued Jobs whose last attempts were refused with a `RateLimitError`. Only each handler's
   * window of requeued Jobs is searched: see `MonitorStore.countRequeued`.
   */
  listRefused(handlers: readonly RetryWindow[]): Promise<readonly RefusedJob[]>;
  /**
   * The schedules whose wake time had come by `until`, the earliest first. A store may omit those
   * that are removed or suspended, have a problem, or wait for a run.
   */
  dueSchedules(until: Instant, limit: number): Promise<readonly DueSchedule[]>;
  /** The `keys` whose row an open transaction has locked. Absent where rows are never locked. */
  readonly lockedJobs?: ((keys: readonly JobKey[]) => Promise<readonly JobKey[]>) | undefined;
  /** The `keys` whose Job is too large to be returned by a list query, each with its size. */
  largeSizes(keys: readonly JobKey[]): Promise<readonly (JobKey & { readonly bytes: number })[]>;
  readonly progress: InternalProgress;
  /** Present where Jobs can be enqueued from SQL. */
  readonly requests?: RequestStore | undefined;
  readonly sweeps: SweepStore;
  /** The `keys` whose Job is among the latest runs of its schedule. */
  latestRuns(keys: readonly JobKey[]): Promise<readonly JobKey[]>;
  /**
   * The schedules and handlers that have a failed Job created at or after `since`, the most recent
   * first. It examines at most `limit` of these groups, handlers before schedules.
   */
  failureGroups(since: Instant, limit: number): Promise<readonly IndexedFailureGroup[]>;
  /** Up to `limit` failed Jobs before each cursor, newest first and without their attempts. */
  failuresOfGroups(
    cursors: readonly (IndexedFailureGroup & Pick<JobRecord, "createdAt" | "id">)[],
    since: Instant,
    limit: number,
  ): Promise<readonly JobRecord[]>;
}

/** Pause operations that the public `FlowStore` lacks. Call them through `compat/pauses.ts`. */
export interface InternalPauses {
  /**
   * Stores the pause unless the scope has one that lasts as long, and notifies with `pauseNotice`.
   * Returns true if the scope was not paused before. Of concurrent calls, only one gets true.
   */
  extend(scope: Scope, pause: WorkPause): Promise<boolean>;
  /** The original public method. If a wrapper has overridden it, the override is called instead. */
  readonly replaces: FlowStore["setPause"];
}

/** A batch read that the public `JobDataStore` lacks. Call it through `compat/progress.ts`. */
export interface InternalProgress {
  /**
   * Reads the progress of many Jobs in one statement, by `keyText`. Jobs without any are omitted.
   */
  read(jobs: readonly JobRecord[]): Promise<ReadonlyMap<string, string>>;
  /** The original public method. If a wrapper has overridden it, the override is called instead. */
  readonly replaces: JobDataStore["read"];
}

export interface WaitParts {
  readonly waits: WaitStore;
  readonly internal: InternalWaits;
}

/**
 * Operations on children and messages that the public `WaitStore` lacks. Call them via `compat/`.
 */
export interface InternalWaits {
  readonly mailbox: Mailbox;
  /** Like `WaitStore.children`, but returns summaries without the children's attempts. */
  children(parent: JobKey, call: string, maxBytes: number): Promise<ChildSummaries>;
  /** The `jobs` that have a child, or keep the outcome of a deleted child. */
  withChildren?(jobs: readonly JobKey[], transaction: unknown): Promise<readonly JobKey[]>;
  /**
   * The original public methods. If a wrapper has overridden one, the override is called instead.
   */
  readonly replaces: Pick<Store, "loadJobs"> & Pick<WaitStore, "send" | "children">;
}

export interface Mailbox {
  /**
   * Stores a message for a Job. `isLate` is true if the message is unread, and was sent at or after
   * the Job's deadline for messages with its name.
   */
  send(
    job: JobKey,
    message: Message,
    transaction: unknown,
    sentAt?: Instant,
  ): Promise<{
    readonly status: Awaited<ReturnType<WaitStore["send"]>>;
    readonly isLate?: boolean;
  }>;
  /**
   * The Job's unread messages, oldest first. A message sent from SQL is skipped while another
   * transaction has locked its request, unless `awaitsRequests` asks to wait for that lock.
   */
  unread(job: JobRecord, awaitsRequests?: boolean): Promise<readonly UnreadMessage[]>;
  /**
   * Like `Store.loadJobs`, with facts about each Job's messages and no additional statement.
   * `awaitsRequests` has the same meaning as for `unread`.
   */
  loadJobs(keys: readonly JobKey[], awaitsRequests?: boolean): Promise<readonly JobWithMail[]>;
  /**
   * Up to `limit` Jobs that have a `Notice`, which is a stored request to check the Job. It locks
   * nothing, so a read-only role may call it.
   */
  noticed(limit: number): Promise<readonly NoticedJob[]>;
  /**
   * Makes the store add a `Notice` when one of these Jobs ends, as `WaitStore.watch` does. It skips
   * finished and locked Jobs, and returns the keys of the others.
   */
  watchEnds(jobs: readonly JobRecord[]): Promise<readonly JobKey[]>;
  /**
   * Stores a named flag on a Job, as an empty entry of the kind `outcome`, so that something is
   * done only once. Returns false if the flag exists already, or the Job does not exist.
   */
  addMark(job: JobRecord, name: string): Promise<boolean>;
}

export interface NoticedJob extends JobKey {
  /** The Job's unread messages in any order, or undefined if the store has not read them. */
  readonly unread?: readonly UnreadMessage[];
}

export interface JobWithMail {
  readonly record: JobRecord;
  /** False only if the Job is known to have no unread message. */
  readonly mayHaveUnread: boolean;
  /**
   * True if the store will add a `Notice` (a request to check the Job) when the Job ends. False if
   * it will not, or cannot tell.
   */
  readonly isWatched: boolean;
}

export type DueSchedule = Omit<ScheduleRecord, "template" | "runs" | "baseAt" | "owner">;

export type RefusedJob = Pick<JobRecord, "namespace" | "id" | "work" | "history">;

/** What the built-in stores return from `countQueued`. */
export interface TimedQueuedCount extends QueuedCount {
  /** The earliest `dueSince` of these Jobs, if they are due. */
  readonly dueSince?: Instant | undefined;
  /**
   * Set if these Jobs were enqueued from SQL and are not converted yet, and says whether their
   * count is exact. They do not count against the `limit` of `countQueued`.
   */
  readonly requested?: "counted" | "estimated" | undefined;
}

/**
 * A group of failed Jobs: those of one schedule, or a handler's unscheduled ones in a namespace.
 */
export interface IndexedFailureGroup {
  /** What `failureGroupOf` returns for the Jobs of this group. */
  readonly storeKey: string;
  /** The group's key in the store's index. It is opaque to callers. */
  readonly indexKey: string;
}

/**
 * Storage for the retention sweep, which finds Jobs that were stored under a longer retention than
 * the current one. Processes with the same retention `settings` share the sweep's positions.
 */
export interface SweepStore {
  /** Examines the next page of finished Jobs by creation time. Undefined if none are left. */
  examine(query: SweepQuery): Promise<SweepPage | undefined>;
  positions(settings: string): Promise<readonly SweepPosition[]>;
  /**
   * Stores the position. It may also delete the positions, of any settings, whose sweep began
   * before `keptSince`.
   */
  save(settings: string, position: SweepPosition, keptSince: Instant): Promise<void>;
}

export interface SweepQuery {
  readonly status: "succeeded" | "failed" | "cancelled";
  /** The retention of that status. Only older Jobs are examined. */
  readonly keepMs: number;
  /** Only Jobs that were created after this time are examined. */
  readonly after: Instant;
  /** The page size. A page can exceed it, because Jobs with one creation time are never split. */
  readonly limit: number;
}

export interface SweepPage {
  /** The Jobs that may be stored with a longer retention. */
  readonly jobs: readonly Pick<JobRecord, "namespace" | "id" | "work">[];
  /** The creation time of the last Job that was examined. */
  readonly throughAt: Instant;
  readonly hasMore: boolean;
}

export interface SweepPosition {
  /** What is being swept: the Jobs of one status, or the history of schedules. */
  readonly subject: SweepQuery["status"] | "history";
  readonly startedAt: Instant;
  /** Everything that was created up to this time has been examined. */
  readonly throughAt: Instant;
}

/**
 * The key of a store's `InternalStore`. The symbol is global, because each entry point of the
 * CommonJS build has its own copy of this module. Raise its number when a released method changes,
 * because a store can come from another version.
 */
export const INTERNAL: unique symbol = Symbol.for("@mesh/scheduler/internal.1");

export const internalOf = (store: Store): Partial<InternalStore> =>
  Reflect.get(store, INTERNAL) ?? {};

/**
 * Filters out the Jobs that an open transaction has locked, so background work never waits on one.
 */
export async function unlockedOf(
  store: Store,
  jobs: readonly JobRecord[],
): Promise<readonly JobRecord[]> {
  const { lockedJobs } = internalOf(store);
  if (lockedJobs === undefined || jobs.length === 0) return jobs;
  const locked = byKeyText(await lockedJobs(jobs));
  return jobs.filter((job) => !locked.has(keyText(job)));
}

/**
 * Splits the items into batches whose Jobs are small enough in total to be loaded together. Without
 * `maxItems`, the items of one Job stay in one batch.
 */
export async function loadableBatches<T extends JobKey>(
  store: Store,
  items: readonly T[],
  maxItems = items.length,
): Promise<readonly (readonly T[])[]> {
  const keys = [...byKeyText(items).values()];
  const mayExceed = keys.length * MAX_INPUT_BYTES > MAX_LIST_BYTES;
  const large = (mayExceed && (await internalOf(store).largeSizes?.(keys))) || [];
  const batchOf = new Map<string, number>();
  let total = 0;
  for (const job of large) {
    batchOf.set(keyText(job), Math.floor(total / MAX_LIST_BYTES));
    total += job.bytes;
  }
  const bySize = groupBy(items, (item) => `${batchOf.get(keyText(item)) ?? 0}`);
  return [...bySize.values()].flatMap((batch) =>
    Array.from({ length: Math.ceil(batch.length / maxItems) }, (_, n) =>
      batch.slice(n * maxItems, (n + 1) * maxItems),
    ),
  );
}

export interface ClaimOptions extends Pick<Store, "now" | "waitingWorks"> {
  /**
   * How often to poll a blocked queue, for stores that send no notification when an attempt ends.
   */
  readonly pollMs: number;
}

export interface ClaimMethods extends Required<Pick<Store, "claimJobs" | "reserveJobs">> {
  /**
   * When to claim next for these handlers. Due Jobs that the last claim found blocked are ignored
   * until they may be free.
   */
  nextDueAt(works: readonly string[]): Promise<Instant | undefined>;
}
