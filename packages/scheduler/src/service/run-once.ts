import type { Instant } from "@mesh/input";
import { partsOf } from "../compat/fallbacks.ts";
import type { RateLimit } from "../handlers/attempt/rate-limit.ts";
import { runHandler } from "../handlers/execute.ts";
import { storeLateDefaults } from "../jobs/late-defaults.ts";
import { passTime } from "../jobs/maintenance.ts";
import { followNotices } from "../jobs/notices.ts";
import { pauserOf, refusalOf } from "../jobs/rate-limits.ts";
import { resolveDependencies } from "../jobs/resolver.ts";
import { type AttemptEnding, endOf, isSameJob, sendEvents } from "../jobs/transitions.ts";
import { earliest } from "../model/collections.ts";
import type { SchedulerEvent } from "../model/events.ts";
import type { Handler } from "../model/handler.ts";
import { readJob } from "../model/job-state.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import { keyText } from "../model/records.ts";
import { isRealTime } from "../model/waits.ts";
import type { Runtime } from "../runtime/context.ts";
import { decideDue } from "../schedules/tick.ts";
import type { ServedQueue } from "../stores/exchange.ts";
import { internalOf } from "../stores/internal.ts";
import { abortReasonOf } from "../worker/active-jobs.ts";
import { callOnError, callOnSucceeded } from "../worker/attempt-hooks.ts";
import { checkStart } from "../worker/reserved-jobs.ts";
import { expiryOfClaim } from "../worker/start.ts";
import type { StartingJob } from "../worker/state.ts";

const LEASE_MS = 3_600_000;
const CLAIM = { worker: "test", startsAtOnce: true, leaseMs: LEASE_MS } as const;
/** The most attempts of a pass. The rest of a pass reads all Jobs, so it cannot follow each one. */
const ROUND = 100;
const NOTICES = 10_000;

/**
 * Does all that is due now, once and without a timer: for tests, whose time is their own. Returns
 * when something is due next.
 */
export async function passOnce(
  runtime: Runtime,
  handlers: ReadonlyMap<string, Handler>,
  onStart?: () => void,
): Promise<Instant | undefined> {
  const { store } = runtime;
  const works = [...handlers.keys()];
  await partsOf(store).flow.prune();
  const decisions = await decideDue(runtime);
  const times = await passTime(runtime);
  if ((await resolveDependencies(runtime)) === "more") return store.now();
  if (await runRound(runtime, handlers, onStart)) return store.now();
  const at = earliest([decisions, times, await store.nextDueAt(works, "waiting")]);
  return at !== undefined && isRealTime(at) ? at : undefined;
}

/**
 * Runs Jobs until those that can start now have had their turn. Like a worker with one slot, it
 * claims each when the previous one has ended. Returns whether it claimed any.
 */
async function runRound(
  runtime: Runtime,
  handlers: ReadonlyMap<string, Handler>,
  onStart?: () => void,
): Promise<boolean> {
  const { store, definitions } = runtime;
  const queuesOf = (works: readonly string[]): readonly ServedQueue[] =>
    definitions?.servedQueues(works) ?? works.map((name) => ({ name }));
  let works = [...handlers.keys()];
  const queues = queuesOf(works).map((queue) => ({ ...queue, running: 0, mayReserve: false }));
  const request = { ...CLAIM, queues, writes: [], slots: ROUND, ahead: 0 };
  const round = await internalOf(store).beginRound?.(request);
  const left = round && new Set(round.map(keyText));
  for (let count = 0; count < ROUND; count += 1) {
    const sharedQueues = queuesOf(works).filter((queue) => queue.works);
    const claimed = await store.claimJobs({ works, sharedQueues, limit: 1, ...CLAIM });
    const [record] = await storeLateDefaults(runtime, claimed);
    if (record === undefined) return count > 0;
    const { spec } = readJob(record).job;
    if (checkStart({ record, spec }, LEASE_MS, store.now()) === "expire") {
      await sendEvents(runtime, [expiryOfClaim(record, store.now())]);
    } else {
      onStart?.();
      await runAttempt(runtime, handlers.get(record.work) as Handler, { record, spec });
    }
    await cancelOrphans(runtime);
    left?.delete(keyText(record));
    if (left?.size === 0) break;
    // Idle queues have the first turns, so each claim would inspect them all.
    works = (await store.waitingWorks()).flatMap(({ work, since }) =>
      handlers.has(work) && since <= store.now() ? work : [],
    );
  }
  return true;
}

/** Runs the handler and its hooks. Its signal is aborted if the Job or an ancestor is cancelled. */
async function runAttempt(
  runtime: Runtime,
  handler: Handler,
  { record, spec }: StartingJob,
): Promise<void> {
  const { store, watchers } = runtime;
  const attempt = { record };
  const controller = new AbortController();
  const signal = (): AbortSignal => controller.signal;
  let abortReason: Error | undefined;
  let following: Promise<void> = Promise.resolve();
  const follow = async (): Promise<void> => {
    await cancelOrphans(runtime);
    const [stored] = await store.loadJobs([record]);
    if (stored?.status !== "cancelled" || !isSameJob(stored, record)) return;
    attempt.record = stored;
    abortReason ??= abortReasonOf("cancelled");
    controller.abort(abortReason);
  };
  const watch = ({ type }: SchedulerEvent): void => {
    if (type === "job.cancelled") following = inNeutralContext(() => following.then(follow));
  };
  watchers.add(watch);
  const queue = runtime.definitions?.queueOf(record.work) ?? record.work;
  const pause = (limit: RateLimit): Promise<boolean> =>
    pauserOf(runtime)(refusalOf(record, queue, limit));
  const ending = await new Promise<AttemptEnding>((end) =>
    runHandler(handler, { runtime, attempt, spec, signal, pause, tools: undefined }, end),
  );
  watchers.delete(watch);
  await following;
  await callOnError(runtime, { record: attempt.record, abortReason, isInterrupted: false }, ending);
  const [sent] = await sendEvents(runtime, [endOf(attempt, ending, store.now())]);
  await callOnSucceeded(runtime, { record, stored: sent?.record });
}

/** Follows the notices only if a parent has ended, because each child's end adds one too. */
async function cancelOrphans(runtime: Runtime): Promise<void> {
  const { waits } = partsOf(runtime.store);
  while ((await waits.notices(NOTICES)).some(({ cause }) => cause === "ended")) {
    if (!(await followNotices(runtime))) return;
  }
}
