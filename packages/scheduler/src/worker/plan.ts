import { ownExchange } from "../stores/custom/exchange.ts";
import { isShort } from "./pace.ts";
import type { Prefetch } from "./prefetch.ts";
import { dueQueues, findQueue, type Queue } from "./queues.ts";
import { hasTooManyUnstored } from "./reserved-jobs.ts";
import { siblingsOf } from "./siblings.ts";
import type { PendingWrite, WorkerState } from "./state.ts";
import { missingSuccessors, releaseSuccessors } from "./successors.ts";

// What the next exchange asks for. A due queue gets Jobs in one of three ways:
//
// - Leases, for free slots. The slot is empty until the exchange returns.
// - Reservations, for a backlog of short Jobs that any slot may start; see `prefetch.ts`.
// - Successors, for the slots that a queue with a global limit already has; see `successors.ts`.
//
// A queue's Jobs start in order, so it gets no lease while it has reserved Jobs, and only one of
// the exchanges under way reserves.

/** Exchanges under way at once, on a database that can run several. */
const MAX_IN_FLIGHT = 3;
const MAX_WRITES = 1_000;
/** After this many full claims, a queue that needs leases ends prefetch, to get its turns. */
const BACKLOG_CLAIMS = 3;
/** While an exchange is under way, results go out alone once they have waited this long. */
export const LONE_RESULTS_MS = 10;
/** From this number on they always do. */
const MANY_RESULTS = 400;
/** One exchange serves at most this many backlogs beyond its free slots; the others are next. */
const MAX_BACKLOGS = 8;
/** How much of the prefetch target must be missing before more is reserved. */
const REFILL_SHARE = 0.25;
/** How often a queue below its limit is asked whether it still is, while no slot is free. */
const PROBE_MS = 50;

export interface Ask {
  readonly queue: Queue;
  readonly mayLease: boolean;
  readonly mayReserve: boolean;
  readonly successors: number;
}

export interface Plan {
  readonly writes: readonly PendingWrite[];
  readonly asks: readonly Ask[];
  readonly slots: number;
  readonly ahead: number;
  readonly aheadBytes: number;
  readonly plannedAt: number;
}

export interface Situation {
  readonly prefetch: Prefetch;
  /** The plan takes its writes from this list. */
  readonly pending: PendingWrite[];
  readonly inFlight: readonly Plan[];
  /** False while claims rest after a failure. */
  readonly mayClaim: boolean;
  readonly now: number;
}

/** The next exchange, if there is something to send and another may be under way. */
export function nextPlan(worker: WorkerState, situation: Situation): Plan | undefined {
  const { pending, inFlight, now } = situation;
  const maxInFlight = worker.runtime.store.writers > 1 ? MAX_IN_FLIGHT : 1;
  if (inFlight.length >= maxInFlight) return undefined;
  const due = mayClaim(worker, situation) ? claimableQueues(worker, now) : [];
  const claim = planClaim(worker, situation, due);
  const alone = inFlight.filter(({ asks }) => asks.length === 0).length;
  const sinceLastMs = now - (inFlight.at(-1)?.plannedAt ?? -Infinity);
  // Results alone never use up the exchanges, so that a claim can always follow at once.
  const maySendAlone =
    pending.length > 0 &&
    inFlight.length < Math.max(1, maxInFlight - Number(alone === inFlight.length)) &&
    (pending.length >= MANY_RESULTS || (alone === 0 && sinceLastMs >= LONE_RESULTS_MS));
  if (claim.asks.length === 0 && !maySendAlone) return undefined;
  return { ...claim, writes: pending.splice(0, MAX_WRITES), plannedAt: now };
}

/** A claim must not overtake a pause that this process is storing. */
function claimableQueues(worker: WorkerState, now: number): readonly Queue[] {
  const due = dueQueues(worker.queues, now);
  const { pausing } = siblingsOf(worker);
  if (pausing.size === 0) return due;
  const closed = new Set(Array.from(pausing, ({ work }) => findQueue(worker.queues, work)));
  return due.filter((queue) => !closed.has(queue));
}

function mayClaim(worker: WorkerState, situation: Situation): boolean {
  // The methods of a caller's own store claim for all queues, so two calls could exceed a limit.
  const isSerial = ownExchange(worker.runtime.store) === undefined;
  return (
    situation.mayClaim &&
    worker.isListed &&
    !worker.isExclusive &&
    !worker.isStopped &&
    !(isSerial && situation.inFlight.some(({ asks }) => asks.length > 0))
  );
}

/**
 * Chooses the queues and how each gets its Jobs. It updates the worker's `contenders` and
 * `withheld`, and releases the successors of a queue that can get leases instead.
 */
function planClaim(
  worker: WorkerState,
  situation: Situation,
  due: readonly Queue[],
): Pick<Plan, "asks" | "slots" | "ahead" | "aheadBytes"> {
  const { prefetch, inFlight, now } = situation;
  const reserving = new Set(
    inFlight.flatMap(({ asks }) => asks.filter(reserves).map(({ queue }) => queue)),
  );
  const aheadBytes = prefetch.freeBytes();
  const mayReserve = reserving.size === 0 && aheadBytes > 0;
  const free = freeSlots(worker, situation);
  let askedSuccessors = 0;
  const room = (): number => prefetch.room() - askedSuccessors;
  const target = due.length > 0 && !isPrefetchContested(worker) ? prefetch.target() : 0;
  const isPrefetched = (queue: Queue): boolean =>
    target > 0 && queue.fullClaims + queue.reserved > 0 && !needsLeases(worker, queue);
  const open = due.filter((queue) => !reserving.has(queue));
  // A reserved Job can wait until results are stored, but a leased one starts at once.
  const leasing = hasTooManyUnstored(worker)
    ? []
    : open.filter((queue) => !isPrefetched(queue) && queue.reserved === 0);
  // Other processes soon fill what a limit leaves, so only lasting room is worth a slot.
  const contenders = leasing.filter((one) => !isProbed(one) || one.fullClaims >= BACKLOG_CLAIMS);
  worker.contenders = contenders.filter(({ fullClaims }) => free === 0 || fullClaims > 0);

  const asks: Ask[] = [];
  let backlogs = 0;
  for (const queue of leasing) {
    if (queue.report?.state === "backlog" && ++backlogs > free + MAX_BACKLOGS) continue;
    const isProbeDue =
      isProbed(queue) && (queue.fullClaims === 0 || now - queue.reportedAt >= PROBE_MS);
    if (free > 0 && queue.report?.state === "backlog") releaseSuccessors(worker, queue);
    const wanted = aheadBytes > 0 ? missingSuccessors(worker, queue, now) : 0;
    const mayLease = free > 0 && queue.successors.jobs.length === 0;
    const successors = mayReserve ? Math.min(wanted, room()) : 0;
    const isWorthAsking =
      wanted > 0
        ? queue.asked === 0 && (successors > 0 || (mayLease && queue.running === 0))
        : mayLease || (isProbeDue && queue.asked === 0 && reserving.size === 0);
    if (!isWorthAsking) continue;
    asks.push({ queue, mayLease, mayReserve: false, successors });
    askedSuccessors += successors;
  }
  const slots = asks.some(({ mayLease }) => mayLease) ? free : 0;
  worker.withheld = Number(
    slots === 0 && contenders.some((one) => one.fullClaims < BACKLOG_CLAIMS),
  );

  const missing = Math.min(target + free - slots - prefetch.size(), room());
  const prefetched =
    mayReserve && missing >= target * REFILL_SHARE
      ? open.filter((queue) => isPrefetched(queue) && queue.asked === 0).slice(0, MAX_BACKLOGS)
      : [];
  for (const queue of prefetched)
    asks.push({ queue, mayLease: true, mayReserve: true, successors: 0 });
  return { asks, slots, ahead: prefetched.length > 0 ? missing : 0, aheadBytes };
}

const reserves = ({ mayReserve, successors }: Ask): boolean => mayReserve || successors > 0;

/** Whether an exchange can tell, without a free slot, if the queue is at its limit. */
const isProbed = ({ report }: Queue): boolean =>
  report?.prefetch === "successors" && (report.state === "full" || report.state === "backlog");

const needsLeases = ({ pace }: WorkerState, { name, report }: Queue): boolean =>
  report?.prefetch !== "any" || !isShort(pace, name);

const isPrefetchContested = (worker: WorkerState): boolean =>
  [...worker.queues.all.values()].some(
    (queue) => queue.fullClaims >= BACKLOG_CLAIMS && needsLeases(worker, queue),
  );

/** Without prefetch, a slot is free only in or after the exchange that stores its result. */
function freeSlots(worker: WorkerState, { pending, inFlight }: Situation): number {
  const { concurrency, busy, running } = worker;
  if (worker.prefetch) return Math.max(0, concurrency - busy);
  const countEnds = (writes: readonly PendingWrite[]): number =>
    writes.filter(({ kind }) => kind !== "other").length;
  let used = running.size - countEnds(pending.slice(0, MAX_WRITES));
  for (const { slots, writes } of inFlight) used += Math.max(0, slots - countEnds(writes));
  return Math.max(0, concurrency - Math.max(busy, used));
}
