import { resolveDependencies } from "../jobs/dependencies.ts";
import { passTime } from "../jobs/maintenance.ts";
import { waitAtMost } from "../runtime/clock.ts";
import type { Runtime } from "../runtime/context.ts";
import { decideDue } from "../schedules/tick.ts";
import type { Worker } from "./worker.ts";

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
}

/** Decides due schedules and runs Jobs until none may start. The caller stops the worker. */
export async function runUntilIdle(
  runtime: Runtime,
  worker: Worker,
  maxSeconds = Infinity,
): Promise<RunDueResult> {
  const { now } = runtime.store;
  let isOver = false;
  const work = async (): Promise<void> => {
    while (!isOver) {
      const before = worker.countStarted();
      const wakes = [await decideDue(runtime), await passTime(runtime)];
      const hasMore =
        (await resolveDependencies(runtime)) === "more" ||
        wakes.some((at) => at !== undefined && at <= now());
      await worker.idle();
      // The end of a run can make its schedule due again.
      isOver ||= worker.isStopped() || (!hasMore && worker.countStarted() === before);
    }
  };
  try {
    await waitAtMost(work(), maxSeconds * 1000);
    return { count: worker.countStarted(), timedOut: !isOver };
  } finally {
    isOver = true;
  }
}
