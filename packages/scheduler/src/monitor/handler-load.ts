import { decideBacklog, type FlowLimits, type FlowUsage, type WaitFacts } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import type { GroupLoad, LimitUse } from "@mesh/views";
import { groupBy, sumOf } from "../model/collections.ts";
import { groupOfKey, NO_GROUP } from "../model/flow-keys.ts";
import type { LeasedJob, RateStarts } from "../stores/flow.ts";
import type { MonitorStore, QueuedCount } from "../stores/listing.ts";
import { partsOf } from "../stores/optional.ts";
import type { Store } from "../stores/store.ts";
import type { Waiting } from "./backlog.ts";

/** What the overview has read about one handler. */
export interface HandlerFacts {
  readonly work: string;
  /** JSON. */
  readonly limits: string | undefined;
  /** The paused group keys. */
  readonly paused: ReadonlySet<string>;
  readonly census: Census;
  readonly leases: readonly LeasedJob[];
  readonly workers: WaitFacts["workers"];
}

export interface HandlerLoad {
  readonly waiting: readonly Waiting[];
  readonly limits: readonly LimitUse[];
  readonly groups: readonly GroupLoad[];
}

interface Usages {
  readonly handler: FlowUsage;
  readonly groups: ReadonlyMap<string, FlowUsage & { readonly queued: number }>;
  /** The groups whose first Job is not due. */
  readonly stalled: ReadonlySet<string>;
}

const BUSIEST_GROUPS = 10;
const CHECKED_GROUPS = 1_000;

/** Why a handler's Jobs wait, by the rules of the claim, and how much of its limits is in use. */
export async function readLoad(store: Store, facts: HandlerFacts): Promise<HandlerLoad> {
  const limits = JSON.parse(facts.limits ?? "{}") as FlowLimits;
  const usages = await readUsages(store, facts, limits);
  // A reservation that counts against a limit has no worker, and its Job is still queued.
  const started = groupBy(
    facts.leases.filter(({ worker }) => worker),
    ({ groupKey }) => groupKey,
  );
  const groups = [...usages.groups]
    .map(([key, { queued }]) => [key, { queued, running: started.get(key)?.length ?? 0 }] as const)
    .sort(([, a], [, b]) => b.queued + b.running - a.queued - a.running)
    .slice(0, BUSIEST_GROUPS)
    .map(([key, { queued, running }]) => ({ group: groupOfKey(key), queued, running }));
  return {
    waiting: waitingOf(facts, limits, usages, store.now()),
    limits: limitUses(facts, limits, usages),
    groups,
  };
}

/** Only rate limits and ordering need more than the facts. */
async function readUsages(store: Store, facts: HandlerFacts, limits: FlowLimits): Promise<Usages> {
  const { work, paused, census, leases } = facts;
  const unused = (key: string) => ({
    queued: 0,
    running: 0,
    starts: [] as RateStarts[],
    pausedUntil: paused.has(key) ? Infinity : undefined,
  });
  const handler = { ...unused(NO_GROUP), running: leases.length };
  const groups = new Map<string, typeof handler>();
  const groupOf = (key: string): typeof handler => {
    const usage = groups.get(key) ?? unused(key);
    if (key !== NO_GROUP) groups.set(key, usage);
    return usage;
  };
  for (const { groupKey, count } of census.rows) groupOf(groupKey).queued += count;
  for (const { groupKey } of leases) groupOf(groupKey).running += 1;
  const { flow } = partsOf(store);
  if (limits.rateLimit) {
    for (const starts of await flow.starts(work)) {
      (starts.groupKey === NO_GROUP ? handler : groupOf(starts.groupKey)).starts.push(starts);
    }
  }
  const withDelay = new Set(
    census.rows.flatMap((row) => (row.state === "due" ? [] : row.groupKey)),
  );
  // A sample may have missed the one Job that stalls a group, so the largest are checked too.
  const idle = [...(limits.ordered ? groups : [])]
    .filter(([, { queued, running }]) => queued > 1 && running === 0)
    .sort(([, a], [, b]) => b.queued - a.queued)
    .map(([key]) => key)
    .filter((key, rank) => withDelay.has(key) || (census.isEstimate && rank < CHECKED_GROUPS));
  const stalled =
    idle.length === 0 ? [] : await flow.transact((tx) => tx.stalledGroups(work, idle));
  return { handler, groups, stalled: new Set(stalled) };
}

function waitingOf(
  { work, census, paused, workers }: HandlerFacts,
  limits: FlowLimits,
  { handler, groups, stalled }: Usages,
  now: Instant,
): readonly Waiting[] {
  const { rows, unexamined, isEstimate } = census;
  const ofGroup: Partial<Record<Waiting["reason"], boolean | undefined>> = {
    groupLimit: true,
    ordered: true,
    rateLimit: limits.rateLimit?.perGroup,
    paused: !paused.has(NO_GROUP),
  };
  const waiting: Waiting[] = [];
  const add = (reason: Waiting["reason"], count: number, key: string = NO_GROUP): void => {
    const groupKey = ofGroup[reason] ? key : NO_GROUP;
    if (count > 0) waiting.push({ work, groupKey, reason, count, isEstimate });
  };
  add("unknown", unexamined);
  for (const { state, count } of rows) if (state !== "due") add(state, count);
  const due = rows
    .filter(({ state }) => state === "due")
    .map(({ groupKey: key, count }) => ({
      key,
      count,
      group: groups.get(key),
      isStalled: stalled.has(key),
    }));
  decideBacklog({ limits, handler, workers, now }, due).forEach(({ ready, reason }, i) => {
    const { key, count } = due[i] as (typeof due)[number];
    add("ready", ready);
    add(reason, count - ready, key);
  });
  return waiting;
}

function limitUses(
  { workers }: HandlerFacts,
  { concurrency = {}, rateLimit, ordered }: FlowLimits,
  { handler, groups }: Usages,
): readonly LimitUse[] {
  const uses: LimitUse[] = [];
  const add = (
    kind: LimitUse["kind"],
    limit: number | undefined,
    scopes: Iterable<FlowUsage>,
    perSeconds?: number,
  ): void => {
    if (limit === undefined) return;
    let used = 0;
    for (const { running, starts = [] } of scopes) {
      used = Math.max(used, perSeconds ? sumOf(starts, ({ count }) => count) : running);
    }
    uses.push({ kind, limit, used, perSeconds });
  };
  add("global", concurrency.global, [handler]);
  add("perProcess", concurrency.perProcess, workers);
  if (ordered) add("ordered", 1, groups.values());
  else add("perGroup", concurrency.perGroup, groups.values());
  const { starts, perSeconds, perGroup } = rateLimit ?? {};
  if (perGroup) add("ratePerGroup", starts, groups.values(), perSeconds);
  else add("rate", starts, [handler], perSeconds);
  return uses;
}

/** A handler's queued Jobs by group and state. */
export interface Census {
  readonly rows: readonly QueuedCount[];
  /** The queued Jobs that are in no row. */
  readonly unexamined: number;
  /** The counts are scaled up from a sample. */
  readonly isEstimate: boolean;
}

/** Up to this many queued Jobs are all read. */
const MAX_EXACT = 20_000;
/** How many are read beside a sample. */
const BESIDE_SAMPLE = 5_000;
/** A handler with fewer Jobs in the sample is read directly. */
const MIN_SAMPLE = 50;

/** Takes the number of queued Jobs by handler, and reads a bounded number of them. */
export async function takeCensus(
  monitor: MonitorStore,
  queued: ReadonlyMap<string, number>,
): Promise<ReadonlyMap<string, Census>> {
  const sizeOf = (work: string): number => queued.get(work) ?? 0;
  const works = [...queued.keys()].filter(sizeOf).sort((a, b) => sizeOf(a) - sizeOf(b));
  const isSmall = sumOf(works, sizeOf) <= MAX_EXACT;
  const sample = byHandler(isSmall ? [] : await monitor.sampleQueued());
  const exactSize = fairShare(works.map(sizeOf));
  const isSampled = (work: string): boolean =>
    sizeOf(work) > exactSize && totalOf(sample.get(work) ?? []) >= MIN_SAMPLE;
  const others = works.filter((work) => !isSampled(work));
  const limit = isSmall ? MAX_EXACT : fairShare(others.map(sizeOf));
  const direct = byHandler(others.length === 0 ? [] : await monitor.countQueued(others, limit));
  // A store may share one bound among the Jobs of all handlers that have no due time.
  const hasManyBlocked =
    totalOf([...sample.values()].flat().filter(({ state }) => state === "dependency")) >=
    MIN_SAMPLE;
  const censusOf = (work: string): Census => {
    const rows = (isSampled(work) ? sample : direct).get(work) ?? [];
    if (!isSampled(work)) {
      // If all were read, a difference only means that Jobs have started since they were counted.
      const isWhole = isSmall || (totalOf(rows) < limit && !hasManyBlocked);
      const unexamined = isWhole ? 0 : Math.max(0, sizeOf(work) - totalOf(rows));
      return { rows, unexamined, isEstimate: false };
    }
    const scale = sizeOf(work) / totalOf(rows);
    return { rows: scaled(rows, scale), unexamined: 0, isEstimate: true };
  };
  return new Map(works.map((work) => [work, censusOf(work)]));
}

/** The highest limit per handler that stays within `BESIDE_SAMPLE`. `sizes` ascend. */
function fairShare(sizes: readonly number[]): number {
  let left = BESIDE_SAMPLE;
  for (const [i, size] of sizes.entries()) {
    const share = Math.ceil(left / (sizes.length - i));
    if (size > share) return share;
    left -= size;
  }
  return BESIDE_SAMPLE;
}

/** Rounds the running total, so that the counts add up exactly. */
function scaled(rows: readonly QueuedCount[], scale: number): readonly QueuedCount[] {
  let seen = 0;
  return rows.map(({ work, groupKey, state, count }) => {
    const before = Math.round(seen * scale);
    seen += count;
    return { work, groupKey, state, count: Math.round(seen * scale) - before };
  });
}

const totalOf = (rows: readonly QueuedCount[]): number => sumOf(rows, ({ count }) => count);
const byHandler = (rows: readonly QueuedCount[]): ReadonlyMap<string, readonly QueuedCount[]> =>
  groupBy(rows, ({ work }) => work);
