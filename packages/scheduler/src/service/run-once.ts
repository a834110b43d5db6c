import type { Instant } from "@mesh/input";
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
import { type JobRecord, keyText } from "../model/records.ts";
import { isRealTime } from "../model/waits.ts";
import type { Runtime } from "../runtime/context.ts";
import { decideDue } from "../schedules/tick.ts";
import type { ExchangeRequest } from "../stores/exchange.ts";
import type { MemoryStore } from "../stores/memory/store.ts";
import type { InternalStore } from "../stores/store.ts";
import { abortReasonOf } from "../worker/active-jobs.ts";
import { callOnError, callOnSucceeded } from "../worker/attempt-hooks.ts";
import {
  endTurns,
  hasQueues,
  type Queue,
  type QueueTurns,
  replaceQueues,
  reportsOf,
} from "../worker/queues.ts";
import { checkStart } from "../worker/reserved-jobs.ts";
import { expiryOfClaim } from "../worker/start.ts";
import type { StartingJob } from "../worker/state.ts";
import { nextStartAt } from "./next-due.ts";

const LEASE_MS = 3_600_000;
/** The most attempts of a pass. The rest of a pass reads all Jobs, so it cannot follow each one. */
const ROUND = 100;
const NOTICES = 10_000;

/** A worker with one slot and no timers: for tests, whose time is their own. */
export interface VirtualWorker {
  readonly handlers: ReadonlyMap<string, Handler>;
  readonly queues: QueueTurns;
  readonly beginRound: MemoryStore["beginRound"] | undefined;
  /** The number of attempts that have started. */
  started: number;
}

export function virtualWorker(
  handlers: VirtualWorker["handlers"],
  beginRound?: VirtualWorker["beginRound"],
): VirtualWorker {
  return { handlers, queues: { all: new Map(), ofHandler: new Map() }, beginRound, started: 0 };
}

/** Does all that is due now, once. Returns when something is due next. */
export async function passOnce(
  runtime: Runtime,
  worker: VirtualWorker,
): Promise<Instant | undefined> {
  const { store } = runtime;
  await store.flow.prune();
  const decisions = await decideDue(runtime);
  const times = await passTime(runtime);
  if ((await resolveDependencies(runtime)) === "more") return store.now();
  if (await runRound(runtime, worker)) return store.now();
  const jobsAt = await nextStartAt(store, reportsOf(worker.queues), store.now());
  const at = earliest([decisions, times, jobsAt]);
  return at !== undefined && isRealTime(at) ? at : undefined;
}

/**
 * Runs Jobs until those that can start now have had their turn. It claims each when the previous
 * one has ended. Returns whether it claimed any.
 */
async function runRound(runtime: Runtime, worker: VirtualWorker): Promise<boolean> {
  const { store, definitions } = runtime;
  const { handlers, queues } = worker;
  const works = [...handlers.keys()];
  const served = definitions?.servedQueues(works) ?? works.map((name) => ({ name }));
  if (!hasQueues(queues, served)) replaceQueues(queues, served);
  let asked = [...queues.all.values()];
  const round = await worker.beginRound?.(requestOf(asked, ROUND));
  const left = round && new Set(round.map(keyText));
  for (let count = 0; count < ROUND; count += 1) {
    const [record] = await storeLateDefaults(runtime, await claimOne(store, queues, asked));
    if (record === undefined) return count > 0;
    const { spec } = readJob(record).job;
    if (checkStart({ record, spec }, LEASE_MS, store.now()) === "expire") {
      await sendEvents(runtime, [expiryOfClaim(record, store.now())]);
    } else {
      worker.started += 1;
      await runAttempt(runtime, handlers.get(record.work) as Handler, { record, spec });
    }
    await cancelOrphans(runtime);
    left?.delete(keyText(record));
    if (left?.size === 0) break;
    // Idle queues have the first turns, so each claim would inspect them all.
    const waiting = (await store.waitingWorks()).filter(({ since }) => since <= store.now());
    const due = new Set(waiting.map(({ work }) => queues.ofHandler.get(work)));
    asked = [...queues.all.values()].filter((queue) => due.has(queue));
  }
  return true;
}

/** Claims at most one Job, from the first of the `asked` queues that can start one. */
async function claimOne(
  store: InternalStore,
  queues: QueueTurns,
  asked: readonly Queue[],
): Promise<readonly JobRecord[]> {
  // One exchange visits a bounded number of blocked groups, so several may be needed.
  for (let open = asked; open.length > 0; ) {
    const { jobs, queues: reports } = await store.exchange(requestOf(open, 1));
    const served = jobs[0] && queues.ofHandler.get(jobs[0].record.work)?.name;
    endTurns(
      queues,
      reports.map((report) => ({ report, count: Number(report.name === served) })),
    );
    if (jobs.length > 0) return jobs.map(({ record }) => record);
    open = open.filter(({ report }) => report?.state === "backlog");
  }
  return [];
}

const requestOf = (asked: readonly Queue[], slots: number): ExchangeRequest => ({
  worker: "test",
  leaseMs: LEASE_MS,
  startsAtOnce: true,
  writes: [],
  queues: asked.map(({ name, works, report }) => ({
    name,
    works,
    running: 0,
    mayReserve: false,
    cursor: report?.cursor,
  })),
  slots,
  ahead: 0,
});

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
  const pause = (limit: RateLimit): Promise<boolean> =>
    pauserOf(runtime)(refusalOf(runtime, record, limit));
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
  while ((await runtime.store.waits.notices(NOTICES)).some(({ cause }) => cause === "ended")) {
    if (!(await followNotices(runtime))) return;
  }
}
