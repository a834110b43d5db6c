import type { Instant } from "@mesh/input";
import { resolveDependencies, startResolver } from "../jobs/dependencies.ts";
import { EXPIRY_LAG_MS, passTime } from "../jobs/maintenance.ts";
import type { SchedulerEvent } from "../model/events.ts";
import type { Handler } from "../model/handler.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import { waitAtMost } from "../runtime/clock.ts";
import type { Runtime } from "../runtime/context.ts";
import { decideDue } from "../schedules/tick.ts";
import { durationMs } from "../validation/durations.ts";
import { enlist } from "../worker/presence.ts";
import type { Worker } from "../worker/worker.ts";
import { GRACE_SECONDS, startEnlisted, withinGrace, workerOptions } from "./background.ts";
import { nextStartAt, nextWorkAt } from "./next-due.ts";
import type { SchedulerOptions } from "./options.ts";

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
   * time. It is not enumerable, so `{ ...result }` does not copy it.
   */
  readonly nextDueAt?: Date | undefined;
}

/** Adds `nextDueAt` so that the result stays deeply equal to what released programs expect. */
export function withNextDueAt(result: RunDueResult, at: Instant | undefined): RunDueResult {
  if (at === undefined) return result;
  const nextDueAt = new Date(at);
  return Object.defineProperties(result, {
    nextDueAt: { value: nextDueAt },
    toJSON: { value: () => ({ ...result, nextDueAt }) },
  });
}

export interface DueRunner {
  /** Runs one `runDue` call, once `turn` has resolved. */
  run(turn: Promise<void>, settings: RunDueOptions): Promise<RunDueResult>;
  /** Ends the calls in progress, and waits for them within the drain and the grace period. */
  stop(drainMs: number): Promise<unknown>;
}

interface DueCall {
  isStopped: boolean;
  worker?: Worker;
}

export function dueRunner(
  { store }: Runtime,
  open: () => Promise<Runtime>,
  handlers: ReadonlyMap<string, Handler>,
  options: Pick<SchedulerOptions, "leaseSeconds" | "graceSeconds">,
): DueRunner {
  const { graceSeconds = GRACE_SECONDS } = options;
  const calls = new Map<DueCall, Promise<RunDueResult>>();
  /** Returns `undefined` if the call is stopped before its worker starts. */
  const work = async (call: DueCall, { concurrency = 10, maxSeconds }: RunDueOptions) => {
    if (call.isStopped) return undefined;
    const ready = await open();
    if (call.isStopped) return undefined;
    const own = workerOptions(ready, handlers, { ...options, concurrency });
    const leave = await enlist(ready, own);
    if (call.isStopped) return leave().then(() => undefined);
    const worker = inNeutralContext(() => startEnlisted(ready, own));
    call.worker = worker;
    try {
      return await runUntilIdle(ready, worker, maxSeconds);
    } finally {
      await withinGrace(worker.stop(0), graceSeconds);
    }
  };
  return {
    run(turn, settings) {
      const call: DueCall = { isStopped: false };
      const result = turn
        .then(() => work(call, settings))
        .then((found) => found ?? withNextDueAt({ count: 0, timedOut: false }, store.now()))
        .finally(() => calls.delete(call));
      calls.set(call, result);
      return result;
    },
    stop(drainMs) {
      const ends = Array.from(calls, ([call, result]) => {
        call.isStopped = true;
        // The caller of `runDue` gets its error.
        return Promise.all([call.worker?.stop(drainMs), result.catch(() => undefined)]);
      });
      return withinGrace(Promise.all(ends), graceSeconds + drainMs / 1000);
    },
  };
}

const PASS_MS = 1_000;
/** A deadline or a lost lease ends an attempt or a Job without this worker starting anything. */
const ENDINGS: readonly SchedulerEvent["type"][] = ["job.failed", "job.cancelled", "job.retried"];

/** Decides due schedules and runs Jobs until none may start. The caller stops the worker. */
async function runUntilIdle(
  runtime: Runtime,
  worker: Worker,
  maxSeconds = Infinity,
): Promise<RunDueResult> {
  const { now } = runtime.store;
  if (maxSeconds <= 0) return withNextDueAt({ count: 0, timedOut: true }, now());
  let isOver = false;
  let schedulesAt: Instant | undefined;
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
    const wakes = [schedulesAt, await passTime(runtime, EXPIRY_LAG_MS)];
    const hasMore = (await resolveDependencies(runtime)) === "more";
    return hasMore || wakes.some((at) => at !== undefined && at <= now());
  };
  const work = async (): Promise<void> => {
    while (!isOver) {
      const before = progress();
      const hasMore = await pass();
      const claimedAt = now();
      await idle();
      if (isOver || worker.isStopped()) break;
      // The end of a run can make its schedule due again.
      if (hasMore || progress() > before) continue;
      const jobsAt = await nextStartAt(runtime.store, worker.reports(), claimedAt);
      const at = await nextWorkAt(runtime, { jobsAt, schedulesAt });
      // The worker may have started a Job during these reads.
      if (progress() > before) continue;
      next = { at };
      break;
    }
    isOver = true;
    await resolver.stop();
  };
  /** What becomes due while a long Job runs does not wait for its end. */
  const idle = async (): Promise<void> => {
    let isIdle = false;
    const done = worker.idle().finally(() => {
      isIdle = true;
    });
    for (;;) {
      await waitAtMost(done, PASS_MS);
      if (isIdle || isOver) return;
      if (worker.isStopped()) return done;
      await pass();
      worker.wake();
    }
  };
  const resolver = startResolver(runtime, {
    rotation: worker.rotation,
    onProgress: () => worker.wake(),
  });
  runtime.watchers.add(countEnding);
  try {
    await waitAtMost(work(), durationMs(maxSeconds));
    const result = { count: worker.countStarted(), timedOut: !isOver };
    return withNextDueAt(result, next === undefined ? now() : next.at);
  } finally {
    isOver = true;
    runtime.watchers.delete(countEnding);
    void resolver.stop();
  }
}
