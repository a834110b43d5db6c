import { decideStarts, type FlowLimits, type FlowUsage, type GroupLimits } from "@mesh/concurrency";
import { decideBacklog, type WaitFacts } from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import type { GroupLoad, LimitUse } from "@mesh/views";
import { sumOf } from "../model/collections.ts";
import { groupOfKey, NO_GROUP } from "../model/flow-keys.ts";
import type { GroupLimitsRecord, LeasedJob, RateStarts, Scope } from "../stores/flow.ts";
import type { QueueEntry } from "../stores/queue-directory.ts";
import type { InternalStore } from "../stores/store.ts";
import type { Waiting } from "./backlog.ts";
import type { Census } from "./census.ts";

/** What the overview has read about one handler. */
export interface HandlerFacts {
  readonly work: string;
  readonly queue: QueueEntry;
  /** The paused group keys. */
  readonly paused: ReadonlySet<string>;
  readonly census: Census;
  /** Those of the whole queue. */
  readonly leases: readonly LeasedJob[];
  /** Those of the handler's `leases` that have expired. They still count against a limit. */
  readonly lost: ReadonlySet<LeasedJob>;
  readonly workers: WaitFacts["workers"];
}

export interface HandlerLoad {
  readonly waiting: readonly Waiting[];
  readonly limits: readonly LimitUse[];
  readonly groups: readonly GroupLoad[];
}

interface Usages {
  readonly limits: FlowLimits;
  readonly handler: FlowUsage;
  readonly groups: ReadonlyMap<string, FlowUsage & { readonly queued: number }>;
}

const BUSIEST_GROUPS = 10;
const CHECKED_GROUPS = 1_000;

/**
 * For each handler, why its Jobs wait, by the rules of the claim, and how much of its limits is in
 * use. Only groups, rate limits and ordering need more than the facts, and all handlers share
 * those reads.
 */
export async function readLoads(
  store: InternalStore,
  all: readonly HandlerFacts[],
): Promise<readonly HandlerLoad[]> {
  const { flow } = store;
  const own = Map.groupBy(await flow.groupLimits(all.flatMap(activeGroups)), ({ queue }) => queue);
  const isMetered = (queue: QueueEntry): boolean =>
    Boolean(
      limitsOf(queue).rateLimit ?? own.get(queue.name)?.some(({ limits }) => limits.rateLimit),
    );
  const metered = all.flatMap(({ queue }) => (isMetered(queue) ? queue.name : []));
  const starts = Map.groupBy(await flow.starts([...new Set(metered)]), ({ queue }) => queue);
  const handlers = all.map((facts) => ({
    facts,
    usages: usagesOf(facts, starts.get(facts.queue.name) ?? [], own.get(facts.queue.name) ?? []),
  }));
  const found: (readonly Scope[])[] = [];
  for (const isShared of [false, true]) {
    const groups = handlers
      .filter(({ facts }) => facts.queue.isShared === isShared)
      .flatMap(({ facts, usages }) => groupsToCheck(facts, usages));
    found.push(await flow.stalledGroups(groups, isShared));
  }
  const stalled = Map.groupBy(found.flat(), ({ queue }) => queue);
  const now = store.now();
  return handlers.map(({ facts, usages }) => {
    const keys = new Set(stalled.get(facts.queue.name)?.map(({ groupKey }) => groupKey));
    return {
      waiting: waitingOf(facts, usages, keys, now),
      limits: limitUses(facts, usages),
      groups: busiestGroups(facts, usages),
    };
  });
}

const limitsOf = ({ limits = "{}" }: QueueEntry): FlowLimits => JSON.parse(limits);

/** The groups that have queued or running Jobs. */
function activeGroups({ queue, census, leases }: HandlerFacts): readonly Scope[] {
  const keys = new Set([...census.rows, ...leases].map(({ groupKey }) => groupKey));
  keys.delete(NO_GROUP);
  return Array.from(keys, (groupKey) => ({ queue: queue.name, groupKey }));
}

function usagesOf(
  { queue, paused, census, leases }: HandlerFacts,
  starts: readonly RateStarts[],
  own: readonly GroupLimitsRecord[],
): Usages {
  const ownLimits = new Map<string, GroupLimits>(own.map((one) => [one.groupKey, one.limits]));
  const unused = (key: string) => ({
    queued: 0,
    running: 0,
    starts: [] as RateStarts[],
    pausedUntil: paused.has(key) ? Infinity : undefined,
    ownLimits: ownLimits.get(key),
  });
  const handler = { ...unused(NO_GROUP), running: leases.length };
  const limits = limitsOf(queue);
  const groups = new Map<string, typeof handler>();
  const groupOf = (key: string): typeof handler => {
    const usage = groups.get(key) ?? unused(key);
    if (key !== NO_GROUP || limits.ordered) groups.set(key, usage);
    return usage;
  };
  for (const { groupKey, count } of census.rows) groupOf(groupKey).queued += count;
  for (const { groupKey } of leases) groupOf(groupKey).running += 1;
  for (const one of starts) {
    (one.groupKey === NO_GROUP ? handler : groupOf(one.groupKey)).starts.push(one);
  }
  return { limits, handler, groups };
}

/** The idle ordered groups whose first Job may not be due. */
function groupsToCheck(
  { queue, census }: HandlerFacts,
  { limits, groups }: Usages,
): readonly Scope[] {
  if (!limits.ordered) return [];
  const withDelay = new Set(
    census.rows.flatMap((row) => (row.state === "due" ? [] : row.groupKey)),
  );
  // A sample may have missed the one Job that stalls a group, so the largest are checked too.
  return [...groups]
    .filter(([, { queued, running }]) => queued > 1 && running === 0)
    .sort(([, a], [, b]) => b.queued - a.queued)
    .filter(([key], rank) => withDelay.has(key) || (census.isEstimate && rank < CHECKED_GROUPS))
    .map(([groupKey]) => ({ queue: queue.name, groupKey }));
}

function busiestGroups(facts: HandlerFacts, { groups }: Usages): readonly GroupLoad[] {
  // A reservation that counts against a limit has no worker, and its Job is still queued.
  const started = Map.groupBy(
    facts.leases.filter((one) => one.worker && one.work === facts.work && !facts.lost.has(one)),
    ({ groupKey }) => groupKey,
  );
  const suspended = Map.groupBy(
    facts.census.rows.filter(({ state }) => state === "snoozed"),
    ({ groupKey }) => groupKey,
  );
  return Array.from(groups, ([key, { queued, ownLimits }]) => ({
    key,
    queued,
    waiting: sumOf(suspended.get(key) ?? [], ({ count }) => count),
    running: started.get(key)?.length ?? 0,
    ownLimits,
  }))
    .filter(({ key }) => key !== NO_GROUP)
    .sort((a, b) => loadOf(b) - loadOf(a) || b.waiting - a.waiting)
    .slice(0, BUSIEST_GROUPS)
    .map(({ key, ...counts }) => ({ group: groupOfKey(key), ...counts }));
}

const loadOf = ({ queued, waiting, running }: Omit<GroupLoad, "group">): number =>
  queued - waiting + running;

/** `stalled` has the groups whose first Job is not due. */
function waitingOf(
  { work, queue: { name, isShared }, census, paused, workers }: HandlerFacts,
  { limits, handler, groups }: Usages,
  stalled: ReadonlySet<string>,
  now: Instant,
): readonly Waiting[] {
  const { rows, unexamined, isEstimate } = census;
  const ofGroup: Partial<Record<Waiting["reason"], boolean | undefined>> = {
    groupLimit: true,
    ordered: true,
    rateLimit: limits.rateLimit?.perGroup,
    paused: !paused.has(NO_GROUP),
  };
  const isLimitedPerProcess = isProcessLimitTheCause(limits, workers);
  const waiting: Waiting[] = [];
  const add = (
    reason: Waiting["reason"],
    count: number,
    key: string = NO_GROUP,
    ready = 0,
  ): void => {
    const isOwnRate = reason === "rateLimit" && isAtOwnRate(groups.get(key), ready, now);
    const groupKey = ofGroup[reason] || isOwnRate ? key : NO_GROUP;
    const queue = isShared && reason !== "noWorker" ? name : undefined;
    const isAtProcessLimit = reason === "workersBusy" && isLimitedPerProcess;
    const cause = { work, queue, groupKey, reason, isAtProcessLimit };
    if (count > 0) waiting.push({ ...cause, count, isEstimate });
  };
  add("unknown", unexamined);
  for (const { state: reason, count, hasFailedDependency } of rows) {
    if (reason === "due") continue;
    const details = { hasFailedDependency, isBehindRun: reason === "ordered" };
    waiting.push({ work, groupKey: NO_GROUP, reason, count, isEstimate, ...details });
  }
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
    add(reason, count - ready, key, ready);
  });
  return waiting;
}

/** Whether a group's own rate limit holds it back once its ready Jobs have started. */
function isAtOwnRate(group: FlowUsage | undefined, ready: number, now: Instant): boolean {
  const rateLimit = group?.ownLimits?.rateLimit;
  if (!group || !rateLimit) return false;
  return decideStarts({ limits: { rateLimit }, handler: group, now }).count <= ready;
}

/** Whether `perProcess` keeps a free slot unused, or more slots would help no worker. */
function isProcessLimitTheCause(limits: FlowLimits, workers: WaitFacts["workers"]): boolean {
  const { perProcess = Infinity } = limits.concurrency ?? {};
  const unused = workers.map(({ freeSlots, running }) => freeSlots - (perProcess - running));
  return unused.some((slots) => slots > 0) || unused.every((slots) => slots >= 0);
}

function limitUses(
  { workers }: HandlerFacts,
  { limits, handler, groups }: Usages,
): readonly LimitUse[] {
  const { concurrency = {}, rateLimit, ordered } = limits;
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
  // A group with its own limit uses none of the queue's limit per group.
  const without = (kind: keyof GroupLimits): readonly FlowUsage[] =>
    [...groups.values()].filter(({ ownLimits }) => !ownLimits?.[kind]);
  add("global", concurrency.global, [handler]);
  add("perProcess", concurrency.perProcess, workers);
  if (ordered) add("ordered", 1, groups.values());
  else add("perGroup", concurrency.perGroup, without("concurrency"));
  const { starts, perSeconds, perGroup } = rateLimit ?? {};
  if (perGroup) add("ratePerGroup", starts, without("rateLimit"), perSeconds);
  else add("rate", starts, [handler], perSeconds);
  return uses;
}
