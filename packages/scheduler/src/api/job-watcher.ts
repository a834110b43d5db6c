// Tells the callers of `waitFor` and `watch` when their Jobs change. A Job is checked when a
// subscriber is added, which also flags it. After that the store announces its changes, and a poll
// covers only what it cannot announce: see docs/internals/waits.md.

import type { Instant } from "@mesh/input";
import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import { type UnreadView, unreadView } from "../inspect/wait-views.ts";
import { byKeyText, type JobKey, type JobRecord, keyText } from "../model/records.ts";
import { type Cancel, systemClock } from "../runtime/clock.ts";
import type { Runtime } from "../runtime/context.ts";
import { startLoop } from "../runtime/loop.ts";
import type { ChangeListener } from "../stores/job-changes.ts";
import type { InternalStore } from "../stores/store.ts";

/** Where no notification can arrive, the poll interval grows with the age of the youngest wait. */
export const POLL_MS = { first: 10, last: 200 };
/** The interval of the poll that finds a lost notification. */
const LOST_POLL_MS = 10_000;
/** How often in a row a locked Job is tried, as while it is claimed. Each poll then tries again. */
const FLAG_TRIES = 4;

/** Waits for the end of a Job. */
export interface Waiter {
  readonly key: JobKey;
  /** False if it only reads its Job once. */
  readonly canWait: boolean;
  /** Called with the finished Job, or with undefined if there is no such Job. */
  onEnd(job: EndedJob | undefined): void;
  /** Called after each check of its Job. */
  onRead(): void;
}

export interface EndedJob {
  readonly record: JobRecord;
  readonly view: UnreadView;
}

/** Waits for any change of a Job's stream, and reads it itself. */
export interface Reader {
  readonly key: JobKey;
  /** Called after the first check of its Job, and whenever the stream may have changed. */
  onChange(): void;
}

export interface Subscription {
  /** Checks the Job as if the subscriber were new. */
  recheck(): void;
  leave(): void;
}

export interface JobWatcher {
  subscribe(runtime: Runtime, subscriber: Waiter | Reader): Subscription;
}

/** A scheduler's subscribers share one loop, which ends with the last. */
export function jobWatcher(): JobWatcher {
  let current: Subscribers | undefined;
  return {
    subscribe(runtime, subscriber) {
      current ??= startWatching(runtime, () => {
        current = undefined;
      });
      const own = current;
      own.add(subscriber);
      return { recheck: () => own.add(subscriber), leave: () => own.remove(subscriber) };
    },
  };
}

interface Subscribers {
  add(subscriber: Waiter | Reader): void;
  remove(subscriber: Waiter | Reader): void;
}

interface WatchedJob {
  readonly key: JobKey;
  readonly waiters: Set<Waiter>;
  /** Each with the digest of the stream at its last check, or null before the first. */
  readonly readers: Map<Reader, string | undefined | null>;
  /** Whether the writes of the Job send notifications. */
  isFlagged: boolean;
  flagTries: number;
  cancelRecheck?: Cancel;
}

function startWatching(runtime: Runtime, onStop: () => void): Subscribers {
  const { store } = runtime;
  const { flags, isListening, onOwn, onRemote } = store.jobChanges;
  const jobs = new Map<string, WatchedJob>();
  const unread = new Set<WatchedJob>();
  const ended = new Set<WatchedJob>();
  const unflagged = new Set<WatchedJob>();
  let addedAt = systemClock.elapsed();
  /** When all Jobs were last polled, and when the unflagged ones were. */
  const polledAt = { all: addedAt, unflagged: addedAt };
  /** Whether a change may have been missed since the last poll. */
  let isPollDue = false;
  const onChange: ChangeListener = (change, keys) => {
    isPollDue ||= keys === undefined;
    for (const job of keys?.flatMap((key) => jobs.get(key) ?? []) ?? []) {
      if (change === "ended") ended.add(job);
      for (const reader of job.readers.keys()) reader.onChange();
    }
    if (isPollDue || ended.size > 0) loop.wake();
  };
  const leaveOwn = onOwn(onChange);
  // Listening can take a connection, so it otherwise begins only once a Job is found unfinished.
  let leaveRemote = isListening() ? onRemote(onChange) : undefined;

  // A poll of many Jobs is expensive, so their number also lengthens the interval.
  const leastMs = (count: number): number => Math.min(Math.floor(count / 10), POLL_MS.last);
  const soonAfter = (at: number, count: number): number =>
    at + Math.min(POLL_MS.first + Math.max((at - addedAt) / 5, leastMs(count)), POLL_MS.last);
  const nextFullPollAt = (): number => {
    if (isPollDue) return polledAt.all + leastMs(jobs.size);
    if (!isListening()) return soonAfter(polledAt.all, jobs.size);
    return flags ? polledAt.all + LOST_POLL_MS : Infinity;
  };
  const nextUnflaggedPollAt = (): number =>
    unflagged.size > 0 && isListening() ? soonAfter(polledAt.unflagged, unflagged.size) : Infinity;

  const isWatched = (job: WatchedJob): boolean => jobs.get(keyText(job.key)) === job;
  const checkSoon = (job: WatchedJob): void => {
    unread.add(job);
    loop.wake();
  };
  const setFlagged = (job: WatchedJob, isFlagged: boolean): void => {
    if (!flags || !isWatched(job)) return;
    if (unflagged.size === 0) polledAt.unflagged = systemClock.elapsed();
    if (isFlagged) unflagged.delete(job);
    else unflagged.add(job);
    // A write of progress takes no lock, so one that is under way has not seen the flag.
    if (isFlagged && !job.isFlagged && job.readers.size > 0) {
      job.cancelRecheck?.();
      job.cancelRecheck = systemClock.after(POLL_MS.last, () => checkSoon(job));
    }
    job.isFlagged = isFlagged;
  };
  const check = async (asked: readonly WatchedJob[], verifiesFlags: boolean): Promise<void> => {
    const waiters = asked.flatMap((job) => [...job.waiters]);
    const setsFlags = verifiesFlags || asked.some((job) => !job.isFlagged && canWait(job));
    const rows = setsFlags ? await flags?.set(keysOf(asked)) : undefined;
    const open = rows && byKeyText(rows);
    for (const job of flags ? asked : []) {
      const found = open?.get(keyText(job.key));
      setFlagged(job, open ? found?.isFlagged === true : job.isFlagged);
      if (found?.isFlagged === false && ++job.flagTries < FLAG_TRIES && isWatched(job))
        unread.add(job);
    }
    const awaited = asked.filter((job) => job.waiters.size > 0);
    const finished = open
      ? awaited.filter(({ key }) => !open.get(keyText(key))?.isUnfinished)
      : await finishedAmong(store, awaited);
    await Promise.all([notifyWaiters(store, finished), notifyReaders(store, asked)]);
    for (const { onRead } of waiters) onRead();
  };
  const pass = async (): Promise<Instant> => {
    const isFull = systemClock.elapsed() >= nextFullPollAt();
    const hasUnflagged = isFull || systemClock.elapsed() >= nextUnflaggedPollAt();
    const due = isFull ? jobs.values() : hasUnflagged ? unread.union(unflagged) : unread;
    const asked = [...due].filter((job) => !ended.has(job) || job.readers.size > 0);
    const announced = [...ended];
    // If such a Job is found unfinished, it may be a new one with the same id.
    for (const job of announced) setFlagged(job, false);
    for (const job of asked) unread.delete(job);
    ended.clear();
    if (isFull) isPollDue = false;
    try {
      await Promise.all([
        notifyWaiters(store, announced),
        // A crash of the server can lose a flag.
        asked.length > 0 && check(asked, isFull && isListening() && asked.some(canWait)),
      ]);
    } catch (error) {
      isPollDue = true;
      throw error;
    }
    if (isFull) polledAt.all = systemClock.elapsed();
    if (hasUnflagged) polledAt.unflagged = systemClock.elapsed();
    if (jobs.size > 0 && leaveRemote === undefined) {
      isPollDue ||= isListening();
      leaveRemote = onRemote(onChange);
    }
    const nextAt = Math.min(nextFullPollAt(), nextUnflaggedPollAt());
    return store.now() + (unread.size > 0 ? 0 : Math.ceil(nextAt - systemClock.elapsed()));
  };
  const loop = startLoop(runtime, pass);
  return {
    add(subscriber) {
      const { key } = subscriber;
      const job = jobs.getOrInsertComputed(keyText(key), () => ({
        key,
        waiters: new Set(),
        readers: new Map(),
        isFlagged: false,
        flagTries: 0,
      }));
      if ("onEnd" in subscriber) job.waiters.add(subscriber);
      else job.readers.set(subscriber, null);
      addedAt = systemClock.elapsed();
      checkSoon(job);
    },
    remove(subscriber) {
      const job = jobs.get(keyText(subscriber.key));
      if (job === undefined) return;
      if ("onEnd" in subscriber) job.waiters.delete(subscriber);
      else job.readers.delete(subscriber);
      if (job.waiters.size + job.readers.size > 0) return;
      job.cancelRecheck?.();
      jobs.delete(keyText(job.key));
      for (const set of [unread, ended, unflagged]) set.delete(job);
      if (jobs.size > 0) return;
      void loop.stop();
      leaveOwn();
      leaveRemote?.();
      onStop();
    },
  };
}

const keysOf = (jobs: readonly WatchedJob[]): readonly JobKey[] => jobs.map(({ key }) => key);

const canWait = ({ waiters, readers }: WatchedJob): boolean =>
  readers.size > 0 || waiters.values().some((waiter) => waiter.canWait);

async function finishedAmong(
  store: InternalStore,
  jobs: readonly WatchedJob[],
): Promise<readonly WatchedJob[]> {
  if (jobs.length === 0) return [];
  const finished = new Set(await store.jobData.finished(keysOf(jobs)));
  return jobs.filter(({ key }) => finished.has(key));
}

/** Loads the Jobs, and tells the waiters of those that have finished or do not exist. */
async function notifyWaiters(store: InternalStore, jobs: readonly WatchedJob[]): Promise<void> {
  const awaited = jobs.filter((job) => job.waiters.size > 0);
  if (awaited.length === 0) return;
  // A waiter that is added during the read may be for a new Job with the same id.
  const waiters = awaited.flatMap((job) => [...job.waiters]);
  const unfinished = new Set<string>();
  const finished = new Map<string, EndedJob>();
  for (const job of await store.mailbox.loadJobs(keysOf(awaited))) {
    const { record } = job;
    if (!isTerminalJob(record.status as JobStatus)) unfinished.add(keyText(record));
    else finished.set(keyText(record), { record, view: await unreadView(store, job) });
  }
  for (const { key, onEnd } of waiters) {
    if (!unfinished.has(keyText(key))) onEnd(finished.get(keyText(key)));
  }
}

/** Tells the readers whose streams have changed since their last check. */
async function notifyReaders(store: InternalStore, jobs: readonly WatchedJob[]): Promise<void> {
  const read = jobs.filter((job) => job.readers.size > 0);
  if (read.length === 0) return;
  const digests = await store.streams.digests(keysOf(read));
  for (const { key, readers } of read) {
    const digest = digests.get(keyText(key));
    for (const [reader, known] of readers) {
      readers.set(reader, digest);
      if (digest !== known) reader.onChange();
    }
  }
}
