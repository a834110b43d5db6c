import { performance } from "node:perf_hooks";
import type { Instant } from "@mesh/input";
import { claimWithinLimits } from "../../flow/claim.ts";
import { groupBy, interleave } from "../../runtime/lists.ts";
import type { FlowStore } from "../flow.ts";
import type { JobRecord } from "../records.ts";
import type { ClaimRequest, ReservedJob, Store } from "../store.ts";
import type { Columns, Row } from "./builder.ts";
import type { Database } from "./database.ts";
import { takenJob } from "./job-rows.ts";
import type { Lane, Lanes, Share } from "./lanes.ts";
import { endTurns, laneCache, moveCursors, START, shares } from "./lanes.ts";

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

/** Between slow full scans, Jobs that commit at most this late are still found at once. */
const LOOKBACK_MS = 250;
/** A completion in another process sends no notification, so a blocked handler is polled. */
const BLOCKED_POLL_MS = { whileRunning: 250, otherwise: 2_000 };

export interface Queue extends Required<Pick<Store, "claimJobs" | "reserveJobs">> {
  nextDueAt(works: readonly string[]): Promise<Instant | undefined>;
}

/** Claims and reserves due Jobs: handlers take turns. */
export function queue({ run, now }: Database, sql: QueueStatements, flow: FlowStore): Queue {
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

  /** Takes the shares of plain lanes in one statement, and moves their cursors. */
  async function takePlain(
    lanes: Lanes,
    items: readonly Share[],
    {
      leaseMs,
      worker,
      expiredBy,
    }: { leaseMs: number; worker: string | undefined; expiredBy: Instant },
  ): Promise<ReadonlyMap<string, readonly ReservedJob[]>> {
    const at = now();
    const hold = { worker, at, until: at + leaseMs };
    const values = [{ columns: LANE, items }, expiredBy, at, hold.until];
    const rows = await (worker === undefined
      ? run(sql.reserve, values)
      : run(sql.claim, [...values, worker]));
    const taken = new Map<string, readonly ReservedJob[]>();
    for (const [work, own] of groupBy(rows, (row) => row.work as string)) {
      const last = own.sort(inQueueOrder).at(-1) as Row;
      Object.assign(lanes.all.get(work) as Lane, { dueAt: last.due_at, seq: last.seq });
      taken.set(
        work,
        own.map((row) => takenJob(row, hold)),
      );
    }
    return taken;
  }

  async function takeControlled(
    lane: Lane,
    request: ClaimRequest,
  ): Promise<readonly ReservedJob[]> {
    const { work, turn } = lane;
    request.onControlled?.(work);
    const { jobs, nextAt, hasLeases } = await flow.transact((tx) =>
      claimWithinLimits(tx, { ...request, work, turn, now }),
    );
    const pollMs = hasLeases ? BLOCKED_POLL_MS.whileRunning : BLOCKED_POLL_MS.otherwise;
    lane.blockedUntil = Math.min(nextAt, now() + pollMs);
    lane.blockedAt = jobs.length === 0 ? performance.now() : -Infinity;
    return jobs.map((record) => ({ record, wasAbandoned: false }));
  }

  /**
   * Claims, or with `isShort` reserves. It repeats until `limit` is reached or no lane is left,
   * since a lane may hold less than its share.
   */
  async function take(
    request: ClaimRequest,
    isShort?: (work: string) => boolean,
  ): Promise<readonly ReservedJob[]> {
    const { works, limit, leaseMs } = request;
    const lanes = lanesOf(works);
    const expiredBy = request.keepsReservations ? START : now();
    const how = { leaseMs, expiredBy, worker: isShort ? undefined : request.worker };
    const taken = new Map<string, readonly ReservedJob[]>();
    const countRunning = (work: string): number =>
      (request.countRunning?.(work) ?? 0) + (taken.get(work)?.length ?? 0);
    let left = limit;
    let hasScanned = false;
    try {
      while (left > 0) {
        if (!hasScanned && (lanes.due.size === 0 || performance.now() >= lanes.scanAt)) {
          hasScanned = true;
          await scan(lanes, expiredBy);
        }
        if (isShort && !mayReserve(lanes, isShort)) break;
        const items = shares(lanes, left);
        if (items.length === 0) break;
        const counts = new Map<string, number>();
        const add = (work: string, jobs: readonly ReservedJob[] = []): void => {
          counts.set(work, jobs.length);
          taken.set(work, (taken.get(work) ?? []).concat(jobs));
          left -= jobs.length;
        };
        const plain = items.filter(({ work }) => !lanes.all.get(work)?.isControlled);
        const found = plain.length === 0 ? undefined : await takePlain(lanes, plain, how);
        for (const { work } of plain) add(work, found?.get(work));
        for (const { work, quota } of items.filter((item) => !counts.has(item.work))) {
          const lane = lanes.all.get(work) as Lane;
          add(work, await takeControlled(lane, { ...request, limit: quota, countRunning }));
        }
        endTurns(lanes, items, (work) => counts.get(work) ?? 0);
      }
    } catch (error) {
      // Earlier statements are committed, and their Jobs must not wait for a lease to expire.
      if (left === limit) throw error;
    }
    return interleave([...taken.values()]);
  }

  /** Only while every due lane is plain and short. One that was just found blocked is dropped. */
  function mayReserve({ due }: Lanes, isShort: (work: string) => boolean): boolean {
    const recently = performance.now() - BLOCKED_POLL_MS.whileRunning;
    for (const lane of due)
      if (lane.blockedAt > recently && lane.blockedUntil > now()) due.delete(lane);
    return [...due].every(({ work, isControlled }) => !isControlled && isShort(work));
  }

  return {
    claimJobs: async (request): Promise<readonly JobRecord[]> =>
      (await take(request)).map(({ record }) => record),
    reserveJobs: (request, isShort) => take(request, isShort),
    async nextDueAt(works) {
      const lanes = lanesOf(works);
      // A slow scan is not repeated: the claim before this call has just made one.
      if (performance.now() >= lanes.fullScanAt) await scan(lanes, now());
      return lanes.nextAt;
    },
  };
}

const inQueueOrder = (a: Row, b: Row): number =>
  (a.due_at as number) - (b.due_at as number) || (a.seq as number) - (b.seq as number);
