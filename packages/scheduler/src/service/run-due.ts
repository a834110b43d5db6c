import type { Instant } from "@mesh/input";
import { EXPIRY_LAG_MS, passTime } from "../jobs/maintenance.ts";
import { LOCKED_POLL_MS, resolveDependencies, startResolver } from "../jobs/resolver.ts";
import type { SchedulerEvent } from "../model/events.ts";
import { waitAtMost } from "../runtime/clock.ts";
import type { Runtime } from "../runtime/context.ts";
import { decideDue } from "../schedules/tick.ts";
import { durationMs } from "../validation/durations.ts";
import type { Worker } from "../worker/worker.ts";
import { withinGrace } from "./background.ts";
import { nextStartAt, nextWorkAt } from "./next-due.ts";

/** The options of `runDue`. */
export interface RunDueOptions {
  /** After this long, signals are aborted as in `stop()`. Unlimited by default. */
  readonly maxSeconds?: number | undefined;
  /** 10 by default. */
  readonly concurrency?: number | undefined;
}

/** The result of `runDue`. */
export interface RunDueResult {
  /** The number of attempts that started. */
  readonly count: number;
  /** Whether `maxSeconds` ended the call. */
  readonly timedOut: boolean;
  /**
   * When to call `runDue` again: now if the call was cut short, and absent if nothing waits for a
   * time.
   */
  readonly nextDueAt?: Date | undefined;
}

export const withNextDueAt = (result: RunDueResult, at: Instant | undefined): RunDueResult =>
  at === undefined ? result : { ...result, nextDueAt: new Date(at) };

const PASS_MS = 1_000;
/** A deadline or a lost lease ends an attempt or a Job without this worker starting anything. */
const ENDINGS: readonly SchedulerEvent["type"][] = ["job.failed", "job.cancelled", "job.retried"];

interface RunLimits {
  readonly maxSeconds: number;
  readonly graceSeconds: number;
  /** The stop of the worker, if one has begun. The call waits for it, up to `maxSeconds`. */
  readonly stopping: () => Promise<void> | undefined;
}

/** Decides due schedules and runs Jobs until none may start, and then stops the worker. */
export async function runUntilIdle(
  runtime: Runtime,
  worker: Worker,
  { maxSeconds, graceSeconds, stopping }: RunLimits,
): Promise<RunDueResult> {
  const { now } = runtime.store;
  if (maxSeconds <= 0) {
    await withinGrace(worker.stop(0), graceSeconds);
    return withNextDueAt({ count: 0, timedOut: true }, now());
  }
  let timedOut = true;
  let schedulesAt: Instant | undefined;
  let waitsAt: Instant | undefined;
  /** Set only if the call was not cut short. */
  let next: { readonly at: Instant | undefined } | undefined;
  let endings = 0;
  const countEnding = ({ type }: SchedulerEvent): void => {
    if (ENDINGS.includes(type)) endings += 1;
  };
  const progress = (): number => worker.countStarted() + endings;
  /** Returns whether more is due at once. */
  const pass = async (): Promise<boolean> => {
    schedulesAt = await decideDue(runtime);
    if (worker.isStopped()) return false;
    const wakes = [schedulesAt, await passTime(runtime, EXPIRY_LAG_MS)];
    const { hasChanged, left } = await resolveDependencies(runtime);
    waitsAt = left && !hasChanged ? now() + LOCKED_POLL_MS : undefined;
    return hasChanged || wakes.some((at) => at !== undefined && at <= now());
  };
  const work = async (): Promise<void> => {
    while (!worker.isStopped()) {
      const before = progress();
      const hasMore = await pass();
      const claimedAt = now();
      await idle();
      if (worker.isStopped()) break;
      // The end of a run can make its schedule due again.
      if (hasMore || progress() > before) continue;
      const jobsAt = await nextStartAt(runtime.store, worker.reports(), claimedAt);
      const at = await nextWorkAt(runtime, { jobsAt, schedulesAt, waitsAt });
      // The worker may have started a Job during these reads.
      if (progress() > before) continue;
      next = { at };
      break;
    }
  };
  /** What becomes due while a long Job runs does not wait for its end. */
  const idle = async (): Promise<void> => {
    let isIdle = false;
    const done = worker.idle().finally(() => {
      isIdle = true;
    });
    for (;;) {
      await waitAtMost(done, PASS_MS);
      if (isIdle || worker.isStopped()) return done;
      await pass();
      worker.wake();
    }
  };
  const resolver = startResolver(runtime, {
    rotation: worker.rotation,
    onProgress: () => worker.wake(),
  });
  runtime.watchers.add(countEnding);
  const working = work()
    .finally(stopping)
    .then(() => {
      timedOut = false;
    });
  try {
    await waitAtMost(working, durationMs(maxSeconds));
    const result = { count: worker.countStarted(), timedOut };
    return withNextDueAt(result, next === undefined ? now() : next.at);
  } finally {
    runtime.watchers.delete(countEnding);
    // A pass can outlast `maxSeconds`, and must not query the store after this call.
    const ends = [worker.stop(0), resolver.stop(), working.catch(() => undefined)];
    await withinGrace(Promise.all(ends), graceSeconds);
  }
}
