import type { Cancel } from "../runtime/clock.ts";
import { noteFailure, noteSuccess } from "../runtime/loop.ts";
import { inNeutralContext } from "../runtime/neutral-context.ts";
import { exchangeOfMethods, ownExchange } from "../stores/claims.ts";
import { isStoreError } from "../stores/errors.ts";
import type { ExchangeResult } from "../stores/exchange.ts";
import { currentLeaseMs, followsOutage } from "./leases.ts";
import { isShort, recordExchange } from "./pace.ts";
import type { Prefetch } from "./prefetch.ts";
import { beginClaim, dueQueues, endClaim, nextDueAt, type Queue } from "./queues.ts";
import { noteClaim } from "./stalls.ts";
import { startLeased } from "./start.ts";
import type { PendingWrite, WorkerState } from "./state.ts";

// The worker's cycle. One exchange stores the results that have gathered and claims for every due
// queue, in one round trip:
//
// - Free slots get leases. A queue with limits gets nothing else, so its slot is empty from the
//   end of one attempt until the exchange that stored it returns.
// - A backlog of short Jobs without limits is reserved ahead instead; see `prefetch.ts`.
// - A few exchanges can be under way at once, so that no result waits for another's round trip.
//   Only one of them reserves, which keeps each queue in order.

/** Exchanges under way at once, on a database that can run several. */
const MAX_IN_FLIGHT = 3;
const MAX_WRITES = 1_000;
/** Claims pause while this many results wait to be stored. */
const MAX_UNSTORED = 1_000;
/** After this many full claims, a queue that needs leases ends prefetch, to get its turns. */
const BACKLOG_CLAIMS = 3;
const RETRY_MS = 1_000;

export interface Exchanger {
  /** Sends what there is to send, once the current tick's results have gathered. */
  wake(): void;
  /** Stores a write with the next exchange. */
  add(write: PendingWrite): void;
  /** Resolves when nothing is under way and nothing can be sent. Rejects if a claim fails. */
  quiet(): Promise<void>;
  /** Resolves when the exchanges under way have ended. Results are still sent afterwards. */
  stop(): Promise<void>;
}

/** What one exchange asks for. */
interface Plan {
  readonly writes: readonly PendingWrite[];
  readonly leasing: readonly Queue[];
  readonly reserving: readonly Queue[];
  readonly slots: number;
  readonly ahead: number;
}

interface Cycle {
  readonly worker: WorkerState;
  readonly prefetch: Prefetch;
  readonly pending: PendingWrite[];
  readonly inFlight: Map<Plan, Promise<void>>;
  /** Claims rest until then after a failure. */
  retryAt: number;
}

export function createExchanger(worker: WorkerState, prefetch: Prefetch): Exchanger {
  const { clock, queues } = worker;
  const cycle: Cycle = { worker, prefetch, pending: [], inFlight: new Map(), retryAt: -Infinity };
  const waiters: { resolve(): void; reject(error: unknown): void }[] = [];
  let isScheduled = false;
  let timer: { readonly at: number; readonly cancel: Cancel } | undefined;

  const launch = (plan: Plan): void => {
    const done = exchange(cycle, plan)
      .catch((error: unknown) => {
        cycle.retryAt = clock.elapsed() + RETRY_MS;
        worker.outageAt = clock.elapsed();
        noteFailure(worker.runtime, cycle, error);
        for (const { reject } of waiters.splice(0)) reject(error);
      })
      .finally(() => {
        cycle.inFlight.delete(plan);
        worker.onFreeSlot();
      });
    cycle.inFlight.set(plan, done);
  };
  const sendAll = (): void => {
    isScheduled = false;
    const now = clock.elapsed();
    for (let plan = nextPlan(cycle, now); plan; plan = nextPlan(cycle, now)) launch(plan);
    prefetch.fillSlots();
    if (cycle.inFlight.size === 0) for (const { resolve } of waiters.splice(0)) resolve();
    const dueAt = cycle.retryAt > now ? cycle.retryAt : nextDueAt(queues, now);
    if (worker.isStopped || dueAt >= (timer?.at ?? Infinity)) return;
    timer?.cancel();
    const cancel = clock.after(dueAt - now, () => {
      timer = undefined;
      wake();
    });
    timer = { at: dueAt, cancel };
  };
  const wake = (): void => {
    if (isScheduled) return;
    isScheduled = true;
    void inNeutralContext(() => clock.yield().then(sendAll));
  };
  return {
    wake,
    add(pending) {
      cycle.pending.push(pending);
      const queue = queues.all.get(pending.write.before.work);
      if (pending.endsAttempt && queue?.report?.isLimited) {
        queue.dueAt = -Infinity;
        worker.withheld += 1;
      }
      wake();
    },
    quiet: () =>
      new Promise((resolve, reject) => {
        waiters.push({ resolve, reject });
        cycle.retryAt = -Infinity;
        wake();
      }),
    async stop() {
      timer?.cancel();
      await Promise.all(cycle.inFlight.values());
      worker.runtime.failing.delete(cycle);
    },
  };
}

/** The next exchange, if there is something to send and another may be under way. */
function nextPlan(cycle: Cycle, now: number): Plan | undefined {
  const { worker, prefetch, pending, inFlight } = cycle;
  const maxInFlight = worker.runtime.store.writers > 1 ? MAX_IN_FLIGHT : 1;
  if (inFlight.size >= maxInFlight) return undefined;
  const others = [...inFlight.keys()];
  const due = mayClaim(cycle, others, now) ? dueQueues(worker.queues, now) : [];
  const needsLeases = (queue: Queue): boolean =>
    queue.report?.isLimited === true || !isShort(worker.pace, queue.name);
  const isContested = [...worker.queues.all.values()].some(
    (queue) => queue.fullClaims >= BACKLOG_CLAIMS && needsLeases(queue),
  );
  const target = isContested || due.length === 0 ? 0 : prefetch.target();
  const isReserving = (queue: Queue): boolean =>
    others.some((one) => one.reserving.includes(queue));
  const reserves = (queue: Queue): boolean =>
    target > 0 && queue.fullClaims + queue.reserved > 0 && !needsLeases(queue);
  // A lease would overtake the queue's prefetched Jobs.
  const leasing = due.filter((one) => !reserves(one) && one.reserved === 0 && !isReserving(one));
  const reserving = others.some(({ ahead }) => ahead > 0)
    ? []
    : due.filter((queue) => reserves(queue) && queue.asked === 0);

  const free = freeSlots(cycle, others);
  const slots = leasing.length > 0 ? free : 0;
  const missing = target + free - slots - prefetch.size();
  const ahead = reserving.length > 0 && missing >= target / 4 ? missing : 0;
  const awaitsSlot = slots === 0 && leasing.some(({ fullClaims }) => fullClaims < BACKLOG_CLAIMS);
  worker.withheld = awaitsSlot ? 1 : 0;
  // The last connection is for an exchange that claims.
  const maySendAlone = pending.length > 0 && inFlight.size < Math.max(1, maxInFlight - 1);
  if (slots + ahead === 0 && !maySendAlone) return undefined;
  return {
    writes: pending.splice(0, MAX_WRITES),
    leasing: slots > 0 ? leasing : [],
    reserving: ahead > 0 ? reserving : [],
    slots,
    ahead,
  };
}

function mayClaim({ worker, retryAt }: Cycle, others: readonly Plan[], now: number): boolean {
  // The methods of a caller's own store claim for all queues, so two calls could exceed a limit.
  const isSerial = ownExchange(worker.runtime.store) === undefined;
  return (
    worker.isListed &&
    !worker.isStopped &&
    now >= retryAt &&
    worker.running.size - worker.busy < MAX_UNSTORED &&
    !(isSerial && others.some(({ slots, ahead }) => slots + ahead > 0))
  );
}

/** Without prefetch, a slot is free only in or after the exchange that stores its result. */
function freeSlots({ worker, pending }: Cycle, others: readonly Plan[]): number {
  const free = worker.concurrency - worker.busy;
  if (worker.prefetches) return Math.max(0, free);
  const countEnds = (writes: readonly PendingWrite[]): number =>
    writes.filter(({ endsAttempt }) => endsAttempt).length;
  const ofOthers = others.map(({ slots, writes }) => Math.max(0, slots - countEnds(writes)));
  const kept = worker.running.size - countEnds(pending.slice(0, MAX_WRITES));
  return Math.max(
    0,
    Math.min(
      free,
      ofOthers.reduce((left, n) => left - n, worker.concurrency - kept),
    ),
  );
}

/** Sends one exchange, settles its writes and starts its Jobs. Rejects if the store has failed. */
async function exchange(cycle: Cycle, plan: Plan): Promise<void> {
  const { worker, prefetch } = cycle;
  const { runtime, clock } = worker;
  const asked = [...plan.leasing, ...plan.reserving];
  const sentAt = runtime.store.now();
  beginClaim(asked);
  worker.busy += plan.slots;
  let promised = plan.slots;
  const freePromised = (): void => {
    worker.busy -= promised;
    promised = 0;
  };
  try {
    const result = await send(worker, plan, asked);
    settle(worker, plan, result?.stored ?? []);
    if (result === undefined) return;
    noteSuccess(runtime, cycle);
    const counts = new Map<string, number>();
    for (const { record } of result.jobs)
      counts.set(record.work, (counts.get(record.work) ?? 0) + 1);
    const outcomes = result.queues.map((report) => ({
      report,
      count: counts.get(report.name) ?? 0,
    }));
    endClaim(worker.queues, outcomes, { sentAt, receivedAt: runtime.store.now() });
    const leased = result.jobs.flatMap(({ record }) => (record.worker === undefined ? [] : record));
    prefetch.add(result.jobs.filter(({ record }) => record.worker === undefined));
    const late = leased.length === 0 ? 0 : await startLeased(worker, leased, freePromised);
    if (asked.length > 0) noteClaim(worker, late, clock.elapsed());
  } finally {
    freePromised();
    for (const queue of asked) queue.asked -= 1;
  }
}

/** Undefined if the store refused the data of a write, which is no outage. */
async function send(
  worker: WorkerState,
  { writes, reserving, slots, ahead }: Plan,
  asked: readonly Queue[],
): Promise<ExchangeResult | undefined> {
  const { runtime, clock, queues, leaseMs } = worker;
  const { store } = runtime;
  const countRunning = (name: string): number => queues.all.get(name)?.running ?? 0;
  const run = ownExchange(store) ?? exchangeOfMethods(store, worker.works, countRunning);
  const began = clock.elapsed();
  try {
    const result = await run({
      worker: worker.id,
      leaseMs: currentLeaseMs(worker),
      writes: writes.map(({ write }) => write),
      queues: asked.map((queue) => ({
        name: queue.name,
        running: queue.running,
        mayReserve: reserving.includes(queue),
        cursor: queue.cursor,
      })),
      slots,
      ahead,
      keepsReservations: followsOutage(worker),
    });
    const tookMs = clock.elapsed() - began;
    if (tookMs > leaseMs / 3) worker.outageAt = clock.elapsed();
    if (asked.length > 0) recordExchange(worker.pace, tookMs);
    return result;
  } catch (error) {
    for (const queue of asked) queue.dueAt = -Infinity;
    if (writes.length > 0 && !isStoreError(error)) return undefined;
    for (const write of writes) write.settle(false);
    throw error;
  }
}

/** A queue that this exchange did not ask for is due now that its attempt has ended. */
function settle({ queues }: WorkerState, plan: Plan, stored: readonly boolean[]): void {
  plan.writes.forEach(({ write, endsAttempt, settle }, i) => {
    const queue = queues.all.get(write.before.work);
    const isMissed = endsAttempt && queue?.report?.isLimited && !plan.leasing.includes(queue);
    if (isMissed) queue.dueAt = -Infinity;
    settle(stored[i] === true);
  });
}
