import type { Instant } from "@mesh/input";
import { FOREVER } from "@mesh/views";
import type { QueueReport, QueueState } from "../exchange.ts";

// A claim reads each index from a cursor, so dead rows cost it nothing. A Job can appear behind a
// cursor, as when its transaction commits late, so a claim sometimes rewinds and reads from the
// start. That is cheap until an old snapshot keeps dead rows from being removed. Rewinds then
// become rare enough to take a fixed share of the time. Between them, a rescan reads again what the
// cursor passed in the last 20 seconds, which costs the same however old the snapshot is.

/** A position in the start order of one priority. */
type QueuePosition = readonly [dueAt: Instant, seq: number];

/** Where the next claim reads a queue. The names are those of the type `claim_state`. */
export interface Position {
  readonly is_rewind: boolean;
  readonly due_at: Instant;
  readonly seq: number;
  readonly levels: Readonly<Record<string, QueuePosition>>;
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
  /** The search for startable groups goes back from `flood_end`, and has reached this turn. */
  readonly searched_to: readonly [xid: number, seq: number] | null;
  /** The least number of turns that it reads next. 0 if it waits for the pass to be due. */
  readonly search_step: number;
  /** The Jobs that were claimed since the pass last had its share. */
  readonly pass_credit: number;
  /** Set if the ended attempts may pass on their slots without a count. */
  readonly full_under?: string | undefined;
}

export interface Cursor {
  readonly position: Position;
  /** The last claim left due Jobs behind, so newer Jobs are far ahead of the position. */
  readonly hasBacklog: boolean;
  readonly rewoundAt: Instant;
  /** The last rewind or rescan. */
  readonly rescannedAt: Instant;
  /** The positions just before the last two of them. The next rescan starts at the first. */
  readonly marks: readonly [Position, Position];
  /** A Job may be further behind than a rescan reads, so a rewind takes its place. */
  readonly needsRewind: boolean;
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
  /** It passed groups whose first Job is for a handler that this worker lacks. */
  readonly has_passed_others: boolean;
  readonly timer_at: Instant | null;
  readonly scan_ms: number;
}

/** The last row of the function `claim`. */
export interface Report {
  readonly queues: readonly ClaimState[];
  readonly outlooks: Readonly<Record<string, [isWaiting: boolean, nextAt: Instant | null]>> | null;
  readonly inspectMs: number;
  /** The server's time. */
  readonly at: Instant;
  /** For a rescan: when the last reservation of a worker that has vanished ends, at the latest. */
  readonly abandonedUntil: Instant | null;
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
const RESCAN_MS = 10_000;
const MAX_PASS_CREDIT = 1_000;
/** The function `claim` lists an open transaction as old once this many others have begun. */
const OLD_XID_AGE = 200;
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
  searched_to: null,
  search_step: 0,
  pass_credit: 0,
};

/**
 * The position for a claim at `now`. `knowsRoom` says that the exchange ends attempts of the queue,
 * and that each of them had a lease, so a full queue has exactly their slots free.
 */
export function positionAt(cursor: Cursor | undefined, now: Instant, knowsRoom: boolean): Position {
  if (cursor === undefined) return FIRST_POSITION;
  const { hasBacklog, rewoundAt, full } = cursor;
  const isRescan = isRescanDue(cursor, now);
  const position = isRescan ? movedBack(cursor.position, cursor.marks[0]) : cursor.position;
  const rewindDelayMs = rewindDelayOf(cursor);
  const isSlow = rewindDelayMs > RECHECK_MS;
  // Among many backlogs, each is visited too rarely to afford a rewind each time.
  const isBulk = hasBacklog && position.last_taken >= BULK.jobs;
  const waitMs = Math.max(rewindDelayMs, isBulk ? BULK.recheckMs : hasBacklog ? RECHECK_MS : 0);
  const recountMs = Math.min(waitMs, RESCAN_MS);
  const isFull = knowsRoom && full !== undefined && isWithin(now, full.countedAt, recountMs);
  const full_under = isFull ? full.limits : undefined;
  if (!isWithin(now, rewoundAt, waitMs)) {
    // A priority that is known and empty is cheaper to skip than one that is unknown.
    const levels = isSlow ? mapLevels(position, () => [START, 0]) : {};
    return { ...position, ...REWOUND, levels, full_under };
  }
  const lookBack = (at: QueuePosition): QueuePosition => earlierOf(at, [now - LOOKBACK_MS, 0]);
  const fifo = [position.due_at, position.seq] as const;
  const isPlain = Object.keys(position.levels).length === 0;
  const [due_at, seq] = hasBacklog && isPlain ? fifo : lookBack(fifo);
  const levels = mapLevels(position, lookBack);
  const leases_from = isSlow ? position.leases_from : START;
  return { ...position, is_rewind: false, due_at, seq, levels, leases_from, full_under };
}

export const isRescanDue = (cursor: Cursor | undefined, now: Instant): boolean =>
  cursor !== undefined && !isWithin(now, cursor.rescannedAt, RESCAN_MS);

function movedBack(position: Position, mark: Position): Position {
  const [due_at, seq] = earlierOf([position.due_at, position.seq], [mark.due_at, mark.seq]);
  const levels = mapLevels(position, (at, rank) => earlierOf(at, mark.levels[rank] ?? [START, 0]));
  return { ...position, due_at, seq, levels, since: Math.min(position.since, mark.since) };
}

/** The fields of the next cursor that decide its rescans. */
function rescansAfter(
  queue: ClaimState,
  { cursor: before, now, abandonedUntil }: Claim,
): Pick<Cursor, "rescannedAt" | "marks" | "needsRewind"> {
  // A debounced Job can wait behind the cursor for as long as its predecessor runs.
  const hasKeys = queue.has_debounce;
  if (before === undefined) {
    return { rescannedAt: now, marks: [FIRST_POSITION, FIRST_POSITION], needsRewind: hasKeys };
  }
  const hasRescanned = queue.is_rewind || isRescanDue(before, now);
  const marks = hasRescanned ? ([before.marks[1], before.position] as const) : before.marks;
  // A transaction that was open at both marks is old by now, unless the server is this quiet.
  const isQuiet = marks[1].turns_from - marks[0].turns_from <= OLD_XID_AGE;
  const hasOldEnded = marks[1].old_xids.some((xid) => !queue.old_xids.includes(xid));
  const hasAbandoned = (queue.is_rewind ? now : before.rewoundAt) < abandonedUntil;
  const stillNeeds = before.needsRewind && !queue.is_rewind;
  return {
    rescannedAt: hasRescanned ? now : before.rescannedAt,
    marks,
    needsRewind: hasKeys || isQuiet || hasOldEnded || hasAbandoned || stillNeeds,
  };
}

/** One claim of a queue: what was sent, and the Jobs that it gave. */
interface Claim {
  readonly cursor: Cursor | undefined;
  readonly now: Instant;
  readonly jobs: number;
  /** Until then, reservations that nobody will start or release may end behind the cursor. */
  readonly abandonedUntil: Instant;
}

/** The report of one queue for the worker, with the cursor for its next claim. */
export function readReport(report: Report, queue: ClaimState, claim: Claim): QueueReport {
  const { name, limits, is_rewind } = queue;
  const { cursor: before, now } = claim;
  const [isWaiting, at] = (queue.state === "drained" && report.outlooks?.[name]) || [
    false,
    queue.next_at,
  ];
  const isLeftToOthers = queue.state === "backlog" && queue.has_passed_others && claim.jobs === 0;
  const ownState = queue.state === "still locked" ? "locked" : queue.state;
  const state = isWaiting || isLeftToOthers ? "waiting" : ownState;
  const baseMs = BASE_MS.claim + BASE_MS.queue * report.queues.length + BASE_MS.job * claim.jobs;
  const costs = before?.rewindCostsMs ?? [0, 0];
  const counted = limits === null ? undefined : { limits, countedAt: now };
  const isLocked = queue.has_locked || (queue.has_sorted && (at ?? Infinity) <= now);
  const lockedAt = claim.jobs > 0 ? START : isLocked ? now : (before?.lockedAt ?? START);
  const cursor: Cursor = {
    position: positionAfter(queue, claim),
    lockedAt,
    hasBacklog: queue.state !== "drained",
    rewoundAt: is_rewind ? now : (before?.rewoundAt ?? now),
    ...rescansAfter(queue, claim),
    rewindCostsMs: is_rewind ? [costs[1], report.inspectMs + queue.scan_ms - baseMs] : costs,
    full: queue.global_room !== 0 ? undefined : queue.was_counted ? counted : before?.full,
  };
  const mayHaveMissed = !is_rewind && !cursor.hasBacklog;
  const rewindAt = cursor.rewoundAt + rewindDelayOf(cursor);
  const recheckAt = Math.max(now + 1, Math.min(rewindAt, cursor.rescannedAt + RESCAN_MS));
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
  const isRescan = !queue.is_rewind && isRescanDue(before, now);
  const recently = Math.min(queue.timer_at ?? now, now - TIMER_LOOKBACK_MS);
  return {
    is_rewind: queue.is_rewind,
    due_at: queue.due_at,
    seq: queue.seq,
    levels: queue.levels,
    // A rescan may not have reached the unknown priorities, which `since` must not pass unread.
    scanned_rank: isRescan && queue.has_sorted ? START : queue.scanned_rank,
    since: queue.is_rewind || isRescan ? recently : queue.since,
    turns_from: queue.turns_from,
    leases_from:
      queue.leases_from === START ? (before?.position.leases_from ?? START) : queue.leases_from,
    old_xids: queue.old_xids,
    passed_groups: queue.passed_groups,
    flood_end: queue.flood_end,
    searched_to: queue.searched_to,
    search_step: queue.search_step,
    pass_credit: Math.min(queue.pass_credit + jobs, MAX_PASS_CREDIT),
    last_taken: Math.max(jobs, Math.floor(queue.last_taken * 0.75)),
  };
}

function prefetchOf(queue: ClaimState): QueueReport["prefetch"] {
  if (queue.may_prefetch) return "any";
  return queue.allows_successors && (queue.global_room ?? 0) >= 0 ? "successors" : "none";
}

function rewindDelayOf({ rewindCostsMs, needsRewind }: Cursor): number {
  const delayMs = Math.max(0, Math.min(...rewindCostsMs)) * REWIND_SHARE;
  return Math.floor(Math.min(delayMs, needsRewind ? RESCAN_MS : MAX_REWIND_DELAY_MS));
}

/** False after the clock was set back. */
const isWithin = (now: Instant, from: Instant, ms: number): boolean =>
  now >= from && now < from + ms;

const earlierOf = (a: QueuePosition, b: QueuePosition): QueuePosition =>
  (a[0] - b[0] || a[1] - b[1]) <= 0 ? a : b;

function mapLevels(
  { levels }: Position,
  move: (at: QueuePosition, rank: string) => QueuePosition,
): Position["levels"] {
  return Object.fromEntries(Object.entries(levels).map(([rank, at]) => [rank, move(at, rank)]));
}
