import { dealStarts, decideStarts, type FlowLimits, type StartDecision } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import { groupBy, interleave, sumOf } from "../model/collections.ts";
import { NO_GROUP } from "../model/flow-keys.ts";
import type {
  ExchangeRequest,
  ExchangeResult,
  QueueReport,
  QueueRequest,
  ReservedJob,
  ServedQueue,
} from "./exchange.ts";
import type { FlowTransaction, GroupClaim } from "./flow.ts";
import { readUsage } from "./usage.ts";

// The claim of the stores that live in this process, where a statement costs no round trip.
// Its counterpart on PostgreSQL is a function in migration 11, which also prefetches within limits.
//
// Queues take turns for the room, and the groups of a queue take turns for its share. A claim
// counts leases and asks `@mesh/concurrency`, so no counter exists that could leak a slot. A group
// that may not start a Job leaves the order of turns until a time or a change wakes it.

/** With the next constant, this bounds the blocked groups that one exchange passes. */
const MAX_ROUNDS = 6;
const MAX_SPARE_TURNS = 200;
const PROMOTED_JOBS = 5_000;
/** A handler starts a little after its claim, so a start outlasts its window by this much. */
const RATE_MARGIN = { fraction: 0.05, maxMs: 50 };
/** Starts are rounded up to share at most about this many rows per window. */
const RATE_ROWS = 1_000;

type Reads = "handler" | "promote" | "countLeases" | "pauses" | "starts" | "stalledGroups";

/** What a claim reads and writes, within one transaction that excludes other claims. */
export interface QueueTransaction extends Pick<FlowTransaction, Reads | "addStarts"> {
  readonly canReserve: boolean;
  /** Leases or reserves up to a quota of Jobs from each group, and returns them in start order. */
  take(request: Take): Promise<ReadonlyMap<string, readonly ReservedJob[]>>;
  /** The groups whose turn it is. Among others, the Jobs without a group get a turn too. */
  turns(
    work: string,
    page: Page & { readonly hasUngroupedJobs: boolean },
  ): Promise<readonly string[]>;
  /**
   * Moves the groups to the back, in this order. One without waiting Jobs is removed. One whose
   * first Job is for a handler that this worker lacks stays ready, and then the result is true.
   */
  endTurns(work: string, ends: readonly TurnEnd[]): Promise<boolean>;
  /** For a drained queue: when its next Job or turn is due, and whether groups are waiting. */
  outlook(work: string, expiredBy: Instant): Promise<{ nextAt: Instant; hasGroups: boolean }>;
}

export interface Take extends Omit<GroupClaim, "worker"> {
  /** Undefined to reserve. */
  readonly worker: string | undefined;
  readonly now: Instant;
  /** Reservations that end later are skipped. */
  readonly expiredBy: Instant;
}

export interface TurnEnd {
  readonly groupKey: string;
  /** 0 at once, `Infinity` when a change wakes it, undefined when its first Job is due. */
  readonly readyAt: Instant | undefined;
}

/** The progress of one queue in an exchange. */
interface Queue {
  readonly request: QueueRequest;
  readonly tx: QueueTransaction;
  report: QueueReport;
  jobs: readonly ReservedJob[];
  /** Groups to read beyond the quota, after a page on which some were blocked. */
  spareTurns: number;
  /** How many groups in a row were blocked at the front of the turns. It is the queue's cursor. */
  passedGroups: number;
  hasReadFront: boolean;
  /** It has left the turn of a group to a worker with other handlers. */
  hasPassedOthers: boolean;
}

interface Claim {
  readonly request: ExchangeRequest;
  readonly now: Instant;
  readonly expiredBy: Instant;
}

/** Deals the room to the queues in rounds, since one may have less than its share. */
export async function claimQueues(
  transactionOf: (queue: ServedQueue) => QueueTransaction,
  request: ExchangeRequest,
  clock: () => Instant,
): Promise<Omit<ExchangeResult, "stored">> {
  const now = clock();
  const expiredBy = request.keepsReservations ? Number.MIN_SAFE_INTEGER : now;
  const room = { slots: request.slots, ahead: request.ahead };
  const queues = request.queues.map((queue) => newQueue(queue, transactionOf(queue)));
  const kindOf = ({ request, tx, report }: Queue): keyof typeof room =>
    tx.canReserve && request.mayReserve && !report.isLimited ? "ahead" : "slots";
  const isOpen = (queue: Queue): boolean =>
    (queue.report.state === "skipped" || queue.report.state === "backlog") &&
    room[kindOf(queue)] > 0;
  for (let round = 0; round < MAX_ROUNDS && queues.some(isOpen); round += 1) {
    for (const [kind, contenders] of groupBy(queues.filter(isOpen), kindOf)) {
      const key = kind as keyof typeof room;
      for (const [i, queue] of contenders.entries()) {
        if (room[key] === 0) break;
        const quota = Math.ceil(room[key] / (contenders.length - i));
        const before = queue.jobs.length;
        await claimQueue({ request, now, expiredBy }, queue, quota, key === "ahead");
        room[key] -= queue.jobs.length - before;
      }
    }
  }
  return {
    jobs: interleave(queues.map(({ jobs }) => jobs)),
    queues: queues.map(reportOf),
  };
}

function reportOf({ report, jobs, passedGroups, hasPassedOthers }: Queue): QueueReport {
  const isLeftToOthers = report.state === "backlog" && hasPassedOthers && jobs.length === 0;
  return { ...report, state: isLeftToOthers ? "waiting" : report.state, cursor: passedGroups };
}

function newQueue(request: QueueRequest, tx: QueueTransaction): Queue {
  const { name } = request;
  const report = { name, nextAt: Infinity, isLimited: false, hasProcessLimit: false };
  return {
    request,
    tx,
    report: { ...report, state: "skipped", prefetch: "any" },
    jobs: [],
    spareTurns: 0,
    passedGroups: (request.cursor as number | undefined) ?? 0,
    hasReadFront: false,
    hasPassedOthers: false,
  };
}

/** Takes up to `quota` Jobs within the limits of the queue, and updates its report. */
async function claimQueue(
  claim: Claim,
  queue: Queue,
  quota: number,
  reserves: boolean,
): Promise<void> {
  const { request, now, expiredBy } = claim;
  const { tx } = queue;
  const { name: work, works, running } = queue.request;
  let state = await tx.handler(work);
  if ((state.isShared ?? false) !== (works !== undefined)) {
    // Its handlers have moved to another queue, and the worker has yet to learn of that.
    queue.report = { ...queue.report, state: "paused" };
    return;
  }
  const isLimited = state.limits !== undefined || state.hasDebouncedJobs === true;
  // No round trip has to be hidden here, so a queue with limits only gets leases.
  const prefetch = isLimited ? "none" : "any";
  if (reserves && isLimited) {
    queue.report = { ...queue.report, isLimited, prefetch };
    return;
  }
  if (queue.report.state === "skipped" && (state.nextDelayedAt ?? Infinity) <= now) {
    await tx.promote(work, PROMOTED_JOBS);
    state = await tx.handler(work);
  }
  const { limits, handler, groups } = await readUsage(tx, work, state, now);
  const runningInProcess = running + queue.jobs.length;
  const whole = decideStarts({ limits, handler, runningInProcess, now });
  const hasProcessLimit = limits.concurrency?.perProcess !== undefined;
  const end = (result: QueueReport["state"], nextAt = Infinity): void => {
    queue.report = { name: work, state: result, nextAt, isLimited, prefetch, hasProcessLimit };
  };
  if (whole.count === 0) return end(isTimed(whole) ? "paused" : "full", whole.until);

  const total = Math.min(quota, whole.count);
  const page = { ...nextPage(queue, total), hasUngroupedJobs: state.hasUngroupedJobs };
  const turns = await tx.turns(work, page);
  const keys = turns.length === 0 && state.hasUngroupedJobs ? [NO_GROUP] : turns;
  const stalled = new Set(limits.ordered ? await tx.stalledGroups(work, keys) : []);
  const decisions = (await groups(keys)).map((group, i) =>
    stalled.has(keys[i] as string) ? { count: 0 } : decideStarts({ limits, handler, group, now }),
  );
  const take = (quotas: Take["quotas"]): ReturnType<QueueTransaction["take"]> =>
    tx.take({
      work,
      quotas,
      isOrdered: limits.ordered === true,
      worker: reserves ? undefined : request.worker,
      leaseMs: request.leaseMs,
      now,
      expiredBy,
    });
  const { taken, ends } = await takeInTurns(keys, decisions, total, take);
  if (turns.length > 0 && (await tx.endTurns(work, ends))) queue.hasPassedOthers = true;
  const jobs = interleave([...taken.values()]);
  queue.jobs = queue.jobs.concat(jobs);
  if (jobs.length > 0) await recordStarts(claim, queue, limits, taken);

  endPage(queue, page, {
    isShort: jobs.length < total,
    passed: jobs.length === 0 ? turns.length : 0,
  });
  if (jobs.length === total) {
    const isFull = total === whole.count && limits.rateLimit === undefined;
    return end(isFull ? "full" : "backlog");
  }
  const mayHaveMore =
    turns.length >= page.limit ||
    ends.length < keys.length ||
    ends.some(({ readyAt }) => readyAt === 0);
  if (mayHaveMore) return end("backlog");
  const { nextAt, hasGroups } = await tx.outlook(work, expiredBy);
  end(hasGroups || state.hasDebouncedJobs ? "waiting" : "drained", nextAt);
}

interface Page {
  readonly limit: number;
  readonly isFromBack: boolean;
}

/**
 * Many new groups that are all blocked take a while to pass. Meanwhile every other page is read
 * from the back, where the groups that are running Jobs line up.
 */
function nextPage({ passedGroups, hasReadFront, spareTurns }: Queue, total: number): Page {
  const isPassing = passedGroups >= MAX_SPARE_TURNS;
  if (isPassing && hasReadFront) return { limit: total, isFromBack: true };
  return { limit: total + Math.max(spareTurns, isPassing ? total : 0), isFromBack: false };
}

function endPage(
  queue: Queue,
  { limit, isFromBack }: Page,
  { isShort, passed }: { readonly isShort: boolean; readonly passed: number },
): void {
  const spare = isFromBack ? MAX_SPARE_TURNS : 4 * queue.spareTurns + 4;
  if (isShort) queue.spareTurns = Math.min(spare, MAX_SPARE_TURNS);
  if (!isFromBack) queue.passedGroups = passed >= limit ? queue.passedGroups + passed : 0;
  queue.hasReadFront = !isFromBack;
}

const isTimed = ({ reason }: StartDecision): boolean =>
  reason === "paused" || reason === "rateLimit";

/** Deals `total` to the groups once. Those that got no share keep their place. */
async function takeInTurns(
  keys: readonly string[],
  decisions: readonly StartDecision[],
  total: number,
  take: (quotas: Take["quotas"]) => ReturnType<QueueTransaction["take"]>,
): Promise<{ taken: ReadonlyMap<string, readonly ReservedJob[]>; ends: readonly TurnEnd[] }> {
  const allowed = decisions.map(({ count }) => count);
  const quotas = new Map<string, number>();
  for (const index of dealStarts(total, allowed)) {
    const key = keys[index] as string;
    const quota = (quotas.get(key) ?? 0) + 1;
    // The group that was served last goes to the back last.
    quotas.delete(key);
    quotas.set(key, quota);
  }
  const found = await take(quotas);
  const taken = new Map(keys.map((key) => [key, found.get(key) ?? []]));
  const blocked = keys.flatMap((groupKey, i) =>
    allowed[i] === 0 ? { groupKey, readyAt: decisions[i]?.until ?? Infinity } : [],
  );
  const served = Array.from(quotas, ([groupKey, quota]) => ({
    groupKey,
    readyAt: taken.get(groupKey)?.length === quota ? 0 : undefined,
  }));
  return { taken, ends: [...blocked, ...served] };
}

async function recordStarts(
  { request: { startsAtOnce }, now }: Claim,
  { tx, request: { name } }: Queue,
  { rateLimit }: FlowLimits,
  taken: ReadonlyMap<string, readonly ReservedJob[]>,
): Promise<void> {
  if (rateLimit === undefined) return;
  const windowMs = rateLimit.perSeconds * 1000;
  const marginMs = startsAtOnce ? 0 : Math.min(windowMs * RATE_MARGIN.fraction, RATE_MARGIN.maxMs);
  const stepMs = startsAtOnce ? 1 : Math.ceil(windowMs / RATE_ROWS);
  const expiresAt = Math.ceil((now + windowMs + marginMs) / stepMs) * stepMs;
  // The worker fails a Job that is past its deadline, and does not start it.
  const byGroup = Array.from(taken, ([groupKey, jobs]) => ({
    groupKey,
    count: jobs.filter(({ record }) => (record.wakeAt ?? Infinity) > now).length,
    expiresAt,
  }));
  const starts = rateLimit.perGroup
    ? byGroup.filter(({ groupKey }) => groupKey !== NO_GROUP)
    : [{ groupKey: NO_GROUP, count: sumOf(byGroup, ({ count }) => count), expiresAt }];
  await tx.addStarts(
    name,
    starts.filter(({ count }) => count > 0),
  );
}
