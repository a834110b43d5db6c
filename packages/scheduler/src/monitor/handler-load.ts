import { decideBacklog, type FlowLimits, type FlowUsage, type WaitFacts } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import type { GroupLoad, LimitUse } from "@mesh/views";
import { groupBy, sumOf } from "../model/collections.ts";
import { groupOfKey, NO_GROUP } from "../model/flow-keys.ts";
import type { LeasedJob, RateStarts } from "../stores/flow.ts";
import { partsOf } from "../stores/optional.ts";
import type { QueueEntry } from "../stores/queue-directory.ts";
import type { Store } from "../stores/store.ts";
import { readsOf } from "../stores/usage.ts";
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
  const limits = JSON.parse(facts.queue.limits ?? "{}") as FlowLimits;
  const usages = await readUsages(store, facts, limits);
  // A reservation that counts against a limit has no worker, and its Job is still queued.
  const started = groupBy(
    facts.leases.filter(({ work, worker }) => worker && work === facts.work),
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
  const { queue, paused, census, leases } = facts;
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
    for (const starts of await flow.starts(queue.name)) {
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
    idle.length === 0
      ? []
      : await flow.transact((tx) => readsOf(tx, queue).stalledGroups(queue.name, idle));
  return { handler, groups, stalled: new Set(stalled) };
}

function waitingOf(
  { work, queue: { name, isShared }, census, paused, workers }: HandlerFacts,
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
    const queue = isShared && reason !== "noWorker" ? name : undefined;
    if (count > 0) waiting.push({ work, queue, groupKey, reason, count, isEstimate });
  };
  add("unknown", unexamined);
  for (const { state: reason, count, hasFailedDependency } of rows) {
    if (reason === "due") continue;
    waiting.push({ work, groupKey: NO_GROUP, reason, count, isEstimate, hasFailedDependency });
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
