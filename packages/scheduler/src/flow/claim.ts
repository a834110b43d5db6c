import { performance } from "node:perf_hooks";
import type { FlowLimits, FlowUsage } from "@mesh/concurrency";
import { dealStarts, decideStarts } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import { FOREVER } from "@mesh/views";
import { groupBy, interleave } from "../runtime/lists.ts";
import type { FlowTransaction, HandlerState } from "../stores/flow.ts";
import type { JobRecord } from "../stores/records.ts";
import type { ClaimRequest } from "../stores/store.ts";
import { NO_GROUP } from "./keys.ts";

// Claims for a handler with limits, pauses, groups or priorities. Under the handler's lock it
// counts the leases, lets `@mesh/concurrency` decide, and only then reads Jobs. No counter exists
// that could leak a slot, and a blocked group costs one index seek however many Jobs it has.

/** Groups read beyond the free slots, since some are blocked. */
const SPARE_GROUPS = 8;
/** The page size while searching among many blocked groups. */
const SEARCH_GROUPS = 2_000;
const PROMOTED_JOBS = 5_000;
/** Other processes only need a rough position, and each write leaves a dead row. */
const SAVE_TURN_MS = 1_000;
/**
 * A handler starts a little after its claim, so a start counts this much longer than its window.
 */
const RATE_MARGIN = { fraction: 0.05, maxMs: 50 };
/** Starts are rounded up to share at most about this many rows per window. */
const RATE_ROWS = 1_000;
const CLOCK_SKEW_MS = 1_000;

/** One process's position among the groups of a handler. */
export interface Turn {
  after: string | undefined;
  /** Wrap-arounds since the last claim that was not left short; undefined if that was the last. */
  search: { laps: number; nextAt: Instant } | undefined;
  /** The most blocked groups in a row on the last page. */
  blocked: number;
  savedAt: number;
}

export const newTurn = (): Turn => ({
  after: undefined,
  search: undefined,
  blocked: 0,
  savedAt: -Infinity,
});

export interface FlowClaim {
  readonly jobs: readonly JobRecord[];
  /** When time alone can make more Jobs claimable; `Infinity` if never. */
  readonly nextAt: Instant;
  /** Attempts of the handler are running, and their end may allow more. */
  readonly hasLeases: boolean;
}

interface FlowRequest extends Omit<ClaimRequest, "works"> {
  readonly work: string;
  readonly turn: Turn;
  readonly now: () => Instant;
}

/** Claims up to `limit` Jobs within the handler's limits; its groups take turns. */
export async function claimWithinLimits(
  tx: FlowTransaction,
  request: FlowRequest,
): Promise<FlowClaim> {
  const { work, turn, now } = request;
  if (!(await tx.tryLock(work))) return { jobs: [], nextAt: now(), hasLeases: true };
  let state = await tx.handler(work);
  if ((state.nextDelayedAt ?? Infinity) <= now()) {
    await tx.promote(work, PROMOTED_JOBS);
    state = await tx.handler(work);
  }
  const at = now();
  const { limits, handler, groups } = await readUsage(tx, work, state, at);
  const runningInProcess = request.countRunning?.(work);
  const whole = decideStarts({ limits, handler, runningInProcess, now: at });
  const total = Math.min(request.limit, whole.count);
  if (total === 0)
    return { jobs: [], nextAt: whole.until ?? Infinity, hasLeases: handler.running > 0 };

  turn.after ??= state.lastGroup;
  const page = await nextGroups(
    tx,
    request,
    state,
    total + (turn.search ? SEARCH_GROUPS : SPARE_GROUPS + turn.blocked),
  );
  const usages = await groups(page.keys);
  const decisions = usages.map((group) => decideStarts({ limits, handler, group, now: at }));
  const stalled = new Set(limits.ordered ? await tx.stalledGroups(work, page.keys) : []);
  const allowed = decisions.map(({ count }, i) =>
    stalled.has(page.keys[i] as string) ? 0 : count,
  );
  turn.blocked = Math.min(longestRunOfZeros(allowed), SEARCH_GROUPS);
  const claimed = await claimInTurns(tx, request, { keys: page.keys, allowed, total, limits });
  const jobs = interleave([...claimed.values()]);
  if (jobs.length > 0) await recordClaim(tx, request, limits, claimed);

  const unblockedAt = decisions.reduce((min, { until }) => Math.min(min, until ?? min), Infinity);
  const nextAt = continueSearch(turn, page, { isShort: jobs.length < total, unblockedAt }) ?? at;
  return {
    jobs,
    nextAt: jobs.length > 0 ? at : Math.min(nextAt, state.nextDelayedAt ?? Infinity),
    hasLeases: handler.running + jobs.length > 0,
  };
}

function longestRunOfZeros(counts: readonly number[]): number {
  let [run, longest] = [0, 0];
  for (const count of counts) {
    run = count === 0 ? run + 1 : 0;
    longest = Math.max(longest, run);
  }
  return longest;
}

interface Usage {
  readonly limits: FlowLimits;
  readonly handler: FlowUsage;
  /** Reads the usage of groups; undefined for `NO_GROUP`. */
  groups(keys: readonly string[]): Promise<readonly (FlowUsage | undefined)[]>;
}

/** The facts for `decideStarts` at the instant `at`, which a claim and `whyJob` share. */
export async function readUsage(
  tx: FlowTransaction,
  work: string,
  state: HandlerState,
  at: Instant,
): Promise<Usage> {
  const limits = JSON.parse(state.limits ?? "{}") as FlowLimits;
  const { rateLimit } = limits;
  // Starts that expire later were counted under a longer window, or by a clock that was ahead.
  const through = Math.ceil(at + 2 * (rateLimit?.perSeconds ?? 0) * 1000 + CLOCK_SKEW_MS);
  const leases = await tx.countLeases(work);
  const read = async (
    keys: readonly string[],
    isMetered: boolean,
  ): Promise<readonly FlowUsage[]> => {
    const pauses = state.hasPauses ? await tx.pauses(work, keys) : undefined;
    const starts = groupBy(
      isMetered ? await tx.starts(work, keys, { after: at, through }) : [],
      ({ groupKey }) => groupKey,
    );
    return keys.map((key) => {
      const until = pauses?.get(key)?.until;
      const pausedUntil = until === FOREVER ? Infinity : until;
      return { running: leases.get(key) ?? 0, starts: starts.get(key), pausedUntil };
    });
  };
  const [whole] = await read([NO_GROUP], rateLimit !== undefined && !rateLimit.perGroup);
  return {
    limits,
    handler: { ...whole, running: [...leases.values()].reduce((sum, count) => sum + count, 0) },
    async groups(keys) {
      const usages = await read(keys, rateLimit?.perGroup === true);
      return usages.map((usage, i) => (keys[i] === NO_GROUP ? undefined : usage));
    },
  };
}

interface Page {
  readonly keys: readonly string[];
  readonly wraps: boolean;
  /** It has every group with waiting Jobs. */
  readonly isWhole: boolean;
}

/** About `size` groups from the one whose turn it is, wrapping around at the end. */
async function nextGroups(
  tx: FlowTransaction,
  { work, turn: { after } }: FlowRequest,
  { hasUngroupedJobs }: HandlerState,
  size: number,
): Promise<Page> {
  const ahead = after === undefined ? [] : await tx.groups(work, after, size);
  if (ahead.length === size) return { keys: ahead, wraps: false, isWhole: false };
  const first = after === NO_GROUP ? [] : await tx.groups(work, NO_GROUP, size - ahead.length);
  const keys = [...new Set([...ahead, ...(hasUngroupedJobs ? [NO_GROUP] : []), ...first])];
  return { keys, wraps: true, isWhole: keys.length < size };
}

/** Deals again what a group could not use. Each round fills the total or exhausts a group. */
async function claimInTurns(
  tx: FlowTransaction,
  { work, worker, leaseMs, turn }: FlowRequest,
  plan: { keys: readonly string[]; allowed: readonly number[]; total: number; limits: FlowLimits },
): Promise<ReadonlyMap<string, readonly JobRecord[]>> {
  const isOrdered = plan.limits.ordered === true;
  const claimed = new Map<string, readonly JobRecord[]>();
  let groups = plan.keys.map((key, i) => ({ key, allowed: plan.allowed[i] as number }));
  for (let left = plan.total; left > 0; ) {
    const turns = dealStarts(
      left,
      groups.map(({ allowed }) => allowed),
    );
    const last = turns.at(-1);
    if (last === undefined) break;
    const quotas = new Map<string, number>();
    for (const index of turns) {
      const key = groups[index]?.key as string;
      quotas.set(key, (quotas.get(key) ?? 0) + 1);
    }
    const found = await tx.claim({ work, quotas, isOrdered, worker, leaseMs });
    for (const group of groups) {
      const jobs = found.get(group.key) ?? [];
      group.allowed = jobs.length < (quotas.get(group.key) ?? 0) ? 0 : group.allowed - jobs.length;
      left -= jobs.length;
      if (jobs.length > 0) claimed.set(group.key, (claimed.get(group.key) ?? []).concat(jobs));
    }
    turn.after = groups[last]?.key;
    groups = [...groups.slice(last + 1), ...groups.slice(0, last + 1)];
  }
  return claimed;
}

async function recordClaim(
  tx: FlowTransaction,
  { work, turn, now, startsAtOnce }: FlowRequest,
  { rateLimit }: FlowLimits,
  claimed: ReadonlyMap<string, readonly JobRecord[]>,
): Promise<void> {
  if (turn.after !== undefined && performance.now() - turn.savedAt > SAVE_TURN_MS) {
    turn.savedAt = performance.now();
    await tx.saveTurn({ work, groupKey: turn.after });
  }
  if (rateLimit === undefined) return;
  const windowMs = rateLimit.perSeconds * 1000;
  const marginMs = startsAtOnce ? 0 : Math.min(windowMs * RATE_MARGIN.fraction, RATE_MARGIN.maxMs);
  const stepMs = startsAtOnce ? 1 : Math.ceil(windowMs / RATE_ROWS);
  const expiresAt = Math.ceil((now() + windowMs + marginMs) / stepMs) * stepMs;
  const starts = Array.from(claimed, ([groupKey, { length }]) => ({
    groupKey,
    count: length,
    expiresAt,
  }));
  const count = starts.reduce((sum, group) => sum + group.count, 0);
  await tx.addStarts(
    work,
    rateLimit.perGroup
      ? starts.filter(({ groupKey }) => groupKey !== NO_GROUP)
      : [{ groupKey: NO_GROUP, count, expiresAt }],
  );
}

/**
 * After a short claim, moves on to the next page until every group was seen, which two
 * wrap-arounds prove. Then it returns when the first of them is unblocked.
 */
function continueSearch(
  turn: Turn,
  { keys, wraps, isWhole }: Page,
  { isShort, unblockedAt }: { readonly isShort: boolean; readonly unblockedAt: Instant },
): Instant | undefined {
  const laps = (turn.search?.laps ?? 0) + Number(wraps);
  const nextAt = Math.min(turn.search?.nextAt ?? Infinity, unblockedAt);
  turn.search = undefined;
  if (!isShort || isWhole || laps >= 2) return nextAt;
  turn.after = keys.at(-1);
  turn.search = { laps, nextAt };
  return undefined;
}
