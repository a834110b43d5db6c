import type { Instant } from "@mesh/input";
import { sumOf } from "../model/collections.ts";
import type { QueueReport, QueueRequest } from "./exchange.ts";
import { EVERY_WORKER } from "./notifications.ts";

// Fairness between workers that share a limit. A claim leaves capacity unused in two cases: for
// earlier Jobs whose handler only other workers have, and beyond this worker's share of a global
// limit. Such capacity is an "offer". The other workers may be full or dead, so the worker takes an
// unused offer back after a while. The queue's cursor records when each offer began.

/** How long a worker leaves capacity under a shared limit for other workers before it takes it. */
export const OFFER_MS = 500;
/** After other workers have left offered capacity unused, none is offered to them for this long. */
const OVERTAKE_MS = 5_000;
/** Used instead of a handler name for the capacity beyond this worker's share of a global limit. */
export const SHARE = "";

/**
 * The handlers for which a claim left capacity to other workers, each with the sequence number of
 * its first such Job. The key `SHARE` has the number 0.
 */
export type LeftFor = Readonly<Record<string, number>>;

interface Offer {
  readonly seq: number;
  readonly since: Instant;
  /** When a claim found that no other worker had used the offered capacity within `OFFER_MS`. */
  readonly declinedAt?: Instant;
}

interface Cursor {
  readonly offers: ReadonlyMap<string, Offer>;
  readonly hasBacklog: boolean;
  /** When all workers were last notified to claim their shares of the global limit. */
  readonly sharedAt: Instant;
}

const FIRST_CURSOR: Cursor = { offers: new Map(), hasBacklog: false, sharedAt: -Infinity };

/** How a claim of one queue must limit itself to leave capacity for other workers. */
export interface Fairness {
  /** The attempts that count against the worker's share, or undefined to ignore the share. */
  readonly shareUsed: number | undefined;
  /** The handlers that this claim may overtake, because their workers left an offer unused. */
  readonly overtaken: readonly string[];
}

/**
 * The fairness rules for a claim at `now`. Running attempts count against the worker's share only
 * if the last claim left a backlog; otherwise the share bounds just this claim.
 */
export function fairnessOf(queue: QueueRequest, now: Instant): Fairness {
  const { offers, hasBacklog } = cursorOf(queue);
  const overtaken = [...offers].flatMap(([work, offer]) => (isDeclined(offer, now) ? work : []));
  const shareUsed = hasBacklog ? queue.running : 0;
  return { shareUsed: overtaken.includes(SHARE) ? undefined : shareUsed, overtaken };
}

interface Sharer {
  readonly id: string;
  readonly concurrency: number;
}

/**
 * A worker's share of a global limit, in proportion to its slots and at least 1. Rounding
 * cumulative totals, rather than each share, makes the shares add up to the limit.
 */
export function shareOf(global: number, own: Sharer, peers: readonly Sharer[]): number {
  const slots = own.concurrency + sumOf(peers, ({ concurrency }) => concurrency);
  const before = sumOf(peers, ({ id, concurrency }) => (id < own.id ? concurrency : 0));
  const partOf = (count: number): number => Math.ceil((global * count) / slots);
  return Math.max(1, partOf(before + own.concurrency) - partOf(before));
}

interface Claimed {
  readonly queue: QueueRequest;
  readonly leftFor: LeftFor;
  /** All handlers of the queue. */
  readonly members: readonly string[];
  /** Whether the exchange has stored the end of an attempt of this queue. */
  readonly hasEnds: boolean;
  readonly now: Instant;
}

/**
 * Adds the capacity that a claim left for other workers to its report: `cursor` records these
 * offers, `nextAt` is no later than their expiry, and `wakes` lists the handlers to notify.
 */
export function withOffers(report: QueueReport, claimed: Claimed): QueueReport {
  const { queue, leftFor, members, hasEnds, now } = claimed;
  const { name, state, isLimited } = report;
  const before = cursorOf(queue);
  if (state === "locked" || state === "skipped") return { ...report, cursor: before };

  const offers = new Map([...before.offers].filter(([, offer]) => isDeclined(offer, now)));
  const offered: string[] = [];
  let { nextAt } = report;
  for (const [work, seq] of Object.entries(leftFor)) {
    const earlier = before.offers.get(work);
    const isSame = earlier?.seq === seq && earlier.declinedAt === undefined && earlier.since <= now;
    const since = isSame ? earlier.since : now;
    offers.set(work, { seq, since, ...(now >= since + OFFER_MS && { declinedAt: now }) });
    nextAt = Math.min(nextAt, since + OFFER_MS);
    if (!isSame) offered.push(work);
  }
  // An ended attempt can free a slot or unblock a group for a handler that this worker lacks.
  const hasFreed = hasEnds && isLimited && state !== "full" && state !== "paused";
  const wakes = members.filter(
    (work) => offered.includes(work) || (hasFreed && !(queue.works ?? [name]).includes(work)),
  );
  const wakesAll = offered.includes(SHARE) && !isInTimeWindow(now, before.sharedAt, OFFER_MS);
  const cursor: Cursor = {
    offers,
    hasBacklog: state === "full" || state === "backlog",
    sharedAt: wakesAll ? now : before.sharedAt,
  };
  return { ...report, nextAt, cursor, wakes: wakesAll ? [...members, EVERY_WORKER] : wakes };
}

/** Whether the worker has left capacity for other workers, and may still take it back. */
export const hasOpenOffer = (report: QueueReport): boolean =>
  [...cursorOf(report).offers.values()].some(({ declinedAt }) => declinedAt === undefined);

// A caller's own exchange can return any value as a cursor, so its shape is checked.
const cursorOf = ({ cursor }: QueueRequest | QueueReport): Cursor =>
  (cursor as Cursor | undefined)?.offers instanceof Map ? (cursor as Cursor) : FIRST_CURSOR;

const isDeclined = ({ declinedAt = Infinity }: Offer, now: Instant): boolean =>
  isInTimeWindow(now, declinedAt, OVERTAKE_MS);

/**
 * Whether `now` is less than `ms` after `from`. False if the clock was set back to before `from`.
 */
export const isInTimeWindow = (now: Instant, from: Instant, ms: number): boolean =>
  now >= from && now < from + ms;
