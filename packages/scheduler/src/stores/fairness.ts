import type { Instant } from "@mesh/input";
import { sumOf } from "../model/collections.ts";
import type { QueueReport, QueueRequest } from "./exchange.ts";
import { EVERY_WORKER } from "./notifications.ts";

// Under a limit that workers share, a claim leaves room: for earlier Jobs of handlers that
// only other workers have, and beyond its share of a global limit. They may be full or dead, so
// room that stays unused is taken after all. A queue's cursor remembers since when it was left.

/** How long room stays free for another worker. */
export const OFFER_MS = 500;
/** After an offer that was not taken, none is made for this long. */
const OVERTAKE_MS = 5_000;
/** In place of a handler: the room beyond the worker's share. */
export const SHARE = "";

/** By handler, the sequence number of the first Job for which room was left; 0 for `SHARE`. */
export type LeftFor = Readonly<Record<string, number>>;

interface Offer {
  readonly seq: number;
  readonly since: Instant;
  /** When a claim found the room still unused at the end of the offer. */
  readonly declinedAt?: Instant;
}

interface Cursor {
  readonly offers: ReadonlyMap<string, Offer>;
  readonly hasBacklog: boolean;
  /** When all workers were last woken to take their shares. */
  readonly sharedAt: Instant;
}

const FIRST_CURSOR: Cursor = { offers: new Map(), hasBacklog: false, sharedAt: -Infinity };

/** What a claim of one queue owes to other workers. */
export interface Fairness {
  /** The attempts that count against the worker's share, or undefined to ignore the share. */
  readonly shareUsed: number | undefined;
  /** Handlers for which no room is left. */
  readonly overtaken: readonly string[];
}

/** The rules for a claim at `now`. Without a backlog, the share bounds only one claim. */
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

/** A worker's part of a global limit, at least one. Rounding running totals makes parts add up. */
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
  /** Whether the exchange has stored the end of one of its attempts. */
  readonly hasEnds: boolean;
  readonly now: Instant;
}

/** The report with its cursor, the end of its offers as `nextAt`, and the workers to wake. */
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
  // An end can free a slot or a group for a handler that this worker lacks.
  const hasFreed = hasEnds && isLimited && state !== "full" && state !== "paused";
  const wakes = members.filter(
    (work) => offered.includes(work) || (hasFreed && !(queue.works ?? [name]).includes(work)),
  );
  const wakesAll = offered.includes(SHARE) && !isWithin(now, before.sharedAt, OFFER_MS);
  const cursor: Cursor = {
    offers,
    hasBacklog: state === "full" || state === "backlog",
    sharedAt: wakesAll ? now : before.sharedAt,
  };
  return { ...report, nextAt, cursor, wakes: wakesAll ? [...members, EVERY_WORKER] : wakes };
}

/** Whether the worker may yet take room that it has left to others. */
export const hasOpenOffer = (report: QueueReport): boolean =>
  [...cursorOf(report).offers.values()].some(({ declinedAt }) => declinedAt === undefined);

// A caller's own exchange can return any cursor.
const cursorOf = ({ cursor }: QueueRequest | QueueReport): Cursor =>
  (cursor as Cursor | undefined)?.offers instanceof Map ? (cursor as Cursor) : FIRST_CURSOR;

const isDeclined = ({ declinedAt = Infinity }: Offer, now: Instant): boolean =>
  isWithin(now, declinedAt, OVERTAKE_MS);

/** False after the clock was set back. */
export const isWithin = (now: Instant, from: Instant, ms: number): boolean =>
  now >= from && now < from + ms;
