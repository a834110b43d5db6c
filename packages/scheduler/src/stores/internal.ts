// `Store` is public, so each of its members must be supported for ever, and it gains no more. What
// the scheduler needs beyond it is declared here, and kept under a key that no entry point exports.
// `{ ...store }` copies that key. A caller's own store lacks it: see `compat/`.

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
   * The Jobs that a claim would take now, without taking them. They then go before other Jobs of
   * their priority and due time: a virtual clock cannot tell that a retry became due after them.
   */
  readonly beginRound?: ((request: ExchangeRequest) => Promise<readonly JobKey[]>) | undefined;
  /** The Jobs that have refusals, among those in each window of `MonitorStore.countRequeued`. */
  listRefused(handlers: readonly RetryWindow[]): Promise<readonly RefusedJob[]>;
  /**
   * The schedules whose wake time had come by `until`, the earliest first. A store may omit those
   * that are removed or suspended, have a problem, or wait for a run.
   */
  dueSchedules(until: Instant, limit: number): Promise<readonly DueSchedule[]>;
  /** Those of the Jobs that an open transaction has locked. Absent where no row is ever locked. */
  readonly lockedJobs?: ((keys: readonly JobKey[]) => Promise<readonly JobKey[]>) | undefined;
  /** Those of the Jobs that are too large for a list's statement, with their `bytesOf`. */
  largeSizes(keys: readonly JobKey[]): Promise<readonly (JobKey & { readonly bytes: number })[]>;
  readonly progress: InternalProgress;
  /** Present where Jobs can be enqueued from SQL. */
  readonly requests?: RequestStore | undefined;
  readonly sweeps: SweepStore;
  /** Those of the Jobs that are among the latest runs of their schedules. */
  latestRuns(keys: readonly JobKey[]): Promise<readonly JobKey[]>;
  /**
   * The groups with a failed Job that was created since an instant, the most recent first. It
   * examines `limit` groups at most, those of handlers before those of schedules.
   */
  failureGroups(since: Instant, limit: number): Promise<readonly IndexedFailureGroup[]>;
  /** Up to `limit` failed Jobs before each cursor, newest first and without their attempts. */
  failuresOfGroups(
    cursors: readonly (IndexedFailureGroup & Pick<JobRecord, "createdAt" | "id">)[],
    since: Instant,
    limit: number,
  ): Promise<readonly JobRecord[]>;
}

/** What `FlowStore` lacks. Call it through `compat/`. */
export interface InternalPauses {
  /**
   * Stores the pause unless the scope has one that lasts as long, and notifies with `pauseNotice`.
   * True if it had none: of concurrent calls, that is only one.
   */
  extend(scope: Scope, pause: WorkPause): Promise<boolean>;
  /** The public method that this stands in for, unless a wrapper has replaced it. */
  readonly replaces: FlowStore["setPause"];
}

/** What `JobDataStore` lacks. Call it through `compat/`. */
export interface InternalProgress {
  /** The stored progress of those of the Jobs that have any, by `keyText`, in one statement. */
  read(jobs: readonly JobRecord[]): Promise<ReadonlyMap<string, string>>;
  /** The public method that this stands in for, unless a wrapper has replaced it. */
  readonly replaces: JobDataStore["read"];
}

export interface WaitParts {
  readonly waits: WaitStore;
  readonly internal: InternalWaits;
}

/** What `WaitStore` lacks. Call it through `compat/`. */
export interface InternalWaits {
  readonly mailbox: Mailbox;
  /** `WaitStore.children` without the attempts. */
  children(parent: JobKey, call: string, maxBytes: number): Promise<ChildSummaries>;
  /** Those of the Jobs that have a child, or the outcome of a deleted one. */
  withChildren?(jobs: readonly JobKey[], transaction: unknown): Promise<readonly JobKey[]>;
  /** The public methods that these stand in for, unless a wrapper has replaced them. */
  readonly replaces: Pick<Store, "loadJobs"> & Pick<WaitStore, "send" | "children">;
}

export interface Mailbox {
  /** A message is late if it is unread, and was not sent before its `deadlineNameOf` entry. */
  send(
    job: JobKey,
    message: Message,
    transaction: unknown,
    sentAt?: Instant,
  ): Promise<{
    readonly status: Awaited<ReturnType<WaitStore["send"]>>;
    readonly isLate?: boolean;
  }>;
  /** Oldest first. Only `awaitsRequests` waits for a request that a transaction has locked. */
  unread(job: JobRecord, awaitsRequests?: boolean): Promise<readonly UnreadMessage[]>;
  /** `Store.loadJobs`, in as many statements. `awaitsRequests` is that of `unread`. */
  loadJobs(keys: readonly JobKey[], awaitsRequests?: boolean): Promise<readonly JobWithMail[]>;
  /** Up to `limit` Jobs that have a notice. It locks nothing, so a read-only role may call it. */
  noticed(limit: number): Promise<readonly NoticedJob[]>;
  /** `WaitStore.watch` for those of the Jobs that are unfinished and unlocked. Returns those. */
  watchEnds(jobs: readonly JobRecord[]): Promise<readonly JobKey[]>;
  /** Adds an empty entry of the kind `outcome`. False if it exists, or the Job does not. */
  addMark(job: JobRecord, name: string): Promise<boolean>;
}

export interface NoticedJob extends JobKey {
  /** Its unread messages in any order, or undefined if the store has not read them. */
  readonly unread?: readonly UnreadMessage[];
}

export interface JobWithMail {
  readonly record: JobRecord;
  /** False if it is known to have no unread message. */
  readonly mayHaveUnread: boolean;
  /** True if its end is known to add a notice. */
  readonly isWatched: boolean;
}

export type DueSchedule = Omit<ScheduleRecord, "template" | "runs" | "baseAt" | "owner">;

export type RefusedJob = Pick<JobRecord, "namespace" | "id" | "work" | "history">;

/** What the built-in stores return from `countQueued`. */
export interface TimedQueuedCount extends QueuedCount {
  /** The earliest `dueSince` of these Jobs, if they are due. */
  readonly dueSince?: Instant | undefined;
  /** Set for Jobs that are still requests from SQL. They do not count against the limit. */
  readonly requested?: "counted" | "estimated" | undefined;
}

/** The failed Jobs of a schedule, or the other ones of a handler in one namespace. */
export interface IndexedFailureGroup {
  /** The `failureGroupOf` of its Jobs. */
  readonly storeKey: string;
  /** Only the store interprets it. */
  readonly indexKey: string;
}

/** What the retention sweep needs. Processes with the same `settings` share its positions. */
export interface SweepStore {
  /** Examines the next Jobs by creation time. Undefined if there are none. */
  examine(query: SweepQuery): Promise<SweepPage | undefined>;
  positions(settings: string): Promise<readonly SweepPosition[]>;
  /** Also deletes the positions of any settings whose sweep began before `keptSince`. */
  save(settings: string, position: SweepPosition, keptSince: Instant): Promise<void>;
}

export interface SweepQuery {
  readonly status: "succeeded" | "failed" | "cancelled";
  /** The retention of that status. Only older Jobs are examined. */
  readonly keepMs: number;
  /** A creation time, exclusive. */
  readonly after: Instant;
  /** A page ends with all Jobs of one creation time, so it can exceed this. */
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
  /** The Jobs of one status, or the history of schedules. */
  readonly subject: SweepQuery["status"] | "history";
  readonly startedAt: Instant;
  /** What was created up to then has been examined. */
  readonly throughAt: Instant;
}

/**
 * Each entry point of the CommonJS build has its own copy of this module, so the symbol is global.
 * Raise its number when a released member changes, because a store can come from another version.
 */
export const INTERNAL: unique symbol = Symbol.for("@mesh/scheduler/internal.1");

export const internalOf = (store: Store): Partial<InternalStore> =>
  Reflect.get(store, INTERNAL) ?? {};

/** Those of the Jobs that background work can write without waiting for a transaction. */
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
 * The items in batches whose Jobs can be loaded together, however large they are. Without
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
  /** How soon a blocked queue is due again, where the end of an attempt sends no notification. */
  readonly pollMs: number;
}

export interface ClaimMethods extends Required<Pick<Store, "claimJobs" | "reserveJobs">> {
  /** When the next Job of these handlers is due, and not blocked as far as the last claim saw. */
  nextDueAt(works: readonly string[]): Promise<Instant | undefined>;
}
