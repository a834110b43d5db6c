import { decideStarts, type FlowLimits, type GroupLimits } from "@mesh/concurrency";
import { decideWait, type WaitFacts, type WaitReason } from "@mesh/concurrency/internal";
import { type Instant, quote } from "@mesh/input";
import { deadlineOf, type JobWaitFor, type Snooze } from "@mesh/jobs";
import { startWindowMs } from "@mesh/jobs/internal";
import { inNamespace } from "@mesh/views";
import { decideForJob } from "../jobs/blocked-jobs.ts";
import { isWaitOver } from "../jobs/notices.ts";
import { MISSES_DEADLINE } from "../model/events.ts";
import { NO_GROUP } from "../model/flow-keys.ts";
import { factsOf, flowOf, readJob } from "../model/job-state.ts";
import { delayOf, isBlocked } from "../model/phase.ts";
import { type JobKey, type JobRecord, keyText, type ScheduleRecord } from "../model/records.ts";
import { describeWaits, isRealTime, MAX_DESCRIBED_WAITS, waitsOf } from "../model/waits.ts";
import type { LeasedJob, WorkerRecord, WorkPause } from "../stores/flow.ts";
import { type QueueEntry, queueDirectory } from "../stores/queue-directory.ts";
import type { InternalStore } from "../stores/store.ts";
import { readsOf, readUsage } from "../stores/usage.ts";
import { awaitedStep } from "./step-entries.ts";

/** The result of `whyJob`. */
export interface JobWait {
  readonly reason: WaitReason;
  readonly message: string;
  /** When this reason ends by itself. Another may follow. */
  readonly until?: Date;
  /** Up to 20 Jobs that must finish first: ids, or `namespace/id` for another namespace. */
  readonly blockedBy?: readonly string[];
}

const MAX_BLOCKERS = 20;
const LOCKED = "; an open transaction has locked it, and it cannot start until that ends";

/** Reads what a claim would read, and asks the same rules. Undefined unless the Job waits. */
export async function explainJobWait(
  store: InternalStore,
  record: JobRecord,
): Promise<JobWait | undefined> {
  const { id, work } = record;
  const dueAt = record.dueAt;
  if (record.status !== "pending" || record.worker !== undefined) return undefined;
  if (dueAt === undefined && factsOf(record).after) return explainDependencies(store, record);
  if (dueAt === undefined) return explainTurn(store, record);
  const waits = waitsOf(record, store.now());
  if (waits.length > 0) {
    const wait = await explainWaits(store, record, waits, dueAt);
    if (!(await isWaitOver(store, record, store.now()))) return wait;
    return { ...wait, message: `${id} waits for a worker to notice that its wait is over` };
  }
  const { job } = readJob(record);
  if (startWindowMs(readJob(record)) === 0) {
    const until = new Date(deadlineOf(job) as Instant);
    return { reason: delayOf(record), message: `${id} ${MISSES_DEADLINE}`, until };
  }
  const { flow } = store;
  const { groupKey } = flowOf(record);
  const now = store.now();
  const queue = queueDirectory(await flow.handlers()).find(work);
  const { name } = queue;
  const { limits, handler, group, ahead, pauses } = await flow.transact(async (own) => {
    const tx = readsOf(own, queue);
    const usage = await readUsage(tx, name, await tx.handler(name), now);
    const [group] = await usage.groups([groupKey]);
    const pauses = await tx.pauses(name, [NO_GROUP, groupKey]);
    return { ...usage, group, pauses, ahead: await tx.predecessors(record, usage.limits.ordered) };
  });
  const leases = await flow.leases();
  const workers = (await flow.workers()).filter(({ works }) => works.includes(work));
  const byWorker = Map.groupBy(leases, ({ worker }) => worker);
  const slots = slotsFor(work, queue, workers, byWorker);
  const { isLocked = false } = ahead;
  const isBeingReplaced = isLocked && factsOf(record).debounce !== undefined;
  const { reason, until } = decideWait({
    limits,
    handler,
    group,
    now,
    dueAt,
    delay: delayOf(record),
    isBehindInGroup: ahead.inGroup !== undefined,
    isBehindSameKey: ahead.sameKey !== undefined || isBeingReplaced,
    workers: slots,
  });
  if (reason !== "paused" && (record.reservedUntil ?? now) > now) {
    // Its own reservation counts against the limits of its group, so they are not the reason.
    if (workers.length === 0) return { reason: "noWorker", message: `${id} ${noWorkerFor(work)}` };
    const message = `${id} was prefetched; if that worker has died, it waits for the lease to end`;
    return { reason: "workersBusy", message, until: new Date(record.reservedUntil as Instant) };
  }

  const idsOf = (jobs: readonly JobKey[]): readonly string[] =>
    jobs.map((other) => (other.namespace === record.namespace ? other.id : keyText(other))).sort();
  const ofQueue = leases.filter((lease) => queue.handlers.includes(lease.work));
  const ofGroup = idsOf(ofQueue.filter((lease) => lease.groupKey === groupKey));
  const perProcess = limits.concurrency?.perProcess ?? Infinity;
  const isAtProcessLimit = slots.every(({ running }) => running >= perProcess);
  const blockers: Partial<Record<WaitReason, readonly (string | undefined)[]>> = {
    globalLimit: idsOf(ofQueue),
    groupLimit: ofGroup,
    ordered: ofGroup.length > 0 ? ofGroup : [ahead.inGroup],
    debounced: [ahead.sameKey],
    workersBusy: idsOf(
      isAtProcessLimit ? ofQueue : workers.flatMap((worker) => byWorker.get(worker.id) ?? []),
    ),
  };
  const blockedBy = (blockers[reason] ?? [])
    .filter((other) => other !== undefined)
    .slice(0, MAX_BLOCKERS);
  const forStep = reason === "snoozed" ? await describeStepWait(store, record) : undefined;
  const cause =
    forStep ??
    describeWait(reason, {
      work,
      queue: queue.isShared ? `the queue ${name}` : work,
      group: job.spec.group && inNamespace(record.namespace, job.spec.group),
      snooze: job.snooze,
      limits,
      ownLimits: group?.ownLimits,
      // Without the limits of the queue, only the group's own can be the reason.
      isAtOwnRate: decideStarts({ limits: {}, handler, group, now }).reason === "rateLimit",
      pauses,
      isDue: dueAt <= now,
      isAtProcessLimit,
      isLocked,
      hasPredecessor: ahead.sameKey !== undefined,
    });
  const end = until === undefined ? "" : `, until ${new Date(until).toISOString()}`;
  return {
    reason,
    message: `${id} ${cause}${end}${isLocked ? LOCKED : ""}`,
    ...(until !== undefined && { until: new Date(until) }),
    ...(blockedBy.length > 0 && { blockedBy }),
  };
}

/** Which run a schedule's run waits for. Undefined unless it waits for its turn. */
export async function explainTurn(
  store: InternalStore,
  run: JobRecord,
): Promise<JobWait | undefined> {
  if (run.scheduleUid === undefined || !isBlocked(run)) return undefined;
  const { blockedBy } = (await scheduleOfJob(store, run)) ?? {};
  const message = `${run.id} waits for its turn after ${blockedBy ?? "an earlier run"}`;
  return { reason: "ordered", message, ...(blockedBy && { blockedBy: [blockedBy] }) };
}

/** The schedule that created a run, even if it was removed. */
export async function scheduleOfJob(
  store: InternalStore,
  { scheduleUid: uid }: JobRecord,
): Promise<ScheduleRecord | undefined> {
  if (uid === undefined) return undefined;
  const [current] = await store.listSchedules({ uid, limit: 1 });
  return current ?? (await store.listSchedules({ uid, isRemoved: true, limit: 1 }))[0];
}

/** The free slots of each worker that has the handler, and its attempts in that queue. */
export function slotsFor(
  work: string,
  { handlers }: QueueEntry,
  workers: readonly WorkerRecord[],
  leasesByWorker: ReadonlyMap<string, readonly LeasedJob[]>,
): WaitFacts["workers"] {
  return workers
    .filter(({ works }) => works.includes(work))
    .map(({ id, concurrency }) => {
      const leases = leasesByWorker.get(id) ?? [];
      const running = leases.filter((lease) => handlers.includes(lease.work)).length;
      return { freeSlots: concurrency - leases.length, running };
    });
}

/** Names the step that a suspended Job waits for. Undefined for the handler's own snooze. */
async function describeStepWait(store: InternalStore, job: JobRecord): Promise<string | undefined> {
  const { label, failedTry } = (await awaitedStep(store, job)) ?? {};
  const what = failedTry ? `for try ${failedTry.number + 1} of` : "to run";
  return label && `waits ${what} the step ${quote(label)}`;
}

async function explainWaits(
  store: InternalStore,
  { namespace, id }: JobRecord,
  waits: readonly JobWaitFor[],
  dueAt: Instant,
): Promise<JobWait> {
  const { manage } = store;
  const counts: Partial<Record<string, number>>[] = [];
  const blockedBy: string[] = [];
  for (const [i, wait] of waits.slice(0, MAX_DESCRIBED_WAITS).entries()) {
    if (wait.kind !== "children") continue;
    const children = { namespace, parent: { id, call: wait.call }, order: "asc" } as const;
    const tally = await manage.tally(children);
    counts[i] = tally.counts;
    for (const status of ["running", "pending"] as const) {
      const limit = MAX_BLOCKERS - blockedBy.length;
      if (limit === 0 || !tally.counts[status]) continue;
      const { records } = await manage.scan({ ...children, status, limit });
      blockedBy.push(...records.map((child) => child.id));
    }
  }
  return {
    reason: "snoozed",
    message: `${id} is ${describeWaits(waits, counts)}`,
    ...(isRealTime(dueAt) && { until: new Date(dueAt) }),
    ...(blockedBy.length > 0 && { blockedBy }),
  };
}

async function explainDependencies(store: InternalStore, record: JobRecord): Promise<JobWait> {
  const decision = await decideForJob(store, record);
  if (decision.action !== "wait") {
    const ended = factsOf(record).onDependencyFailure === "Continue" ? "ended" : "succeeded";
    const fate = decision.action === "start" ? `its dependencies have ${ended}` : decision.message;
    return {
      reason: "dependency",
      message: `${record.id} waits for a worker to notice that ${fate}`,
    };
  }
  const { blockedBy } = decision;
  const failed = blockedBy.find(({ status }) => status === "failed");
  const others = blockedBy.length > 1 ? ` and ${blockedBy.length - 1} more` : "";
  const name = inNamespace(record.namespace, (failed ?? blockedBy[0])?.id ?? "");
  const cause = failed ? `${name}, which has failed: retry it, or cancel this Job` : name + others;
  const ids = blockedBy
    .map(({ id }) => id)
    .sort()
    .slice(0, MAX_BLOCKERS);
  return { reason: "dependency", message: `${record.id} waits for ${cause}`, blockedBy: ids };
}

interface Circumstances {
  readonly work: string;
  /** What the limits belong to, in words. */
  readonly queue: string;
  readonly group: string | undefined;
  readonly snooze: Snooze | undefined;
  readonly limits: FlowLimits;
  readonly ownLimits: GroupLimits | undefined;
  readonly isAtOwnRate: boolean;
  readonly pauses: ReadonlyMap<string, WorkPause>;
  readonly isDue: boolean;
  readonly isAtProcessLimit: boolean;
  readonly isLocked: boolean;
  readonly hasPredecessor: boolean;
}

function describeWait(reason: WaitReason, circumstances: Circumstances): string {
  const { work, queue, group, limits, ownLimits, pauses } = circumstances;
  const { isDue, isAtProcessLimit, isLocked, hasPredecessor } = circumstances;
  const { concurrency, rateLimit } = limits;
  const inGroup = `${queue} in the group ${group}`;
  switch (reason) {
    case "delayed":
      return "is delayed";
    case "backoff":
      return "waits for its next attempt";
    case "snoozed": {
      const { count = 0, reason: note } = circumstances.snooze ?? {};
      const times = count > 1 ? ` ${count} times` : "";
      return `was snoozed by its handler${times}${note ? ` (${note})` : ""}`;
    }
    case "dependency":
      return "waits for another Job";
    case "debounced":
      return isDue && hasPredecessor ? "waits for the previous Job with its key" : "is debounced";
    case "paused": {
      const note = (pauses.get(NO_GROUP) ?? [...pauses.values()][0])?.reason;
      const scope = pauses.has(NO_GROUP) ? queue : inGroup;
      return `waits because ${scope} is paused${note ? ` (${note})` : ""}`;
    }
    case "ordered":
      return `waits for an earlier Job of ${group === undefined ? queue : inGroup}`;
    case "groupLimit": {
      const own = ownLimits?.concurrency?.perGroup;
      const limit = own ? `own limit of ${own}` : `limit of ${concurrency?.perGroup}`;
      return `waits because ${inGroup} is at its ${limit} at a time`;
    }
    case "globalLimit":
      return `waits because ${queue} is at its limit of ${concurrency?.global} at a time`;
    case "rateLimit": {
      const own = circumstances.isAtOwnRate ? ownLimits?.rateLimit : undefined;
      const { starts, perSeconds } = own ?? rateLimit ?? {};
      const rate = `${starts} per ${perSeconds} s`;
      if (own) return `waits because ${inGroup} is at its own rate limit of ${rate}`;
      return `waits because ${rateLimit?.perGroup ? inGroup : queue} is limited to ${rate}`;
    }
    case "noWorker":
      return noWorkerFor(work);
    case "workersBusy":
      return isAtProcessLimit
        ? `waits because ${queue} is at its limit of ${concurrency?.perProcess} in every process`
        : `waits because no worker has a free slot for ${work}`;
    case "ready":
      return isLocked ? "is due" : "is ready, and starts when it is its turn";
  }
}

const noWorkerFor = (work: string): string =>
  `waits because no running worker has the handler ${work}`;
