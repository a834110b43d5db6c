import { performance } from "node:perf_hooks";
import type { Instant } from "@mesh/input";
import type { Turn } from "../../flow/claim.ts";
import { newTurn } from "../../flow/claim.ts";
import type { Row } from "./builder.ts";

// Each handler's waiting Jobs are one range of the index `jobs_queue`, called a lane. A claim reads
// only lanes with due Jobs, each from a cursor, so idle handlers and dead index entries cost it
// nothing. A Job can appear behind a cursor, as when its transaction commits late. Every scan for
// the heads of the lanes therefore moves the cursors back to the first waiting Job.

export interface Lane {
  readonly work: string;
  /** With `seq`, the position from which the next claim reads. */
  dueAt: Instant;
  seq: number;
  /** The handler has limits, pauses or sorted Jobs, and is claimed through flow control. */
  isControlled: boolean;
  readonly turn: Turn;
  /** What its last such claim expects, and when one last found nothing. */
  blockedUntil: Instant;
  blockedAt: number;
}

/** What one worker knows about its lanes. Times other than cursors are monotonic. */
export interface Lanes {
  readonly all: ReadonlyMap<string, Lane>;
  /** Lanes with due Jobs, the least recently served first. */
  readonly due: Set<Lane>;
  /** When the next Job becomes claimable, according to the last scan. */
  nextAt: Instant | undefined;
  scanAt: number;
  fullScanAt: number;
}

export const START = Number.MIN_SAFE_INTEGER;
/** How long a backlog can hide a new Job of another handler. */
const SCAN_MS = 50;
/** A slower scan is walking dead rows, which an open snapshot keeps from being vacuumed. */
const SLOW_SCAN_MS = 10;
/** Slow scans get one part in this many of the time. */
const SCAN_SHARE = 20;
const MAX_SCAN_DELAY_MS = 10_000;

/** Finds the lanes of a list of handlers, in constant time for a list that was seen before. */
export function laneCache(): (works: readonly string[]) => Lanes {
  const byList = new WeakMap<readonly string[], Lanes>();
  let rotation = 0;
  return (works) => {
    let lanes = byList.get(works);
    if (lanes === undefined) {
      // A caller that passes a new list each time also gets its handlers in turn.
      const first = rotation++ % Math.max(1, works.length);
      const inTurn = [...works.slice(first), ...works.slice(0, first)];
      const all = new Map(inTurn.map((work) => [work, newLane(work)]));
      lanes = { all, due: new Set(), nextAt: undefined, scanAt: 0, fullScanAt: 0 };
      byList.set(works, lanes);
    }
    return lanes;
  };
}

const newLane = (work: string): Lane => ({
  work,
  dueAt: START,
  seq: 0,
  isControlled: false,
  turn: newTurn(),
  blockedUntil: START,
  blockedAt: -Infinity,
});

/** Applies the result of a scan, and decides when the next one is affordable. */
export function moveCursors(
  lanes: Lanes,
  heads: readonly Row[],
  { at, isFull }: { readonly at: Instant; readonly isFull: boolean },
): void {
  const clock = performance.now();
  let nextAt = isFull ? Infinity : at + Math.ceil(lanes.fullScanAt - clock);
  let elapsedMs = 0;
  for (const head of heads) {
    const lane = lanes.all.get(head.work as string) as Lane;
    const sortedAt = Math.min(
      Number(head.sorted_at ?? Infinity),
      Number(head.delayed_at ?? Infinity),
    );
    const dueAt = Math.min(Number(head.due_at ?? Infinity), sortedAt);
    lane.isControlled = Boolean(head.has_controls) || head.sorted_at !== null || sortedAt <= at;
    if (!lane.isControlled || dueAt > at) lane.blockedUntil = START;
    lane.dueAt = Math.min(dueAt, at);
    lane.seq = dueAt <= at && !lane.isControlled ? (head.seq as number) : 0;
    if (dueAt <= at) lanes.due.add(lane);
    else lanes.due.delete(lane);
    nextAt = Math.min(
      nextAt,
      Math.max(dueAt, lane.blockedUntil),
      (head.reserved_until ?? Infinity) as Instant,
    );
    elapsedMs = Math.max(elapsedMs, Number(head.elapsed_ms ?? 0));
  }
  lanes.nextAt = nextAt === Infinity ? undefined : nextAt;
  // Each handler costs a scan about 10 µs, however few rows are dead.
  lanes.scanAt = clock + Math.max(SCAN_MS, heads.length * 0.01 * SCAN_SHARE);
  if (isFull && elapsedMs > SLOW_SCAN_MS) {
    lanes.fullScanAt = clock + Math.min(elapsedMs * SCAN_SHARE, MAX_SCAN_DELAY_MS);
  }
}

export type Share = Pick<Lane, "work" | "dueAt" | "seq"> & { readonly quota: number };

/** Divides `limit` evenly among the due lanes; the remainder goes to those whose turn it is. */
export function shares({ due }: Lanes, limit: number): readonly Share[] {
  const result: Share[] = [];
  for (const { work, dueAt, seq } of due) {
    const quota = Math.ceil((limit - result.length) / due.size);
    if (quota <= 0) break;
    result.push({ work, dueAt, seq, quota });
  }
  return result;
}

/** Moves the lanes that got a full turn to the back, and drops those that had too few Jobs. */
export function endTurns(
  { all, due }: Lanes,
  asked: readonly Share[],
  countOf: (work: string) => number,
): void {
  for (const { work, quota } of asked) {
    const lane = all.get(work) as Lane;
    if (countOf(work) < quota || quota === asked[0]?.quota) due.delete(lane);
    if (countOf(work) === quota) due.add(lane);
  }
}
