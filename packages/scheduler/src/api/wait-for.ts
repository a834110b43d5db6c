import type { Instant } from "@mesh/input";
import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import { rangeError, StoreError, unknownJob } from "../errors/errors.ts";
import { type JobDetails, jobDetails } from "../inspect/views.ts";
import { type UnreadView, unreadView } from "../inspect/wait-views.ts";
import type { JobId } from "../model/enqueued-job.ts";
import { isInHandler } from "../model/handler-frame.ts";
import { byKeyText, type JobKey, type JobRecord, keyText } from "../model/records.ts";
import { MAX_TIMER_MS, systemClock } from "../runtime/clock.ts";
import type { Runtime } from "../runtime/context.ts";
import { startLoop } from "../runtime/loop.ts";
import type { EndListener, UnfinishedJob } from "../stores/ends.ts";
import type { InternalStore } from "../stores/store.ts";
import { durationMs } from "../validation/durations.ts";
import { type InNamespace, jobKey } from "./arguments.ts";

/** The options of `waitFor`. */
export interface WaitOptions extends InNamespace {
  /** 60 by default. With 0 or less, the Job is read once. */
  readonly timeoutSeconds?: number | undefined;
  /** Ends the wait, but not the Job. */
  readonly signal?: AbortSignal | undefined;
}

/** A Job that has succeeded, failed or been cancelled. */
export interface FinishedJob<Result = unknown> extends JobDetails, UnreadView {
  readonly result?: Result | undefined;
}

export interface WaitCalls {
  /**
   * Resolves when the Job has finished in any way and in any process. It rejects with `timeout`,
   * with `notFound` if the Job does not exist or is deleted, and with `notOpen` if this scheduler
   * stops. The id that `enqueue` returns types the result; for any other id, write
   * `waitFor<Result>(id)`. The first call from a handler emits a `worker.warning`, if its async
   * stack trace reaches that handler.
   */
  waitFor<Result = unknown>(
    jobId: JobId<Result>,
    options?: WaitOptions,
  ): Promise<FinishedJob<Result>>;
}

export const DEFAULT_WAIT_SECONDS = 60;
/** The poll interval grows with the age of the youngest wait. With notifications it is `last`. */
const POLL_MS = { first: 10, last: 200 };
/** How long a wait can outlast its timeout, so that it reads its Job at least once. */
const FIRST_READ_MS = 1_000;
/** How often in a row a locked Job is tried, as while it is claimed. Each poll then tries again. */
const FLAG_TRIES = 4;

interface Waiter {
  readonly key: JobKey;
  /** False if it only reads its Job once. */
  readonly canWait: boolean;
  settle(outcome: Promise<JobDetails>): void;
  /** Called after each read of its Job. */
  onRead(): void;
}

/** Implements `waitFor`. A scheduler's open waits share one `Watch`, which ends with the last. */
export function jobWaiter(ready: () => Promise<Runtime>): WaitCalls & { close(): void } {
  const waiters = new Set<Waiter>();
  let watch: Watch | undefined;
  const checkCaller = handlerWarning();
  return {
    async waitFor<Result>(id: string, options?: WaitOptions): Promise<FinishedJob<Result>> {
      const key = jobKey("waitFor", id, options);
      const { timeoutSeconds = DEFAULT_WAIT_SECONDS, signal } = options ?? {};
      const warn = checkCaller(id);
      const runtime = await ready();
      warn?.(runtime);
      signal?.throwIfAborted();
      return new Promise((resolve) => {
        const settle: Waiter["settle"] = (outcome) => {
          if (!waiters.delete(waiter)) return void outcome.catch(() => undefined);
          clearTimeout(timer);
          signal?.removeEventListener("abort", abort);
          resolve(outcome as Promise<FinishedJob<Result>>);
          watch?.remove(waiter);
          if (waiters.size > 0) return;
          watch?.stop();
          watch = undefined;
        };
        let wasRead = false;
        let timer: NodeJS.Timeout | undefined;
        const onRead = (): void => {
          wasRead = true;
        };
        const waiter = { key, canWait: durationMs(timeoutSeconds) > 0, settle, onRead };
        const abort = (): void => settle(Promise.reject(signal?.reason));
        const timeOut = (): void => settle(Promise.reject(waitTimeout(id, timeoutSeconds)));
        const countDown = (leftMs: number): void => {
          if (leftMs > 0) {
            timer = setTimeout(
              () => countDown(leftMs - MAX_TIMER_MS),
              Math.min(leftMs, MAX_TIMER_MS),
            );
          } else if (wasRead) {
            timeOut();
          } else {
            waiter.onRead = timeOut;
            timer = setTimeout(timeOut, FIRST_READ_MS);
          }
        };
        countDown(durationMs(timeoutSeconds));
        signal?.addEventListener("abort", abort);
        waiters.add(waiter);
        watch ??= startWatch(runtime);
        watch.add(waiter);
      });
    },
    close() {
      for (const { key, settle } of waiters) {
        const reason = `the scheduler stopped while waiting for ${key.id}`;
        settle(
          Promise.reject(
            new StoreError("notOpen", reason, "call waitFor again; the Job is unaffected"),
          ),
        );
      }
    },
  };
}

/** Reads the Jobs of waiters, and settles each waiter when its Job has ended. */
interface Watch {
  add(waiter: Waiter): void;
  remove(waiter: Waiter): void;
  stop(): void;
}

interface WatchedJob {
  readonly key: JobKey;
  readonly waiters: Set<Waiter>;
  /** Whether the write that ends the Job sends a notification. */
  isFlagged: boolean;
  flagTries: number;
}

/**
 * A Job is read when a waiter is added, which also flags it, and again when the store announces its
 * end. A poll of all Jobs finds the ends that are not announced.
 */
function startWatch(runtime: Runtime): Watch {
  const { store } = runtime;
  const { ends } = store;
  const jobs = new Map<string, WatchedJob>();
  const unread = new Set<WatchedJob>();
  const announced = new Set<WatchedJob>();
  let addedAt = systemClock.elapsed();
  let polledAt = addedAt;
  /** Whether an end may have been missed since the last poll. */
  let isPollDue = false;
  /** Whether the end of every Job that was read will be announced. */
  let areAllFlagged = true;
  const onEnd: EndListener = (keys) => {
    isPollDue ||= keys === undefined;
    for (const job of keys?.flatMap((key) => jobs.get(key) ?? []) ?? []) announced.add(job);
    if (isPollDue || announced.size > 0) loop.wake();
  };
  const leaveOwn = ends.onOwnEnd(onEnd);
  // Listening can take a connection, so it otherwise begins only once a Job is found unfinished.
  let leaveRemote = ends.isListening() ? ends.onRemoteEnd(onEnd) : undefined;
  const nextPollAt = (): number => {
    // A poll of many Jobs is expensive, so their number also lengthens the interval.
    const leastMs = Math.floor(jobs.size / 10);
    const isNotified = areAllFlagged && ends.isListening();
    const agedMs = POLL_MS.first + Math.max((polledAt - addedAt) / 5, leastMs);
    return polledAt + Math.min(isPollDue ? leastMs : isNotified ? Infinity : agedMs, POLL_MS.last);
  };
  const check = async (asked: readonly WatchedJob[]): Promise<void> => {
    const waiters = asked.flatMap((job) => [...job.waiters]);
    const keys = asked.map(({ key }) => key);
    const needsFlag = waiters.some(
      ({ key, canWait }) => canWait && !jobs.get(keyText(key))?.isFlagged,
    );
    const flagged = needsFlag ? await ends.flag(keys) : undefined;
    const unfinished = byKeyText<UnfinishedJob>(flagged ?? (await store.jobData.unfinished(keys)));
    const ended: WatchedJob[] = [];
    for (const job of asked) {
      const found = unfinished.get(keyText(job.key));
      if (found === undefined) ended.push(job);
      else if (found.isFlagged) job.isFlagged = true;
      else if (flagged !== undefined && ++job.flagTries < FLAG_TRIES) unread.add(job);
      else areAllFlagged &&= job.isFlagged;
    }
    await settleEnded(store, ended);
    for (const { onRead } of waiters) onRead();
  };
  const pass = async (): Promise<Instant> => {
    const isPoll = systemClock.elapsed() >= nextPollAt();
    const ended = [...announced];
    const asked = [...(isPoll ? jobs.values() : unread)].filter((job) => !announced.has(job));
    for (const job of asked) unread.delete(job);
    announced.clear();
    if (isPoll) [isPollDue, areAllFlagged] = [false, true];
    try {
      await Promise.all([settleEnded(store, ended), asked.length > 0 && check(asked)]);
    } catch (error) {
      isPollDue = true;
      throw error;
    }
    if (isPoll) polledAt = systemClock.elapsed();
    if (jobs.size > 0) leaveRemote ??= ends.onRemoteEnd(onEnd);
    return store.now() + (unread.size > 0 ? 0 : Math.ceil(nextPollAt() - systemClock.elapsed()));
  };
  const loop = startLoop(runtime, pass);
  return {
    add(waiter) {
      const { key } = waiter;
      const job = jobs.getOrInsertComputed(keyText(key), () => ({
        key,
        waiters: new Set(),
        isFlagged: false,
        flagTries: 0,
      }));
      job.waiters.add(waiter);
      unread.add(job);
      addedAt = systemClock.elapsed();
      loop.wake();
    },
    remove(waiter) {
      const job = jobs.get(keyText(waiter.key));
      if (!job?.waiters.delete(waiter) || job.waiters.size > 0) return;
      jobs.delete(keyText(job.key));
      unread.delete(job);
      announced.delete(job);
    },
    stop() {
      void loop.stop();
      leaveOwn();
      leaveRemote?.();
    },
  };
}

/** Loads the Jobs, and settles the waiters of those that have finished or do not exist. */
async function settleEnded(store: InternalStore, jobs: readonly WatchedJob[]): Promise<void> {
  if (jobs.length === 0) return;
  // A waiter that is added during the read may be for a new Job with the same id.
  const waiters = jobs.flatMap((job) => [...job.waiters]);
  const unfinished = new Set<string>();
  const finished = new Map<string, { readonly record: JobRecord; readonly view: UnreadView }>();
  for (const job of await store.mailbox.loadJobs(jobs.map(({ key }) => key))) {
    const { record } = job;
    if (!isTerminalJob(record.status as JobStatus)) unfinished.add(keyText(record));
    else finished.set(keyText(record), { record, view: await unreadView(store, job) });
  }
  for (const { key, settle } of waiters.filter(({ key }) => !unfinished.has(keyText(key)))) {
    const job = finished.get(keyText(key));
    if (job === undefined) settle(Promise.reject(unknownJob(key)));
    else settle(Promise.resolve().then(() => ({ ...jobDetails(job.record), ...job.view })));
  }
}

/**
 * Returns a check for `waitFor` to call before its first `await`. For the first call from a
 * handler, the check returns a function that warns.
 */
export function handlerWarning(): (id: string) => ((runtime: Runtime) => void) | undefined {
  let hasWarned = false;
  return (id) => {
    if (hasWarned || !isInHandler()) return undefined;
    hasWarned = true;
    const message =
      `waitFor holds a slot inside a handler while it waits for ${id}, and a worker whose slots ` +
      "all wait runs nothing: use children from the handler's context, which frees the slot";
    return ({ emit, store }) =>
      emit({ type: "worker.warning", code: "waitForInHandler", at: store.now(), message });
  };
}

export const waitTimeout = (id: string, seconds: number): Error =>
  rangeError(
    "timeout",
    `${id} has not finished after ${durationMs(seconds) / 1000} s: wait again, or ask whyJob`,
  );
