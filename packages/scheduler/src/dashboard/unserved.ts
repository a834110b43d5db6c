import type { Instant } from "@mesh/input";
import { type Attention, formatCount, type HandlerOverview } from "@mesh/views";
import { cached } from "../inspect/cache.ts";
import { isoText } from "../inspect/job-page.ts";
import { GRACE_MS } from "../inspect/overdue.ts";
import { findWoken } from "../inspect/woken.ts";
import { earliest, sumOf } from "../model/collections.ts";
import { groupKeyOf } from "../model/flow-keys.ts";
import type { QueuedWork } from "../model/records.ts";
import { readRecent } from "../monitor/activity.ts";
import { findLost } from "../monitor/lost.ts";
import { readOverview } from "../monitor/overview.ts";
import type { Runtime } from "../runtime/context.ts";
import type { InternalStore } from "../stores/store.ts";

/** Jobs of one handler that no running worker has. */
interface Unserved {
  readonly work: string;
  readonly count: number;
  readonly since: Instant;
  readonly isEstimate?: boolean;
}

/** Since when a handler's oldest Job has been due, if that is known. */
interface Oldest {
  readonly work: string;
  readonly since: Instant | undefined;
}

const NAMED_HANDLERS = 3;

/** The most Jobs that are read of a handler with paused or ordered groups. */
const MAX_EXAMINED = 2_000;

/**
 * The item of "Needs attention" for the Jobs that no running worker can take, if there are any. A
 * process that calls only `runDue` is no listed worker, so due Jobs count only after the grace
 * period, while a Job whose lease has expired counts at once.
 */
export async function findUnserved(
  runtime: Runtime,
  waiting: readonly QueuedWork[],
): Promise<readonly Attention[]> {
  const { store } = runtime;
  const leases = await store.flow.leases();
  const oldest = [...waiting, ...(await findWoken(store)).values()];
  const isOld = ({ since = Infinity }: Oldest): boolean => since <= store.now() - GRACE_MS;
  if (leases.length === 0 && !oldest.some(isOld)) return [];
  const served = new Set((await store.flow.workers()).flatMap(({ works }) => works));
  const orphaned = leases.filter(({ work }) => !served.has(work));
  const lost = (await findLost(store, orphaned)).map(
    ({ work, leases, since }): Unserved => ({ work, count: leases.length, since }),
  );
  const due = await findDue(runtime, oldest, served, new Set(lost.map(({ work }) => work)));
  const all = [...lost, ...due];
  if (all.length === 0) return [];
  const works = [...new Set(all.map(({ work }) => work))].sort();
  const lostCount = sumOf(lost, ({ count }) => count);
  const losses = lostCount === 0 ? "" : `; ${formatCount(lostCount)} had started on a lost worker`;
  return [
    {
      kind: "waiting",
      condition: "noWorker",
      namespace: "default",
      work: works.length === 1 ? (works[0] as string) : "",
      firstAt: isoText(Math.min(...all.map(({ since }) => since))),
      // The problem continues, so the item is listed first.
      lastAt: isoText(store.now()),
      count: sumOf(all, ({ count }) => count),
      countIsExact: !all.some(({ isEstimate }) => isEstimate),
      message: `no running worker has ${nameHandlers(works)}${losses}`,
    },
  ];
}

/** The grace period does not apply to the handlers in `withLoss`, which have lost a worker. */
async function findDue(
  runtime: Runtime,
  oldest: readonly Oldest[],
  served: ReadonlySet<string>,
  withLoss: ReadonlySet<string>,
): Promise<readonly Unserved[]> {
  const { store } = runtime;
  const now = store.now();
  const isLate = (work: string, since: Instant = Infinity): boolean =>
    !served.has(work) && since <= now - (withLoss.has(work) ? 0 : GRACE_MS);
  // A healthy queue is spared the reads of the overview.
  if (!oldest.some(({ work, since }) => isLate(work, since))) return [];
  const { handlers } = await cached(runtime, "overview", () => readOverview(store));
  const late: Unserved[] = [];
  const old = handlers.filter((one) => unservedCountOf(one) > 0 && isLate(one.work, oldestOf(one)));
  for (const [minutes, own] of Map.groupBy(old, (handler) => `${quietMinutesOf(handler)}`)) {
    // Calls of `runDue` that work through a long backlog leave activity.
    const active = await readRecent(store, Number(minutes));
    for (const handler of own) {
      const { work, backlog } = handler;
      if (active.has(work) && !withLoss.has(work)) continue;
      const since = await oldestStartable(store, handler);
      if (since === undefined || !isLate(work, since)) continue;
      late.push({ work, since, count: unservedCountOf(handler), isEstimate: backlog.isEstimate });
    }
  }
  return late;
}

/** Since when the oldest Job has been due, apart from the groups that are paused or stalled. */
async function oldestStartable(
  store: InternalStore,
  handler: HandlerOverview,
): Promise<Instant | undefined> {
  const { work, pauses, queue } = handler;
  if (pauses.length === 0 && !queue.limits.ordered) return oldestOf(handler);
  const rows = await store.monitor.countQueued([work], MAX_EXAMINED);
  const stalled = queue.limits.ordered ? rows.filter(({ state }) => state !== "due") : [];
  const held = new Set([
    ...pauses.flatMap(({ group }) => (group ? groupKeyOf(group.namespace, group.name) : [])),
    ...stalled.map(({ groupKey }) => groupKey),
  ]);
  return earliest(
    rows.map(({ groupKey, dueSince }) => (held.has(groupKey) ? undefined : dueSince)),
  );
}

/** How long a handler with a backlog may start nothing although `runDue` is being called. */
function quietMinutesOf({ queue }: HandlerOverview): number {
  const windowMs = (queue.limits.rateLimit?.perSeconds ?? 0) * 1000;
  return Math.ceil((GRACE_MS + windowMs) / 60_000);
}

const unservedCountOf = ({ backlog }: HandlerOverview): number =>
  sumOf(backlog.causes, ({ reason, count }) => (reason === "noWorker" ? count : 0));

const oldestOf = ({ oldestDueAt }: HandlerOverview): Instant | undefined =>
  oldestDueAt === undefined ? undefined : Date.parse(oldestDueAt);

function nameHandlers(works: readonly string[]): string {
  const named = works.slice(0, NAMED_HANDLERS).join(", ");
  const others = works.length - NAMED_HANDLERS;
  if (works.length === 1) return `the handler ${named}`;
  return `the handlers ${named}${others > 0 ? ` and ${others} more` : ""}`;
}
