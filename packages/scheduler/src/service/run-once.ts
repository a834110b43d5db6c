import type { Instant } from "@mesh/input";
import { passTime } from "../jobs/maintenance.ts";
import { followAllNotices, resolveDependencies } from "../jobs/resolver.ts";
import { earliest } from "../model/collections.ts";
import type { SchedulerEvent } from "../model/events.ts";
import type { Handler } from "../model/handler.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import { isRealTime } from "../model/waits.ts";
import type { Clock } from "../runtime/clock.ts";
import type { Runtime } from "../runtime/context.ts";
import { decideDue } from "../schedules/tick.ts";
import { startWorker, type Worker } from "../worker/worker.ts";
import { nextStartAt } from "./next-due.ts";

/** A century, because nothing renews a lease while a test moves its clock. */
const LEASE_MS = 100 * 365 * 86_400_000;
/**
 * The most attempts of a pass. The rest of a pass reads all unfinished Jobs, so it cannot follow
 * each one.
 */
const PASS_ATTEMPTS = 100;

/** Its timers never fire, so a worker does only what it is asked, and keeps no process alive. */
const stoppedClock: Clock = {
  elapsed: () => 0,
  after: () => () => undefined,
  yield: async () => undefined,
  random: () => 0,
};

/** Starts a worker with one slot and no timers, for `passOnce`. It needs no `stop`. */
export function virtualWorker(runtime: Runtime, handlers: ReadonlyMap<string, Handler>): Worker {
  return inNeutralContext(() =>
    startWorker(runtime, {
      id: "test",
      startedAt: runtime.store.now(),
      handlers,
      works: [...handlers.keys()],
      concurrency: 1,
      prefetch: false,
      leaseMs: LEASE_MS,
      graceMs: Infinity,
      isManual: true,
      clock: stoppedClock,
    }),
  );
}

/** Does what is due now, once, or until `isDone`. Returns when something is due next. */
export async function passOnce(
  runtime: Runtime,
  worker: Worker,
  isDone?: () => Promise<boolean>,
): Promise<Instant | undefined> {
  const { store } = runtime;
  await store.flow.prune();
  const decisions = await decideDue(runtime);
  const times = await passTime(runtime);
  if ((await resolveDependencies(runtime)).hasChanged) return store.now();
  if (await runJobs(runtime, worker, isDone)) return store.now();
  const jobsAt = await nextStartAt(store, worker.reports(), store.now());
  const at = earliest([decisions, times, jobsAt]);
  return at !== undefined && isRealTime(at) ? at : undefined;
}

/** Runs Jobs one after another. Returns whether any Job has started or changed. */
async function runJobs(
  runtime: Runtime,
  worker: Worker,
  isDone?: () => Promise<boolean>,
): Promise<boolean> {
  let hasChanged = false;
  let aborting: Promise<unknown> = Promise.resolve();
  const watch = ({ type }: SchedulerEvent): void => {
    hasChanged ||= type === "job.failed" || type === "job.cancelled";
    // Replaces the notification that aborts a handler whose Job or ancestor is cancelled.
    if (type === "job.cancelled")
      aborting = inNeutralContext(() => followAllNotices(runtime).then(worker.renewSoon));
  };
  runtime.watchers.add(watch);
  try {
    let count = 0;
    while (count < PASS_ATTEMPTS && !(await isDone?.()) && (await worker.runNext())) count += 1;
    await aborting;
    return count > 0 || hasChanged;
  } finally {
    runtime.watchers.delete(watch);
  }
}
