import { checkList, checkNumber } from "@mesh/input";
import { checkWorkers, decideWait, type WaitFacts, type WaitReason } from "./queue.ts";
import { checkFlowFacts, decideStarts, type FlowUsage } from "./starts.ts";

/** The due Jobs of one group, or those without a group. */
export interface DueJobs {
  readonly count: number;
  readonly group?: FlowUsage | undefined;
  /** The group's first Job in enqueue order is not due. */
  readonly isStalled?: boolean | undefined;
}

/** How many of some due Jobs may start now, and why the others wait. */
export interface BacklogDecision {
  readonly ready: number;
  /** `ready` if there are no others. */
  readonly reason: WaitReason;
}

/**
 * One decision for each entry of `due`, which all belong to one handler. The reason is that of
 * `decideWait` once the ready Jobs have started, so a slot that is free for a moment does not make
 * a whole backlog look ready.
 *
 * @example
 * const workers = [{ freeSlots: 9, running: 1 }];
 * const facts = { limits: { concurrency: { global: 3 } }, handler: { running: 1 }, now: 0 };
 * decideBacklog({ ...facts, workers }, [{ count: 50 }])[0]?.ready; // 2
 */
export function decideBacklog(
  facts: Pick<WaitFacts, "limits" | "handler" | "workers" | "now">,
  due: readonly DueJobs[],
): readonly BacklogDecision[] {
  checkFlowFacts(facts);
  checkWorkers(facts.workers);
  for (const jobs of checkList(due, "due")) checkNumber(jobs?.count, "due[].count");
  const { now } = facts;
  // All workers count as one, with the slots that their limit per process leaves them.
  const { perProcess = Infinity, ...concurrency } = facts.limits.concurrency ?? {};
  const limits = { ...facts.limits, concurrency };
  const slotsOf = ({ freeSlots, running }: WaitFacts["workers"][number]): number =>
    Math.max(0, Math.min(freeSlots, perProcess - running));
  let freeSlots = facts.workers.reduce((sum, worker) => sum + slotsOf(worker), 0);
  let { handler } = facts;
  const after = (usage: FlowUsage, count: number): FlowUsage => {
    if (count === 0) return usage;
    const starts = [...(usage.starts ?? []), { count, expiresAt: Infinity }];
    return { ...usage, running: usage.running + count, starts };
  };
  return due.map(({ count, group, isStalled }) => {
    const isBlocked = limits.ordered && group && isStalled;
    const allowed = isBlocked ? 0 : decideStarts({ limits, handler, group, now }).count;
    const ready = Math.min(count, freeSlots, allowed);
    handler = after(handler, ready);
    freeSlots -= ready;
    if (ready === count) return { ready, reason: "ready" };
    const { reason } = decideWait({
      limits,
      handler,
      group: group && after(group, ready),
      now,
      dueAt: now,
      delay: "delayed",
      isBehindInGroup: isStalled === true,
      isBehindSameKey: false,
      workers: facts.workers.length === 0 ? [] : [{ freeSlots, running: 0 }],
    });
    return { ready, reason };
  });
}
