import { currentTask } from "@mesh/jobs";
import type { JobTransition, StoredJob } from "@mesh/scheduler/control-plane";
import type { NodeRecord } from "../db/tables.ts";
import type { Fleet, Leases } from "../model/fleet.ts";
import { specOfRecord } from "../model/job-spec.ts";
import { type AssignedJob, deadlinesUntil, earliestDeadline } from "./deadlines.ts";
import { nodeEvent } from "./registry.ts";
import { successorsOf } from "./replacement.ts";
import { consideringRestore } from "./restored-jobs.ts";

interface WatchedNode {
  readonly name: string;
  readonly seenAt: number;
  readonly silentMs: number;
  readonly hasTasks: boolean;
  /** What its last heartbeat was granted. The agent uses that, whatever is configured here. */
  readonly leaseMs: number | null;
  readonly toleranceMs: number | null;
  readonly nodesVersion: number | null;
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
      tolerance_ms as "toleranceMs", nodes_version as "nodesVersion",
      is_lost and not is_ready as "isLost"
    from ${database.table("nodes")}`;
  const rows = await database.exec(text, []);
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
  // The node's lease and its tasks' tolerance are separate timeouts: a silent node should stop
  // getting work quickly, but a short outage should not fail its Jobs.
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
    return (await database.exec(text, [name, seenAt, ...values])).length > 0;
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
  const nextTaskMs = await failExpiredTasks(fleet, node, { silentMs, toleranceMs });
  if (isLost && (await update("is_lost = true", "not is_lost"))) {
    const text = `is lost: no heartbeat for ${toleranceMs / 1000} s`;
    feed.emit(nodeEvent(name, "node.lost", text));
  }
  return Math.min(nextTaskMs, isLost ? Infinity : toleranceMs - silentMs);
}

/**
 * Fails the node's tasks whose tolerance is used up, except those whose successor would have to
 * wait for this node anyway. Returns the time left for the next one.
 */
async function failExpiredTasks(
  fleet: Fleet,
  node: WatchedNode,
  { silentMs, toleranceMs }: { readonly silentMs: number; readonly toleranceMs: number },
): Promise<number> {
  const { scheduler } = fleet;
  const at = scheduler.now();
  const placed = await scheduler.assignments.readStates(
    await scheduler.assignments.list(node.name),
  );
  const leftMsOf = ({ record }: AssignedJob): number => toleranceOf(record, toleranceMs) - silentMs;
  const expired = placed.filter((job) => leftMsOf(job) <= 0);
  const successors = await successorsOf(fleet, node.name, expired, node.nodesVersion ?? 0);
  await scheduler.jobs.transition(
    expired.flatMap((job) => {
      const successor = successors.get(job.record);
      if (successor === "sameNode") return deadlinesUntil(job, at);
      const mayResume = successor === "none" && earliestDeadline(job.state, at) > at;
      return lossOf(job, at, mayResume ? STILL_RUNNING_NOTE : undefined);
    }),
  );
  return Math.min(...placed.map(leftMsOf).filter((ms) => ms > 0));
}

const STILL_RUNNING_NOTE =
  "if the node was only cut off and returns with the attempt, the Job resumes";

/** The Job's own tolerance, or else the node's, in milliseconds. */
function toleranceOf(job: StoredJob, nodeMs: number): number {
  const { disconnectToleranceSeconds: ownSeconds } = specOfRecord(job);
  return ownSeconds === undefined ? nodeMs : ownSeconds * 1000;
}

/** Whether the node has been silent for the whole tolerance of the Job's task. */
export const isPastTolerance = (node: NodeRecord, job: StoredJob): boolean =>
  !node.isReady && node.silentMs >= toleranceOf(job, node.toleranceMs ?? 0);

/** Fails the node's tasks at once, because its machine or its agent's journal is gone. */
export async function abandonTasks(
  { scheduler }: Fleet,
  jobs: readonly StoredJob[],
): Promise<void> {
  const placed = await scheduler.assignments.readStates(jobs);
  await scheduler.jobs.transition(placed.flatMap((job) => lossOf(job, scheduler.now())));
}

function lossOf(job: AssignedJob, at: number, message?: string): readonly JobTransition[] {
  const report = { status: "failed", reason: "nodeLost", message } as const;
  const event = { type: "taskReported", taskId: currentTask(job.state).id, at, ...report } as const;
  return [...deadlinesUntil(job, at), { ...job, event: consideringRestore(job, event) }];
}
