import { performance } from "node:perf_hooks";
import type { Instant } from "@mesh/input";
import type { JobRecord } from "../records.ts";
import type { ClaimRequest, ReservedJob, Store } from "../store.ts";
import type { Columns, Row } from "./builder.ts";
import type { Database } from "./database.ts";
import { takenJob } from "./job-rows.ts";

// Each handler's waiting Jobs are one range of the index `jobs_queue`, called a lane. A claim reads
// only lanes with due Jobs, each from a cursor, so idle handlers and dead index entries cost it
// nothing. A Job can appear behind a cursor, as when its transaction commits late. Every scan for
// the heads of the lanes therefore moves the cursors back to the first waiting Job.

/** A database's statements on lanes. $1 is a batch of `LANE` rows in all of them. */
export interface QueueStatements {
  /** The first Job of each lane that is not reserved beyond $2. */
  readonly heads: string;
  /** Leases Jobs that are due at $3 to the worker $5, until $4. */
  readonly claim: string;
  /** Reserves Jobs that are due at $3, until $4. */
  readonly reserve: string;
}

const LANE: Columns = [
  ["work", "work", "text"],
  ["dueAt", "due_at", "bigint"],
  ["seq", "seq", "bigint"],
  ["quota", "quota", "int"],
];

interface Lane {
  readonly work: string;
  /** With `seq`, the position from which the next claim reads. */
  dueAt: Instant;
  seq: number;
}

/** What one worker knows about its lanes. Times other than cursors are monotonic. */
interface Lanes {
  readonly all: ReadonlyMap<string, Lane>;
  /** Lanes with due Jobs, the least recently served first. */
  readonly due: Set<Lane>;
  /** When the next Job becomes claimable, according to the last scan. */
  nextAt: Instant | undefined;
  scanAt: number;
  fullScanAt: number;
}

const START = Number.MIN_SAFE_INTEGER;
/** How long a backlog can hide a new Job of another handler. */
const SCAN_MS = 50;
/** A slower scan is walking dead rows, which an open snapshot keeps from being vacuumed. */
const SLOW_SCAN_MS = 10;
/** Slow scans get one part in this many of the time. */
const SCAN_SHARE = 20;
const MAX_SCAN_DELAY_MS = 10_000;
/** Between slow full scans, Jobs that commit at most this late are still found at once. */
const LOOKBACK_MS = 250;

export interface Queue extends Required<Pick<Store, "claimJobs" | "reserveJobs">> {
  nextDueAt(works: readonly string[]): Promise<Instant | undefined>;
}

/** Claims and reserves due Jobs: handlers take turns, and each gets its oldest Jobs first. */
export function queue({ run, now }: Database, sql: QueueStatements): Queue {
  const lanesOf = laneCache();

  async function scan(lanes: Lanes, expiredBy: Instant): Promise<void> {
    const at = now();
    const isFull = performance.now() >= lanes.fullScanAt;
    const items = Array.from(lanes.all.values(), ({ work, dueAt, seq }) =>
      isFull || dueAt >= at - LOOKBACK_MS
        ? { work, dueAt: isFull ? START : at - LOOKBACK_MS, seq: 0 }
        : { work, dueAt, seq },
    );
    moveCursors(lanes, await run(sql.heads, [{ columns: LANE, items }, expiredBy]), { at, isFull });
  }

  /** Repeats until `limit` is reached or no lane is left: a lane may hold less than a share. */
  async function take(
    { works, limit, leaseMs, worker, keepsReservations }: ClaimRequest,
    statement: "claim" | "reserve",
    accepts: (work: string) => boolean,
  ): Promise<readonly ReservedJob[]> {
    const lanes = lanesOf(works);
    const expiredBy = keepsReservations ? START : now();
    let taken: readonly ReservedJob[] = [];
    let hasScanned = false;
    try {
      while (taken.length < limit) {
        if (!hasScanned && (lanes.due.size === 0 || performance.now() >= lanes.scanAt)) {
          hasScanned = true;
          await scan(lanes, expiredBy);
        }
        const items = shares(lanes, limit - taken.length);
        if (items.length === 0 || !items.every(({ work }) => accepts(work))) break;
        const at = now();
        const values = [{ columns: LANE, items }, expiredBy, at, at + leaseMs];
        const rows = await run(
          sql[statement],
          statement === "claim" ? [...values, worker] : values,
        );
        const hold = {
          worker: statement === "claim" ? worker : undefined,
          at,
          until: at + leaseMs,
        };
        taken = taken.concat(advance(lanes, items, rows).map((row) => takenJob(row, hold)));
      }
    } catch (error) {
      // Earlier statements are committed, and their Jobs must not wait for a lease to expire.
      if (taken.length === 0) throw error;
    }
    return taken;
  }

  return {
    claimJobs: async (request): Promise<readonly JobRecord[]> =>
      (await take(request, "claim", () => true)).map(({ record }) => record),
    reserveJobs: (request, isShort) => take(request, "reserve", isShort),
    async nextDueAt(works) {
      const lanes = lanesOf(works);
      // A slow scan is not repeated: the claim before this call has just made one.
      if (performance.now() >= lanes.fullScanAt) await scan(lanes, now());
      return lanes.nextAt;
    },
  };
}

/** Finds the lanes of a list of handlers, in constant time for a list that was seen before. */
function laneCache(): (works: readonly string[]) => Lanes {
  const byList = new WeakMap<readonly string[], Lanes>();
  let rotation = 0;
  return (works) => {
    let lanes = byList.get(works);
    if (lanes === undefined) {
      // A caller that passes a new list each time also gets its handlers in turn.
      const first = rotation++ % Math.max(1, works.length);
      const inTurn = [...works.slice(first), ...works.slice(0, first)];
      const all = new Map(inTurn.map((work) => [work, { work, dueAt: START, seq: 0 }]));
      lanes = { all, due: new Set(), nextAt: undefined, scanAt: 0, fullScanAt: 0 };
      byList.set(works, lanes);
    }
    return lanes;
  };
}

/** Applies the result of a scan, and decides when the next one is affordable. */
function moveCursors(
  lanes: Lanes,
  heads: readonly Row[],
  { at, isFull }: { readonly at: Instant; readonly isFull: boolean },
): void {
  const clock = performance.now();
  let nextAt = isFull ? Infinity : at + Math.ceil(lanes.fullScanAt - clock);
  let elapsedMs = 0;
  for (const head of heads) {
    const lane = lanes.all.get(head.work as string) as Lane;
    const dueAt = (head.due_at ?? Infinity) as Instant;
    lane.dueAt = Math.min(dueAt, at);
    lane.seq = dueAt <= at ? (head.seq as number) : 0;
    if (dueAt <= at) lanes.due.add(lane);
    else lanes.due.delete(lane);
    nextAt = Math.min(nextAt, dueAt, (head.reserved_until ?? Infinity) as Instant);
    elapsedMs = Math.max(elapsedMs, Number(head.elapsed_ms ?? 0));
  }
  lanes.nextAt = nextAt === Infinity ? undefined : nextAt;
  // Each handler costs a scan about 5 µs, however few rows are dead.
  lanes.scanAt = clock + Math.max(SCAN_MS, heads.length * 0.005 * SCAN_SHARE);
  if (isFull && elapsedMs > SLOW_SCAN_MS) {
    lanes.fullScanAt = clock + Math.min(elapsedMs * SCAN_SHARE, MAX_SCAN_DELAY_MS);
  }
}

type Share = Readonly<Lane> & { readonly quota: number };

/** Divides `limit` evenly among the due lanes; the remainder goes to those whose turn it is. */
function shares({ due }: Lanes, limit: number): readonly Share[] {
  const result: Share[] = [];
  for (const { work, dueAt, seq } of due) {
    const quota = Math.ceil((limit - result.length) / due.size);
    if (quota <= 0) break;
    result.push({ work, dueAt, seq, quota });
  }
  return result;
}

/** Moves the cursors past the taken rows, and returns those in the order in which they start. */
function advance(lanes: Lanes, asked: readonly Share[], rows: readonly Row[]): readonly Row[] {
  const byWork = new Map(asked.map(({ work }) => [work, [] as Row[]]));
  for (const row of rows) byWork.get(row.work as string)?.push(row);
  const largest = asked[0]?.quota ?? 0;
  for (const { work, quota } of asked) {
    const lane = lanes.all.get(work) as Lane;
    const own = (byWork.get(work) as Row[]).sort(inQueueOrder);
    const last = own.at(-1);
    lane.dueAt = (last?.due_at ?? lane.dueAt) as Instant;
    lane.seq = (last?.seq ?? lane.seq) as number;
    // A lane that got a full turn moves to the back.
    if (own.length < quota || quota === largest) lanes.due.delete(lane);
    if (own.length === quota) lanes.due.add(lane);
  }
  return interleave([...byWork.values()]);
}

/** The first item of each list, then the second of each, and so on. */
export function interleave<T>(lists: readonly (readonly T[])[]): readonly T[] {
  if (lists.length === 1) return lists[0] as readonly T[];
  const turns: T[][] = [];
  for (const list of lists) {
    list.forEach((item, turn) => {
      if (turn === turns.length) turns.push([]);
      turns[turn]?.push(item);
    });
  }
  return ([] as T[]).concat(...turns);
}

const inQueueOrder = (a: Row, b: Row): number =>
  (a.due_at as number) - (b.due_at as number) || (a.seq as number) - (b.seq as number);
