import type { Instant } from "@mesh/input";
import { FOREVER } from "@mesh/views";
import type { QueueReport, QueueState } from "../exchange.ts";

// A claim reads each index from a cursor, so dead rows cost it nothing. A Job can appear behind a
// cursor, as when its transaction commits late, so a claim sometimes rewinds and reads from the
// start. That is cheap until an old snapshot keeps dead rows from being removed. Rewinds then
// become rare enough to take a fixed share of the time, and between them a *review* reads the last
// seconds again, which costs the same however old the snapshot is.

/** Where the next claim reads a queue. The names are those of the type `claim_state`. */
export interface Position {
  readonly is_rewind: boolean;
  readonly due_at: Instant;
  readonly seq: number;
  readonly levels: Readonly<Record<string, readonly [dueAt: Instant, seq: number]>>;
  readonly scanned_rank: number;
  /** No delayed Job or timed turn is due before this, and no unknown priority has an older Job. */
  readonly since: Instant;
  readonly turns_from: number;
  /** Transactions that were open for long, and can still commit turns before `turns_from`. */
  readonly old_xids: readonly number[];
  readonly leases_from: Instant;
  /** How many groups in a row were blocked at the front of the turns. */
  readonly passed_groups: number;
  /** The Jobs that the last claim took, or a fading share of what an earlier one did. */
  readonly last_taken: number;
  /** While blocked groups are passed: the transaction from which turns are read in order again. */
  readonly flood_end: number;
  /** How many of the turns before it the next claim reads, from the back. */
  readonly back_step: number;
  /** Set if the ended attempts may pass on their slots without a count. */
  readonly full_under?: string | undefined;
}

export interface Cursor {
  readonly position: Position;
  /** The last claim left due Jobs behind, so newer Jobs are far ahead of the position. */
  readonly hasBacklog: boolean;
  readonly rewoundAt: Instant;
  /** The last rewind or review. */
  readonly reviewedAt: Instant;
  /** A long transaction has ended since the last rewind. A review may not reach its Jobs. */
  readonly mayHaveLateJobs: boolean;
  /** What the last two rewinds cost. One can be slow by chance, as on a new connection. */
  readonly rewindCostsMs: readonly [number, number];
  /** When a Job with a group or priority was last found locked. Not every claim looks at it. */
  readonly lockedAt: Instant;
  /** The queue was exactly at its global limit when its leases were last counted. */
  readonly full?: { readonly limits: string; readonly countedAt: Instant } | undefined;
}

/** What the function `claim` says about a queue, as far as it is read here. */
export interface ClaimState extends Omit<Position, "full_under"> {
  readonly name: string;
  readonly state: QueueState | "still locked";
  readonly next_at: Instant | null;
  readonly limits: string | null;
  readonly has_debounce: boolean;
  readonly may_prefetch: boolean;
  readonly allows_successors: boolean;
  readonly global_room: number | null;
  readonly was_counted: boolean;
  readonly has_sorted: boolean;
  readonly has_locked: boolean;
  readonly timer_at: Instant | null;
  readonly scan_ms: number;
}

/** The last row of the function `claim`. */
export interface Report {
  readonly queues: readonly ClaimState[];
  readonly outlooks: Readonly<Record<string, [isWaiting: boolean, nextAt: Instant | null]>> | null;
  readonly inspectMs: number;
}

export const START = Number.MIN_SAFE_INTEGER;
/** How long a backlog can hide a Job behind the cursor, and a full queue go without a count. */
const RECHECK_MS = 250;
const BULK = { jobs: 50, recheckMs: 1_000 };
/** Between rewinds, Jobs that commit at most this late are still found at once. */
const LOOKBACK_MS = 250;
const TIMER_LOOKBACK_MS = 1_000;
/** Rewinds get one part in this many of the time. */
const REWIND_SHARE = 50;
const MAX_REWIND_DELAY_MS = 600_000;
/** A review reads twice as far back, and so finds the Jobs of all transactions of this length. */
const REVIEW_MS = 10_000;
/** What a claim takes when it meets no dead row. */
const BASE_MS = { claim: 1, queue: 0.03, job: 0.005 };

/** The cursor of turns never skips a row, so a rewind keeps it. */
const REWOUND = {
  is_rewind: true,
  due_at: START,
  seq: 0,
  scanned_rank: START,
  since: START,
  leases_from: START,
};

const FIRST_POSITION: Position = {
  ...REWOUND,
  levels: {},
  turns_from: 0,
  old_xids: [],
  passed_groups: 0,
  last_taken: 0,
  flood_end: 0,
  back_step: 0,
};

/**
 * The position for a claim at `now`. `knowsRoom` says that the exchange ends attempts of the queue,
 * and that each of them had a lease, so a full queue has exactly their slots free.
 */
export function positionAt(cursor: Cursor | undefined, now: Instant, knowsRoom: boolean): Position {
  if (cursor === undefined) return FIRST_POSITION;
  const { position, hasBacklog, rewoundAt, full } = cursor;
  const rewindDelayMs = rewindDelayOf(cursor);
  const isSlow = rewindDelayMs > RECHECK_MS;
  // Among many backlogs, each is visited too rarely to afford a rewind each time.
  const isBulk = hasBacklog && position.last_taken >= BULK.jobs;
  const waitMs = Math.max(rewindDelayMs, isBulk ? BULK.recheckMs : hasBacklog ? RECHECK_MS : 0);
  const isFull = knowsRoom && full !== undefined && isWithin(now, full.countedAt, waitMs);
  const full_under = isFull ? full.limits : undefined;
  if (!isWithin(now, rewoundAt, waitMs)) {
    // A priority that is known and empty is cheaper to skip than one that is unknown.
    const levels = isSlow ? mapLevels(position, () => [START, 0]) : {};
    return { ...position, ...REWOUND, levels, full_under };
  }
  const isReview = isReviewDue(cursor, now);
  const from = now - (isReview ? 2 * REVIEW_MS : LOOKBACK_MS);
  const lookBack = (at: readonly [Instant, number]): readonly [Instant, number] =>
    at[0] < from ? at : [from, 0];
  const fifo = [position.due_at, position.seq] as const;
  const isPlain = Object.keys(position.levels).length === 0;
  const [due_at, seq] = hasBacklog && isPlain && !isReview ? fifo : lookBack(fifo);
  const levels = mapLevels(position, lookBack);
  const leases_from = isSlow ? position.leases_from : START;
  const since = isReview ? Math.min(position.since, from) : position.since;
  return { ...position, is_rewind: false, due_at, seq, levels, since, leases_from, full_under };
}

const isReviewDue = (cursor: Cursor | undefined, now: Instant): boolean =>
  cursor !== undefined && !isWithin(now, cursor.reviewedAt, REVIEW_MS);

/** One claim of a queue: what was sent, and the Jobs that it gave. */
interface Claim {
  readonly cursor: Cursor | undefined;
  readonly now: Instant;
  readonly jobs: number;
}

/** The report of one queue for the worker, with the cursor for its next claim. */
export function readReport(report: Report, queue: ClaimState, claim: Claim): QueueReport {
  const { name, limits, is_rewind } = queue;
  const { cursor: before, now } = claim;
  const [isWaiting, at] = (queue.state === "drained" && report.outlooks?.[name]) || [
    false,
    queue.next_at,
  ];
  const state = queue.state === "still locked" ? "locked" : isWaiting ? "waiting" : queue.state;
  const baseMs = BASE_MS.claim + BASE_MS.queue * report.queues.length + BASE_MS.job * claim.jobs;
  const costs = before?.rewindCostsMs ?? [0, 0];
  const counted = limits === null ? undefined : { limits, countedAt: now };
  const isLocked = queue.has_locked || (queue.has_sorted && (at ?? Infinity) <= now);
  const lockedAt = claim.jobs > 0 ? START : isLocked ? now : (before?.lockedAt ?? START);
  const hasOldEnded = (before?.position.old_xids ?? []).some((id) => !queue.old_xids.includes(id));
  const cursor: Cursor = {
    position: positionAfter(queue, claim),
    lockedAt,
    hasBacklog: queue.state !== "drained",
    rewoundAt: is_rewind ? now : (before?.rewoundAt ?? now),
    reviewedAt: is_rewind || isReviewDue(before, now) ? now : (before?.reviewedAt ?? now),
    mayHaveLateJobs: !is_rewind && (before?.mayHaveLateJobs === true || hasOldEnded),
    rewindCostsMs: is_rewind ? [costs[1], report.inspectMs + queue.scan_ms - baseMs] : costs,
    full: queue.global_room !== 0 ? undefined : queue.was_counted ? counted : before?.full,
  };
  const mayHaveMissed = !is_rewind && !cursor.hasBacklog;
  const rewindAt = cursor.rewoundAt + rewindDelayOf(cursor);
  const recheckAt = Math.max(now + 1, Math.min(rewindAt, cursor.reviewedAt + REVIEW_MS));
  const dueAt = at === null || at === FOREVER ? Infinity : at;
  const nextAt = !cursor.hasBacklog && isWithin(now, lockedAt, 2 * RECHECK_MS) ? now : dueAt;
  return {
    name,
    state,
    nextAt: mayHaveMissed ? Math.min(nextAt, recheckAt) : nextAt,
    isLimited: limits !== null || queue.has_debounce,
    prefetch: prefetchOf(queue),
    hasProcessLimit: limits?.includes('"perProcess"') ?? false,
    cursor,
  };
}

function positionAfter(queue: ClaimState, { cursor: before, now, jobs }: Claim): Position {
  const isReview = !queue.is_rewind && isReviewDue(before, now);
  const recently = Math.min(queue.timer_at ?? now, now - TIMER_LOOKBACK_MS);
  return {
    is_rewind: queue.is_rewind,
    due_at: queue.due_at,
    seq: queue.seq,
    levels: queue.levels,
    // A review may not have reached the unknown priorities, which `since` must not pass unread.
    scanned_rank: isReview && queue.has_sorted ? START : queue.scanned_rank,
    since: queue.is_rewind || isReview ? recently : queue.since,
    turns_from: queue.turns_from,
    leases_from:
      queue.leases_from === START ? (before?.position.leases_from ?? START) : queue.leases_from,
    old_xids: queue.old_xids,
    passed_groups: queue.passed_groups,
    flood_end: queue.flood_end,
    back_step: queue.back_step,
    last_taken: Math.max(jobs, Math.floor(queue.last_taken * 0.75)),
  };
}

function prefetchOf(queue: ClaimState): QueueReport["prefetch"] {
  if (queue.may_prefetch) return "any";
  return queue.allows_successors && (queue.global_room ?? 0) >= 0 ? "successors" : "none";
}

function rewindDelayOf({ rewindCostsMs, mayHaveLateJobs }: Cursor): number {
  const delayMs = Math.max(0, Math.min(...rewindCostsMs)) * REWIND_SHARE;
  return Math.floor(Math.min(delayMs, mayHaveLateJobs ? REVIEW_MS : MAX_REWIND_DELAY_MS));
}

/** False after the clock was set back. */
const isWithin = (now: Instant, from: Instant, ms: number): boolean =>
  now >= from && now < from + ms;

function mapLevels(
  { levels }: Position,
  move: (at: readonly [Instant, number]) => readonly [Instant, number],
): Position["levels"] {
  return Object.fromEntries(Object.entries(levels).map(([rank, at]) => [rank, move(at)]));
}
