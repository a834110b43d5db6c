import { sumOf } from "../model/collections.ts";
import { isShort, type Pace, prefetchCount, prefetchLimit } from "./pace.ts";
import type { Queue } from "./queues.ts";
import type { PendingWrite } from "./state.ts";
import { isSlotWanted } from "./successors.ts";

// Decides what the next exchange asks for, and changes nothing: `situation.ts` reads the worker,
// and `exchange.ts` applies the decision. A due queue gets Jobs in one of three ways:
//
// - Leases, for free slots. The slot is empty until the exchange returns.
// - Reservations, for a backlog of short Jobs that any slot may start; see `prefetch.ts`.
// - Successors, for the slots that a queue with a global limit already has; see `successors.ts`.
//
// A queue's Jobs start in order, so it gets no lease while it has reserved Jobs, and only one of
// the exchanges under way reserves.
//
// Reserved Jobs and successors take a slot as soon as it is free, so they could starve a queue
// that needs leases. Such a queue is a contender: no other queue hands its slots to successors,
// and reserved Jobs leave one slot empty, which is withheld for the next claim. A contender with a
// lasting backlog ends prefetch instead.
//
// A queue at its global limit could not use that slot. So while no slot is free it gets a probe:
// a request for no Jobs, whose report says whether the limit has room. It becomes a contender once
// several reports in a row have shown room.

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

type QueueView = Readonly<Queue>;

/** A worker at one moment. */
export interface Situation {
  readonly now: number;
  readonly pending: readonly Pick<PendingWrite, "kind">[];
  readonly inFlight: readonly Plan[];
  readonly maxInFlight: number;
  readonly queues: ReadonlyMap<string, QueueView>;
  /** The queues that may be asked now, in the order of their turns. */
  readonly due: readonly QueueView[];
  readonly pace: Readonly<Pace>;
  readonly concurrency: number;
  readonly prefetch: boolean | number;
  readonly busy: number;
  /** Attempts that run, or whose results are not stored yet. */
  readonly running: number;
  readonly hasTooManyUnstored: boolean;
  /** As the methods of `Prefetch` return them. */
  readonly reserved: Readonly<Record<"size" | "target" | "room" | "freeBytes", number>>;
}

/** What an exchange asks of one queue. A probe asks for nothing. */
export interface Ask {
  readonly queue: Queue;
  readonly mayLease: boolean;
  readonly mayReserve: boolean;
  readonly successors: number;
}

interface Claim {
  readonly asks: readonly Ask[];
  /** The most leases, for all queues together. */
  readonly slots: number;
  /** The most reservations, apart from successors. */
  readonly ahead: number;
  readonly aheadBytes: number;
}

/** One exchange. */
export interface Plan extends Claim {
  readonly writes: readonly PendingWrite[];
  readonly plannedAt: number;
}

export interface Decision {
  readonly claim: Claim;
  /** How many pending writes go with the claim, counting those that `released` adds. */
  readonly writeCount: number;
  /** The queues that release their successors, because they can get leases instead. */
  readonly released: readonly Queue[];
  readonly contenders: readonly Queue[];
  readonly withheld: number;
}

/** What the queues of one claim share. */
interface Supply {
  readonly free: number;
  /** The queues for which an exchange under way reserves. */
  readonly reserving: ReadonlySet<QueueView>;
  /** Whether this claim may reserve Jobs or successors. */
  readonly mayReserve: boolean;
  /** How many prefetched Jobs to hold. */
  readonly target: number;
}

/**
 * Undefined if no other exchange may be under way. A decision without asks and writes sends
 * nothing, but the rest of it applies.
 */
export function nextPlan(situation: Situation): Decision | undefined {
  if (situation.inFlight.length >= situation.maxInFlight) return undefined;
  const { claim, released, contenders, withheld } = planClaim(situation);
  const writes = situation.pending.length + sumOf(released, countSuccessors);
  const isSent = claim.asks.length > 0 || maySendAlone(situation, writes);
  const writeCount = isSent ? Math.min(writes, MAX_WRITES) : 0;
  return { claim, writeCount, released, contenders, withheld };
}

/** Results alone never use up the exchanges, so that a claim can always follow at once. */
function maySendAlone({ inFlight, maxInFlight, now }: Situation, writes: number): boolean {
  const alone = inFlight.filter(({ asks }) => asks.length === 0).length;
  const sinceLastMs = now - (inFlight.at(-1)?.plannedAt ?? -Infinity);
  return (
    inFlight.length < Math.max(1, maxInFlight - Number(alone === inFlight.length)) &&
    (writes >= MANY_RESULTS || (alone === 0 && sinceLastMs >= LONE_RESULTS_MS))
  );
}

/** Serves the queues that need leases first. Prefetch gets the slots and the room that are left. */
function planClaim(situation: Situation): Omit<Decision, "writeCount"> {
  const supply = supplyOf(situation);
  const { free, reserving, target } = supply;
  const isPrefetched = (queue: QueueView): boolean =>
    target > 0 && queue.fullClaims + queue.reserved > 0 && !needsLeases(situation, queue);
  const open = situation.due.filter((queue) => !reserving.has(queue));
  // A reserved Job can wait until results are stored, but a leased one starts at once.
  const leasing = situation.hasTooManyUnstored
    ? []
    : open.filter((queue) => !isPrefetched(queue) && queue.reserved === 0);
  // Other processes soon fill what a limit leaves, so only lasting room is worth a slot.
  const waiting = leasing.filter((queue) => !isProbed(queue) || hasLastingBacklog(queue));
  const contenders = waiting.filter(({ fullClaims }) => free === 0 || fullClaims > 0);

  const { asks, released, room } = planLeases(situation, supply, { leasing, contenders });
  const slots = asks.some(({ mayLease }) => mayLease) ? free : 0;
  const withheld = Number(slots === 0 && !waiting.every(hasLastingBacklog));
  const prefetched = open.filter(isPrefetched);
  const reservations = planReservations(situation, supply, { prefetched, slots, room });
  const claim = {
    asks: [...asks, ...reservations.asks],
    slots,
    ahead: reservations.ahead,
    aheadBytes: situation.reserved.freeBytes,
  };
  return { claim, released, contenders, withheld };
}

function supplyOf(situation: Situation): Supply {
  const { inFlight, reserved } = situation;
  const reserving = new Set(
    inFlight.flatMap(({ asks }) => asks.filter(reserves).map(({ queue }) => queue)),
  );
  return {
    free: freeSlots(situation),
    reserving,
    mayReserve: reserving.size === 0 && reserved.freeBytes > 0,
    target: reserved.target > 0 && !isPrefetchContested(situation) ? reserved.target : 0,
  };
}

/** Without prefetch, a slot is free only in or after the exchange that stores its result. */
function freeSlots(situation: Situation): number {
  const { concurrency, busy, running, pending, inFlight } = situation;
  if (situation.prefetch) return Math.max(0, concurrency - busy);
  const countEnds = (writes: Situation["pending"]): number =>
    writes.filter(({ kind }) => kind !== "other").length;
  let used = running - countEnds(pending.slice(0, MAX_WRITES));
  for (const { slots, writes } of inFlight) used += Math.max(0, slots - countEnds(writes));
  return Math.max(0, concurrency - Math.max(busy, used));
}

/** Asks for the queues that are not prefetched. Also returns how many more Jobs may be reserved. */
function planLeases(
  situation: Situation,
  supply: Supply,
  { leasing, contenders }: Record<"leasing" | "contenders", readonly QueueView[]>,
): { readonly asks: readonly Ask[]; readonly released: readonly Queue[]; readonly room: number } {
  const asks: Ask[] = [];
  const released: Queue[] = [];
  let { room } = situation.reserved;
  let backlogs = 0;
  for (const queue of leasing) {
    const hasBacklog = queue.report?.state === "backlog";
    if (hasBacklog && ++backlogs > supply.free + MAX_BACKLOGS) continue;
    // Its limit has room for a free slot, and a lease must not overtake its successors.
    const releases = hasBacklog && supply.free > 0 && countSuccessors(queue) > 0;
    if (releases) {
      released.push(queue);
      room += countSuccessors(queue);
    }
    const held = releases ? 0 : countSuccessors(queue);
    const wanted = isSlotWanted(contenders, queue) ? 0 : successorTarget(situation, queue);
    const ask = askOf(situation, supply, { queue, held, missing: wanted - held, room });
    if (ask === undefined) continue;
    asks.push(ask);
    room -= ask.successors;
  }
  return { asks, released, room };
}

/** The successors that the queue should hold: its share of the prefetch, and one for each slot. */
function successorTarget(situation: Situation, queue: QueueView): number {
  const { pace, concurrency, reserved, now } = situation;
  const mayHaveAny =
    reserved.freeBytes > 0 &&
    queue.report?.prefetch === "successors" &&
    now >= queue.successors.restsUntil &&
    isShort(pace, queue.name);
  if (!mayHaveAny) return 0;
  const slots = Math.max(queue.running, queue.successors.slots);
  const inAll = prefetchCount(pace, concurrency, prefetchLimit(situation));
  const count = Math.ceil((inAll * slots) / concurrency);
  return count === 0 ? 0 : Math.max(count, slots);
}

/** Leases, successors or a probe for a queue that holds `held` successors and lacks `missing`. */
function askOf(
  { now }: Situation,
  { free, reserving, mayReserve }: Supply,
  need: { readonly queue: QueueView } & Readonly<Record<"held" | "missing" | "room", number>>,
): Ask | undefined {
  const { queue, held, missing, room } = need;
  const mayLease = free > 0 && held === 0;
  const successors = mayReserve ? Math.max(0, Math.min(missing, room)) : 0;
  const isWorthAsking =
    missing > 0
      ? queue.asked === 0 && (successors > 0 || (mayLease && queue.running === 0))
      : mayLease || (reserving.size === 0 && isProbeDue(queue, now));
  return isWorthAsking ? { queue, mayLease, mayReserve: false, successors } : undefined;
}

/** Refills the prefetched Jobs, and the free slots that are not asked for as `slots`. */
function planReservations(
  { reserved }: Situation,
  { free, mayReserve, target }: Supply,
  left: { readonly prefetched: readonly QueueView[] } & Readonly<Record<"slots" | "room", number>>,
): Pick<Claim, "asks" | "ahead"> {
  const { prefetched, slots, room } = left;
  const missing = Math.min(target + free - slots - reserved.size, room);
  if (!mayReserve || missing < target * REFILL_SHARE) return { asks: [], ahead: 0 };
  const asks = prefetched
    .filter(({ asked }) => asked === 0)
    .slice(0, MAX_BACKLOGS)
    .map((queue) => ({ queue, mayLease: true, mayReserve: true, successors: 0 }));
  return { asks, ahead: asks.length > 0 ? missing : 0 };
}

/** Whether an exchange can tell, without a free slot, if the queue is at its limit. */
const isProbed = ({ report }: QueueView): boolean =>
  report?.prefetch === "successors" && (report.state === "full" || report.state === "backlog");

/** A full queue is probed whenever it is due, and one that had room every `PROBE_MS`. */
const isProbeDue = (queue: QueueView, now: number): boolean =>
  isProbed(queue) &&
  queue.asked === 0 &&
  (queue.fullClaims === 0 || now - queue.reportedAt >= PROBE_MS);

function isPrefetchContested(situation: Situation): boolean {
  for (const queue of situation.queues.values()) {
    if (hasLastingBacklog(queue) && needsLeases(situation, queue)) return true;
  }
  return false;
}

const needsLeases = ({ pace }: Situation, { name, report }: QueueView): boolean =>
  report?.prefetch !== "any" || !isShort(pace, name);

const hasLastingBacklog = ({ fullClaims }: QueueView): boolean => fullClaims >= BACKLOG_CLAIMS;

const countSuccessors = ({ successors }: QueueView): number => successors.jobs.length;

const reserves = ({ mayReserve, successors }: Ask): boolean => mayReserve || successors > 0;
