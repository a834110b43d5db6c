import { checkList, checkNumber } from "@mesh/input";
import { checkWorkers, decideWait, type WaitFacts, type WaitReason } from "./queue.ts";
import { checkFlowFacts, decideStarts, type FlowUsage } from "./starts.ts";

/** The due Jobs of one group, or those without a group. */
export interface DueJobs {
  readonly count: number;
  readonly group?: FlowUsage | undefined;
  /**
   * True if the group's oldest Job is not due yet, so it blocks the others of an `ordered` group.
   */
  readonly isStalled?: boolean | undefined;
}

/** How many of some due Jobs may start now, and why the others wait. */
export interface BacklogDecision {
  readonly ready: number;
  /** Why the remaining Jobs wait, or `ready` if all of them may start. */
  readonly reason: WaitReason;
}

/**
 * For each entry of `due`, how many of its Jobs may start now and why the rest wait. All entries
 * belong to one handler. The reason is what `decideWait` returns after the ready Jobs have started,
 * so that one free slot does not make a whole backlog look ready.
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
  // Treat all workers as one pool of slots. `perProcess` caps each worker's share of the pool, so
  // it is left out of the limits.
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
