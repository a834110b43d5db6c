import type { JobTransition } from "@mesh/scheduler/control-plane";
import type { Fleet, Leases } from "../model/fleet.ts";
import { specOfRecord } from "../model/job-spec.ts";
import { deadlinesUntil } from "./deadlines.ts";
import { nodeEvent } from "./registry.ts";

interface WatchedNode {
  readonly name: string;
  readonly seenAt: number;
  readonly silentMs: number;
  readonly hasTasks: boolean;
  /** What its last heartbeat was granted. The agent uses that, whatever is configured here. */
  readonly leaseMs: number | null;
  readonly toleranceMs: number | null;
}

interface Silence {
  readonly seenAt: number;
  readonly ms: number;
  /** On the monotonic clock. */
  readonly measuredAt: number;
}

const CHECKS_PER_LEASE = 6;
/** An agent retries its reports as often as its heartbeat, so they arrive within this of it. */
const REPORTS_MS = 3_000;

/**
 * Silence is measured on a monotonic clock, and only while this server can use its database. It is
 * stored, so that a restarted server continues the count without the time in which it was down.
 */
export function createLeases(fleet: Fleet, elapsed: () => number, onNewNode: () => void): Leases {
  const { scheduler, settings } = fleet;
  const leaseMs = settings.leaseSeconds * 1000;
  const intervalMs = leaseMs / CHECKS_PER_LEASE;
  const silences = new Map<string, Silence>();
  let hasFailed = false;
  let checkedAt = elapsed();
  let awaitsUntil = -Infinity;
  const measure = async (maxStepMs: number): Promise<number | undefined> => {
    const nodes = await watchedNodes(fleet);
    const gapMs = elapsed() - checkedAt;
    let waitMs = Infinity;
    for (const node of nodes) {
      const { name, seenAt, silentMs } = node;
      const measuredAt = elapsed();
      const known = silences.get(name);
      const stepMs = Math.min(measuredAt - (known?.measuredAt ?? measuredAt), maxStepMs);
      const ms = known === undefined ? silentMs : known.seenAt === seenAt ? known.ms + stepMs : 0;
      silences.set(name, { seenAt, ms, measuredAt });
      // A heartbeat may have come before this check, and ahead of the node's reports.
      const unheardMs = Math.max(scheduler.now() - seenAt - ms, gapMs);
      const followsOutage = ms < leaseMs && unheardMs > leaseMs;
      if (followsOutage && node.hasTasks) awaitsUntil = measuredAt + REPORTS_MS;
      waitMs = Math.min(waitMs, await applySilence(fleet, node, ms));
    }
    checkedAt = elapsed();
    return nodes.length === 0 ? undefined : waitMs;
  };
  return {
    seen(node, seenAt) {
      if ((silences.get(node)?.ms ?? leaseMs) >= leaseMs) onNewNode();
      silences.set(node, { seenAt, ms: 0, measuredAt: elapsed() });
    },
    awaitsReportsUntil() {
      const leftMs = Math.ceil(awaitsUntil - elapsed());
      return leftMs > 0 ? scheduler.now() + Math.min(leftMs, 500) : undefined;
    },
    async check({ isPeriodic } = { isPeriodic: false }) {
      const longestWaitMs = isPeriodic ? intervalMs : leaseMs;
      const maxStepMs = isPeriodic ? 2 * intervalMs : Infinity;
      try {
        const waitMs = await measure(hasFailed ? 0 : maxStepMs);
        hasFailed = false;
        return waitMs === undefined ? undefined : scheduler.now() + Math.min(waitMs, longestWaitMs);
      } catch (error) {
        hasFailed = true;
        throw error;
      }
    },
  };
}

/** All nodes, except lost ones without tasks. */
async function watchedNodes({ database, scheduler }: Fleet): Promise<readonly WatchedNode[]> {
  const text = `select name, seen_at as "seenAt", silent_ms as "silentMs", lease_ms as "leaseMs",
      tolerance_ms as "toleranceMs", is_lost and not is_ready as "isLost"
    from ${database.table("nodes")}`;
  const rows = await database.run(text, []);
  const busy = await scheduler.assignments.busyWorkers(rows.map(({ name }) => name as string));
  return rows.flatMap(({ isLost, ...node }) => {
    const hasTasks = busy.has(node.name as string);
    return isLost && !hasTasks ? [] : ({ ...node, hasTasks } as WatchedNode);
  });
}

/**
 * Marks the node and fails its tasks as the silence requires. Returns the milliseconds until the
 * next threshold.
 */
async function applySilence(fleet: Fleet, node: WatchedNode, silentMs: number): Promise<number> {
  const { database, settings, feed } = fleet;
  const { name, seenAt } = node;
  const leaseMs = node.leaseMs ?? settings.leaseSeconds * 1000;
  if (silentMs < leaseMs / 3) return leaseMs - silentMs;
  /** False if a heartbeat, or another server, came first. */
  const update = async (
    change: string,
    condition: string,
    ...values: unknown[]
  ): Promise<boolean> => {
    const text = `update ${database.table("nodes")} set ${change}
      where name = $1 and seen_at = $2 and ${condition} returning name`;
    return (await database.run(text, [name, seenAt, ...values])).length > 0;
  };
  // This write also shows that a heartbeat could have been stored.
  if (!(await update("silent_ms = $3", "true", Math.floor(silentMs)))) return leaseMs;
  if (silentMs < leaseMs) return leaseMs - silentMs;
  const toleranceMs = node.toleranceMs ?? leaseMs;
  const isLost = silentMs >= toleranceMs;
  if (await update("is_ready = false", "is_ready")) {
    await database.notify("changes");
    const text = "is unreachable: it gets no new tasks, and its current tasks are not retried yet";
    if (!isLost) feed.emit(nodeEvent(name, "node.unreachable", text));
  }
  const nextTaskMs = await failExpiredTasks(fleet, name, { silentMs, toleranceMs });
  if (isLost && (await update("is_lost = true", "not is_lost"))) {
    const text = `is lost: no heartbeat for ${toleranceMs / 1000} s`;
    feed.emit(nodeEvent(name, "node.lost", text));
  }
  return Math.min(nextTaskMs, isLost ? Infinity : toleranceMs - silentMs);
}

/** Fails the node's tasks whose tolerance is used up. Returns the time left for the next one. */
async function failExpiredTasks(
  { scheduler }: Fleet,
  node: string,
  { silentMs, toleranceMs }: { readonly silentMs: number; readonly toleranceMs: number },
): Promise<number> {
  const at = scheduler.now();
  const placed = await scheduler.assignments.readStates(await scheduler.assignments.list(node));
  const lost: JobTransition[] = [];
  let nextMs = Infinity;
  for (const { record, state } of placed) {
    const { disconnectToleranceSeconds: ownSeconds } = specOfRecord(record);
    const leftMs = (ownSeconds === undefined ? toleranceMs : ownSeconds * 1000) - silentMs;
    const taskId = state.tasks.at(-1)?.id as string;
    const event = {
      type: "taskReported",
      taskId,
      at,
      status: "failed",
      reason: "nodeLost",
    } as const;
    if (leftMs > 0) nextMs = Math.min(nextMs, leftMs);
    else lost.push(...deadlinesUntil({ record, state }, at), { record, state, event });
  }
  await scheduler.jobs.transition(lost);
  return nextMs;
}
