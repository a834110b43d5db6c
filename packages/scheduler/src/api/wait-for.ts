import type { Instant } from "@mesh/input";
import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import { rangeError, StoreError, unknownJob } from "../errors/errors.ts";
import { type JobDetails, jobDetails } from "../inspect/views.ts";
import { type UnreadView, unreadView } from "../inspect/wait-views.ts";
import type { JobId } from "../model/enqueued-job.ts";
import { isInHandler } from "../model/handler-frame.ts";
import { type JobKey, type JobRecord, keyText } from "../model/records.ts";
import { MAX_TIMER_MS } from "../runtime/clock.ts";
import type { Runtime } from "../runtime/context.ts";
import { type Loop, startLoop } from "../runtime/loop.ts";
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
   * stops. All waits share one poll, every 10 to 200 ms. The id that `enqueue` returns types the
   * result; for any other id, write `waitFor<Result>(id)`. The first call from a handler emits a
   * `worker.warning`, if its async stack trace reaches that handler.
   */
  waitFor<Result = unknown>(
    jobId: JobId<Result>,
    options?: WaitOptions,
  ): Promise<FinishedJob<Result>>;
}

export const DEFAULT_WAIT_SECONDS = 60;
const POLL_MS = { first: 10, last: 200 };
/** How long a wait can outlast its timeout, so that it reads its Job at least once. */
const FIRST_READ_MS = 1_000;

interface Waiter {
  readonly key: JobKey;
  readonly since: number;
  settle(outcome: Promise<JobDetails>): void;
  /** Called after each poll that has read its Job. */
  onRead(): void;
}

/** All waits of a scheduler share one poll, which slows down as the youngest of them ages. */
export function jobWaiter(ready: () => Promise<Runtime>): WaitCalls & { close(): void } {
  const waiters = new Set<Waiter>();
  let loop: Loop | undefined;
  const checkCaller = handlerWarning();
  const poll = async (runtime: Runtime): Promise<Instant> => {
    const { store } = runtime;
    const asked = [...waiters];
    const keys = [...new Map(asked.map(({ key }) => [keyText(key), key])).values()];
    const open = new Set((await store.jobData.unfinished(keys)).map(keyText));
    const ended = keys.filter((key) => !open.has(keyText(key)));
    const found = ended.length === 0 ? [] : await store.mailbox.loadJobs(ended);
    const finished = new Map<string, { readonly record: JobRecord; readonly view: UnreadView }>();
    for (const job of found) {
      const { record } = job;
      if (!isTerminalJob(record.status as JobStatus)) open.add(keyText(record));
      else finished.set(keyText(record), { record, view: await unreadView(store, job) });
    }
    for (const { key, settle } of asked.filter((waiter) => !open.has(keyText(waiter.key)))) {
      const job = finished.get(keyText(key));
      if (job === undefined) settle(Promise.reject(unknownJob(key)));
      else settle(Promise.resolve().then(() => ({ ...jobDetails(job.record), ...job.view })));
    }
    for (const { onRead } of asked) onRead();
    const ageMs = performance.now() - ([...waiters].at(-1)?.since ?? 0);
    return (
      store.now() + Math.min(POLL_MS.first + Math.max(ageMs / 5, waiters.size / 10), POLL_MS.last)
    );
  };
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
          if (waiters.size > 0) return;
          void loop?.stop();
          loop = undefined;
        };
        let wasRead = false;
        let timer: NodeJS.Timeout | undefined;
        const onRead = (): void => {
          wasRead = true;
        };
        const waiter = { key, since: performance.now(), settle, onRead };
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
            loop?.wake();
          }
        };
        countDown(durationMs(timeoutSeconds));
        signal?.addEventListener("abort", abort);
        waiters.add(waiter);
        loop ??= startLoop(runtime, () => poll(runtime));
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
