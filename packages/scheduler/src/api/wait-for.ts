import { rangeError, StoreError, unknownJob } from "../errors/errors.ts";
import { type JobDetails, jobDetails } from "../inspect/views.ts";
import type { UnreadView } from "../inspect/wait-views.ts";
import type { JobId } from "../model/enqueued-job.ts";
import { isInHandler } from "../model/handler-frame.ts";
import { MAX_TIMER_MS } from "../runtime/clock.ts";
import type { Runtime } from "../runtime/context.ts";
import { durationMs } from "../validation/durations.ts";
import { type InNamespace, jobKey } from "./arguments.ts";
import { type JobWatcher, POLL_MS, type Waiter } from "./job-watcher.ts";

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
/** How long a wait can outlast its timeout, so that it reads its Job at least once. */
const FIRST_READ_MS = 1_000;

/** Implements `waitFor`. `close` ends the open waits. */
export function jobWaiter(
  ready: () => Promise<Runtime>,
  watcher: JobWatcher,
): WaitCalls & { close(): void } {
  const closers = new Set<() => void>();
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
        const settle = (outcome: () => JobDetails): void => {
          if (!closers.delete(close)) return;
          clearTimeout(timer);
          signal?.removeEventListener("abort", abort);
          resolve(Promise.try(outcome) as Promise<FinishedJob<Result>>);
          subscription.leave();
        };
        const fail = (error: unknown): void =>
          settle(() => {
            throw error;
          });
        const close = (): void => fail(stoppedDuring("waitFor", id));
        const abort = (): void => fail(signal?.reason);
        const timeOut = (): void => fail(waitTimeout(id, timeoutSeconds));
        let wasRead = false;
        let timer: NodeJS.Timeout | undefined;
        const waiter: Waiter = {
          key,
          canWait: durationMs(timeoutSeconds) > 0,
          onEnd(job) {
            if (job === undefined) fail(unknownJob(key));
            else settle(() => ({ ...jobDetails(job.record), ...job.view }));
          },
          onRead() {
            wasRead = true;
          },
        };
        const subscription = watcher.subscribe(runtime, waiter);
        const countDown = (leftMs: number): void => {
          if (leftMs > 0) {
            timer = setTimeout(
              () => countDown(leftMs - MAX_TIMER_MS),
              Math.min(leftMs, MAX_TIMER_MS),
            );
            return;
          }
          // A last read keeps a lost notification from causing a timeout.
          waiter.onRead = timeOut;
          timer = setTimeout(timeOut, wasRead ? POLL_MS.last : FIRST_READ_MS);
          if (wasRead) subscription.recheck();
        };
        countDown(durationMs(timeoutSeconds));
        signal?.addEventListener("abort", abort);
        closers.add(close);
      });
    },
    close() {
      for (const close of closers) close();
    },
  };
}

export const stoppedDuring = (call: "waitFor" | "watch", id: string): Error =>
  new StoreError(
    "notOpen",
    `the scheduler stopped while ${call === "watch" ? "watching" : "waiting for"} ${id}`,
    `call ${call} again; the Job is unaffected`,
  );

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
