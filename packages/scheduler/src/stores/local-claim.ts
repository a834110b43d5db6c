import { decideStarts, type FlowLimits, type StartDecision } from "@mesh/concurrency";
import { limitsOfGroup, type Rate, totalRateOf } from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import { interleave, sumOf } from "../model/collections.ts";
import { NO_GROUP } from "../model/flow-keys.ts";
import type { JobRecord } from "../model/records.ts";
import type {
  ExchangeRequest,
  ExchangeResult,
  QueueReport,
  QueueRequest,
  ReservedJob,
  ServedQueue,
} from "./exchange.ts";
import { fairnessOf, SHARE, shareOf, withOffers } from "./fairness.ts";
import type { FlowTransaction, HandlerState, RateStarts, WorkerRecord } from "./flow.ts";
import { MAX_LIST_BYTES } from "./listing.ts";
import {
  type Candidate,
  hasDueJobs,
  type Inspected,
  type PickTransaction,
  pickInTurns,
  type Room,
  type TurnEnd,
} from "./local-picks.ts";
import { type Findings, limitsReport, stateOf } from "./queue-state.ts";
import { readUsage } from "./usage.ts";

// SQLite's claim, in the steps of `postgres/routines/claim.sql`:
//
//   1. inspect  inspectQueue                  its limits, and its Jobs that have become due
//   2. lock     the store's transaction       one claim at a time
//   3. count    countRoom                     how many Jobs the limits allow
//   4. pick     pickInTurns (local-picks.ts)  which Jobs
//   5. hold     holdJobs                      their leases or reservations
//
// SQLite has no network round trip to hide, so it prefetches no Jobs of a queue with limits.

/** The most passes over the queues in one exchange. It also bounds the blocked groups visited. */
const MAX_ROUNDS = 8;
const MAX_PROMOTED = 5_000;
/**
 * A handler starts a little after its claim, so a start counts against a rate limit for this much
 * longer than the limit's window.
 */
const RATE_MARGIN = { fraction: 0.05, maxMs: 50 };
/**
 * Expiry times of starts are rounded up, so that a rate limit's window needs about this many rows
 * at most.
 */
const RATE_ROWS = 1_000;

type FlowMethods =
  "handler" | "promote" | "countLeases" | "pauses" | "groupLimits" | "starts" | "addStarts";

/** What one exchange reads and writes for one queue, while other claims are excluded. */
export interface QueueTransaction extends PickTransaction, Pick<FlowTransaction, FlowMethods> {
  /** The workers whose heartbeat has not expired. */
  workers(): Promise<readonly Pick<WorkerRecord, "id" | "works" | "concurrency">[]>;
  /** The leases of all queues. */
  leases(): Promise<readonly Pick<JobRecord, "work" | "worker">[]>;
  /** Moves the blocked groups whose wait has ended to the back of the queue's round-robin. */
  promoteTurns(limit: number): Promise<void>;
  /** Leases the Jobs, or reserves them if `hold` has no worker. Returns them by `seq`. */
  hold(jobs: readonly Candidate[], hold: Hold): Promise<ReadonlyMap<number, ReservedJob>>;
  /**
   * Ends the turns of these groups, in this order. A group with `readyAt` 0 moves to the back of
   * the round-robin; any other is skipped until it can start a Job again.
   */
  endTurns(ends: readonly TurnEnd[], isOrdered: boolean): Promise<void>;
  /**
   * When a blocked group or a Job of these handlers is next due, and whether any group waits. With
   * `ordersUngrouped`, only the oldest of the Jobs without a group counts.
   */
  outlook(
    works: readonly string[],
    ordersUngrouped: boolean,
  ): Promise<{ nextAt: Instant; hasGroups: boolean }>;
}

export interface Hold {
  readonly worker: string | undefined;
  readonly at: Instant;
  readonly until: Instant;
}

/** The state of one exchange's claim. `free` counts down the Jobs and bytes it may still take. */
interface Claim {
  readonly request: ExchangeRequest;
  readonly now: Instant;
  readonly free: { slots: number; ahead: number; bytes: number; leaseBytes: number };
}

/** The state of a claim for one queue: the Jobs taken so far, and the report for the worker. */
interface QueueClaim {
  readonly request: QueueRequest;
  readonly tx: QueueTransaction;
  readonly leftFor: Map<string, number>;
  report: QueueReport;
  jobs: readonly ReservedJob[];
}

const UNREAD: Omit<QueueReport, "name"> = {
  state: "skipped",
  nextAt: Infinity,
  isLimited: false,
  prefetch: "any",
  hasProcessLimit: false,
};

/**
 * Divides the free slots evenly among the queues, and claims their Jobs. A queue may use less than
 * its part, so the rest is divided again in further rounds.
 */
export async function claimQueues(
  transactionOf: (queue: ServedQueue) => Promise<QueueTransaction>,
  request: ExchangeRequest,
  now: Instant,
): Promise<Omit<ExchangeResult, "stored">> {
  const free = {
    slots: request.slots,
    ahead: request.ahead,
    bytes: request.aheadBytes ?? Infinity,
    leaseBytes: MAX_LIST_BYTES,
  };
  const claim = { request, now, free };
  const queues: QueueClaim[] = [];
  for (const asked of request.queues) {
    const tx = await transactionOf(asked);
    const report = { ...UNREAD, name: asked.name };
    queues.push({ request: asked, tx, leftFor: new Map(), report, jobs: [] });
  }
  const freeFor = (queue: QueueClaim): number =>
    bytesFor(claim, queue) > 0 ? free[reserves(queue) ? "ahead" : "slots"] : 0;
  const isOpen = (queue: QueueClaim): boolean =>
    (queue.report.state === "skipped" || queue.report.state === "backlog") && freeFor(queue) > 0;
  for (let round = 0; round < MAX_ROUNDS && queues.some(isOpen); round += 1) {
    for (const isReserving of [true, false]) {
      const open = queues.filter((queue) => isOpen(queue) && reserves(queue) === isReserving);
      for (const [i, queue] of open.entries()) {
        const quota = Math.ceil(freeFor(queue) / (open.length - i));
        if (quota === 0) break;
        const findings = await claimQueue(claim, queue, quota);
        queue.report = { ...queue.report, ...stateOf(findings, now) };
      }
    }
  }
  return { jobs: interleave(queues.map(({ jobs }) => jobs)), queues: reportsOf(claim, queues) };
}

const reserves = ({ request, report }: QueueClaim): boolean =>
  request.mayReserve === true && !report.isLimited;

/** The bytes that this claim may still lease or reserve. The Job that exceeds them is the last. */
const bytesFor = ({ free }: Claim, queue: QueueClaim): number =>
  reserves(queue) ? free.bytes : free.leaseBytes;

/** Claims up to `quota` Jobs of one queue, and returns what the claim has found. */
async function claimQueue(claim: Claim, queue: QueueClaim, quota: number): Promise<Findings> {
  const isQuotaAhead = reserves(queue);
  const found = await inspectQueue(claim, queue);
  if (found === undefined) return { isPaused: true };
  const { pausedUntil = claim.now } = found.usage.handler;
  if (pausedUntil > claim.now) return { isPaused: true, nextAt: pausedUntil };
  if (isQuotaAhead && !reserves(queue)) return { hasMore: true, isSkipped: true };

  const { slots, rate, share, room } = await countRoom(claim, queue, found);
  const count = Math.min(quota, slots, rate.count, share);
  if (count > 0) {
    const { picked, ends, hasBacklog } = await pickInTurns(found, room, count);
    await holdJobs(claim, queue, found, picked);
    await queue.tx.endTurns(ends, found.isOrdered);
    if (hasBacklog) return { hasMore: true, isFull: picked.flat().length === slots };
  } else if (await hasDueJobs(found)) {
    const isShareUsed = Math.min(slots, rate.count) > 0;
    if (isShareUsed) queue.leftFor.set(SHARE, 0);
    const isFull = slots === 0 || isShareUsed;
    return { hasMore: true, isFull, isRateLimited: rate.count === 0, nextAt: rate.until };
  }

  const ordersUngrouped = found.isOrdered && found.state.hasUngroupedJobs;
  const { nextAt, hasGroups } = await queue.tx.outlook(found.works, ordersUngrouped);
  const mayHaveBlockedJobs = hasGroups || ordersUngrouped || found.state.hasDebouncedJobs;
  return { hasLeftRoom: queue.leftFor.size > 0, mayHaveBlockedJobs, nextAt };
}

/**
 * Promotes a queue's delayed Jobs that are now due, and reads its limits and usage. Returns
 * undefined if the worker does not know yet that its handlers have moved to another queue.
 */
async function inspectQueue({ now }: Claim, queue: QueueClaim): Promise<Inspected | undefined> {
  const { tx, request, report } = queue;
  const { name } = request;
  const works = tx.members.filter((work) => request.works?.includes(work) ?? true);
  let state = await tx.handler(name);
  if (works.length === 0 || (state.isShared && request.works === undefined)) return undefined;
  if (report.state === "skipped") {
    if ((state.nextDelayedAt ?? Infinity) <= now) {
      await tx.promote(name, MAX_PROMOTED);
      state = await tx.handler(name);
    }
    await tx.promoteTurns(MAX_PROMOTED);
  }
  const usage = await readUsage(tx, name, state, now);
  const limits = hasLimits(state) ? usage.limits : undefined;
  const kind = limitsReport(limits, state.hasDebouncedJobs === true);
  queue.report = { ...report, ...kind, prefetch: kind.isLimited ? "none" : "any" };
  return { tx, works, state, usage, isOrdered: usage.limits.ordered === true, now };
}

const hasLimits = ({ limits, hasGroupLimits }: HandlerState): boolean =>
  limits !== undefined || hasGroupLimits === true;

/** How many Jobs each limit lets this worker start. `room` is the capacity of all workers. */
interface Allowance {
  readonly slots: number;
  readonly rate: StartDecision;
  /** The unused part of this worker's share of a global limit. */
  readonly share: number;
  readonly room: Room;
}

async function countRoom(
  claim: Claim,
  queue: QueueClaim,
  { works, state, usage: { limits, handler } }: Inspected,
): Promise<Allowance> {
  const { now } = claim;
  const { worker } = claim.request;
  const { tx, request, jobs, leftFor } = queue;
  const { shareUsed, overtaken } = fairnessOf(request, now);
  const global = limits.concurrency?.global;
  const lacked = tx.members.filter((work) => !works.includes(work) && !overtaken.includes(work));
  const isContended = global !== undefined || (hasLimits(state) && lacked.length > 0);
  const workers = isContended ? await tx.workers() : [];
  const othersWith = (handlers: readonly string[]): typeof workers =>
    workers.filter(({ id, works }) => id !== worker && handlers.some((one) => works.includes(one)));
  const others = await countOtherSlots(tx, othersWith(lacked), limits.concurrency?.perProcess);

  const own = workers.find(({ id }) => id === worker);
  const peers = othersWith(works);
  const share =
    global && own?.concurrency && peers.length > 0 && shareUsed !== undefined
      ? shareOf(global, own, peers) - shareUsed - jobs.length
      : Infinity;
  const runningInProcess = request.running + jobs.length;
  const under = (some: FlowLimits): StartDecision =>
    decideStarts({ limits: some, handler, runningInProcess, now });
  const rate = under({ rateLimit: limits.rateLimit });
  const room = {
    count: Math.min(under({ concurrency: { global } }).count, rate.count),
    bytes: bytesFor(claim, queue),
    otherWorks: lacked.filter((work) => others.some(({ works }) => works.includes(work))),
    otherSlots: sumOf(others, ({ slots }) => slots),
    leftFor,
  };
  return { slots: under({ concurrency: limits.concurrency }).count, rate, share, room };
}

/**
 * The other workers that have free slots for the queue. A full worker counts as one slot if it runs
 * nothing of this queue, so that capacity is left for it when one of its attempts ends.
 */
async function countOtherSlots(
  tx: QueueTransaction,
  workers: Awaited<ReturnType<QueueTransaction["workers"]>>,
  perProcess = Infinity,
): Promise<readonly { readonly works: readonly string[]; readonly slots: number }[]> {
  const leases = Map.groupBy(
    workers.length > 0 ? await tx.leases() : [],
    ({ worker = "" }) => worker,
  );
  return workers.flatMap(({ id, works, concurrency }) => {
    const own = leases.get(id) ?? [];
    const inQueue = own.filter(({ work }) => tx.members.includes(work)).length;
    const free = Math.min(concurrency - own.length, perProcess - inQueue);
    const slots = Math.max(free, Number(inQueue === 0));
    return slots > 0 ? { works, slots } : [];
  });
}

/** Leases or reserves the picked Jobs, and counts them against the rate limit. */
async function holdJobs(
  { request, now, free }: Claim,
  queue: QueueClaim,
  { state, usage }: Inspected,
  picked: readonly (readonly Candidate[])[],
): Promise<void> {
  const jobs = interleave(picked);
  if (jobs.length === 0) return;
  const { worker, leaseMs, startsAtOnce } = request;
  const hold = { worker: reserves(queue) ? undefined : worker, at: now, until: now + leaseMs };
  const held = await queue.tx.hold(jobs, hold);
  queue.jobs = queue.jobs.concat(jobs.flatMap(({ seq }) => held.get(seq) ?? []));
  free[reserves(queue) ? "ahead" : "slots"] -= held.size;
  free[reserves(queue) ? "bytes" : "leaseBytes"] -= sumOf(jobs, ({ bytes }) => bytes);
  if (usage.limits.rateLimit === undefined && !state.hasGroupLimits) return;

  // A Job past its deadline uses none of the rate limit: the worker fails it without a start.
  const starting = jobs.filter(({ seq }) => (held.get(seq)?.record.deadlineAt ?? Infinity) > now);
  const groups = [...Map.groupBy(starting, ({ groupKey }) => groupKey)].filter(
    ([key]) => key !== NO_GROUP,
  );
  const own = await usage.ownLimits(groups.map(([key]) => key));
  const counted = (
    groupKey: string,
    count: number,
    rate: Rate | undefined,
  ): readonly RateStarts[] =>
    rate && count > 0 ? [{ groupKey, count, expiresAt: expiryOf(rate, now, startsAtOnce) }] : [];
  const starts = [
    ...counted(NO_GROUP, starting.length, totalRateOf(usage.limits)),
    ...groups.flatMap(([key, { length }]) =>
      counted(key, length, limitsOfGroup(usage.limits, own.get(key)).rate),
    ),
  ];
  if (starts.length > 0) await queue.tx.addStarts(queue.request.name, starts);
}

/** Until when a start at `now` counts against the rate limit. */
function expiryOf({ perSeconds }: Rate, now: Instant, startsAtOnce: boolean | undefined): Instant {
  const windowMs = perSeconds * 1000;
  const marginMs = startsAtOnce ? 0 : Math.min(windowMs * RATE_MARGIN.fraction, RATE_MARGIN.maxMs);
  const bucketMs = startsAtOnce ? 1 : Math.ceil(windowMs / RATE_ROWS);
  return Math.ceil((now + windowMs + marginMs) / bucketMs) * bucketMs;
}

function reportsOf({ request, now }: Claim, queues: readonly QueueClaim[]): readonly QueueReport[] {
  const ended = new Set(request.writes.map(({ before }) => before.worker && before.work));
  return queues.map(({ request: queue, report, leftFor, tx: { members } }) =>
    withOffers(report, {
      queue,
      leftFor: Object.fromEntries(leftFor),
      members,
      hasEnds: members.some((work) => ended.has(work)),
      now,
    }),
  );
}
