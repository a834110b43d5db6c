import { decideStarts, type FlowUsage, type StartDecision } from "@mesh/concurrency";
import { compareQueued, type QueuePosition } from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import { NO_GROUP } from "../model/flow-keys.ts";
import type { HandlerState, WorkGroup } from "./flow.ts";
import type { Usage } from "./usage.ts";

// Step 4 of `local-claim.ts`: choosing the Jobs. The groups of a queue take turns (round-robin),
// and the Jobs without a group count as one more group. A blocked group leaves the round-robin
// until a set time, or until a write wakes it.

/** How many groups are read beyond the quota, in case some turn out to be blocked. */
const SPARE_TURNS = 32;

export interface PickTransaction {
  /** All handlers of the queue. */
  readonly members: readonly string[];
  /**
   * The next groups in the round-robin, except those in which only other handlers can start a Job.
   */
  turns(search: Search): Promise<TurnPage>;
  /** Adds the Jobs without a group to the round-robin, as one group, unless they are in it. */
  addUngroupedTurn(): Promise<void>;
  /**
   * A group's first Jobs that can start, in start order: they are due, not reserved, and not
   * waiting for a Job with the same debounce key. An ordered group yields at most its oldest Job.
   * So do the Jobs without a group, and none while one of them holds a lease.
   */
  firstJobs(groupKey: string, search: Search): Promise<readonly Candidate[]>;
}

export interface Search {
  readonly works: readonly string[];
  readonly isOrdered: boolean;
  readonly limit: number;
}

export interface TurnPage {
  readonly groups: readonly string[];
  /**
   * The search stopped early, after passing many groups that only other workers can serve. The next
   * search continues after those groups.
   */
  readonly isPartial: boolean;
}

export interface Candidate extends QueuePosition, WorkGroup {
  readonly bytes: number;
}

export interface TurnEnd {
  readonly groupKey: string;
  /**
   * When the group gets its next turn: 0 for at once, `Infinity` for only after a write wakes it,
   * and undefined for when its next Job becomes claimable.
   */
  readonly readyAt: Instant | undefined;
}

/** A queue's state, limits and usage, as `inspectQueue` has read them for one claim. */
export interface Inspected {
  readonly tx: PickTransaction;
  /** The handlers of the queue that this worker has. */
  readonly works: readonly string[];
  readonly state: HandlerState;
  readonly usage: Usage;
  readonly isOrdered: boolean;
  readonly now: Instant;
}

/** The capacity that a queue's limits leave. `countRoom` computes it, and each pick reduces it. */
export interface Room {
  /** How many Jobs may start in all workers together. */
  count: number;
  bytes: number;
  /** The handlers that only other live workers have, and the slots of those workers. */
  readonly otherWorks: readonly string[];
  otherSlots: number;
  /** By handler, the `seq` of the first Job that this claim left for another worker. */
  readonly leftFor: Map<string, number>;
}

interface Contenders extends TurnPage {
  /** The `groups` in which only other workers can start a Job. */
  readonly ofOthers: ReadonlySet<string>;
}

interface Picks {
  /** The picked Jobs, as one list for each group. */
  readonly picked: readonly (readonly Candidate[])[];
  readonly ends: readonly TurnEnd[];
  /** Another round of the claim may find more Jobs. */
  readonly hasBacklog: boolean;
}

interface Turn {
  readonly jobs: readonly Candidate[];
  /** The group has another Job for this worker. */
  readonly hasMore: boolean;
  /** How the group's turn has ended. Absent if the group keeps its position in the round-robin. */
  readonly end?: TurnEnd;
}

const SKIPPED: Turn = { jobs: [], hasMore: false };

/** Picks up to `quota` Jobs, divided evenly among the next groups in the round-robin. */
export async function pickInTurns(queue: Inspected, room: Room, quota: number): Promise<Picks> {
  const pageSize = quota + room.otherSlots + SPARE_TURNS;
  const { groups, ofOthers, isPartial } = await readTurns(queue, room, pageSize);
  if (groups.length === 0 && !isPartial) {
    if (!queue.state.hasUngroupedJobs) return { picked: [], ends: [], hasBacklog: false };
    const { jobs, hasMore } = await pickJobs(queue, room, NO_GROUP, { wanted: quota });
    return { picked: [jobs], ends: [], hasBacklog: hasMore && jobs.length > 0 };
  }

  const turns: Turn[] = [];
  let left = quota;
  for (const [i, groupKey] of groups.entries()) {
    if (Math.min(left, room.count, room.bytes) <= 0) break;
    // A group gets a second Job only if no unread group waits for its first.
    const part = isPartial ? 1 : Math.max(1, Math.ceil((quota - i) / groups.length));
    const isSkipped = room.otherSlots <= 0 && ofOthers.has(groupKey);
    const turn = isSkipped ? SKIPPED : await takeTurn(queue, room, groupKey, part);
    turns.push(turn);
    left -= turn.jobs.length;
  }
  // Groups that got more Jobs than others move furthest back in the round-robin.
  const ends = turns
    .toSorted((a, b) => a.jobs.length - b.jobs.length)
    .flatMap(({ end }) => end ?? []);
  const hasUnread = turns.length < groups.length || groups.length >= pageSize;
  const hasProgress = ends.length > 0 || left < quota;
  const hasBacklog =
    isPartial || (hasProgress && (hasUnread || turns.some(({ hasMore }) => hasMore)));
  return { picked: turns.map(({ jobs }) => jobs), ends, hasBacklog };
}

/** Whether the queue may have a due Job for this worker, with or without a group. */
export async function hasDueJobs(queue: Inspected): Promise<boolean> {
  const { tx, works, isOrdered } = queue;
  const { groups, isPartial } = await tx.turns({ works, isOrdered, limit: 2 });
  return isPartial || groups.some((key) => key !== NO_GROUP) || hasJob(queue, NO_GROUP, works);
}

/** Whether a group could start a Job now, if its queue has room. */
export async function deservesTurn(queue: Inspected, groupKey: string): Promise<boolean> {
  const [group] = await queue.usage.groups([groupKey]);
  return groupRoom(queue, group).count > 0 && hasJob(queue, groupKey, queue.works);
}

/**
 * Reads the next groups in the round-robin that this worker can serve. Under a limit on the whole
 * queue it also reads other workers' groups, so that the claim can leave capacity for them.
 */
async function readTurns(queue: Inspected, room: Room, limit: number): Promise<Contenders> {
  const { tx, works, isOrdered, state } = queue;
  const leavesRoom = room.otherSlots > 0 && room.count < Infinity;
  const contenders = leavesRoom ? [...works, ...room.otherWorks] : works;
  const front = leavesRoom ? await tx.turns({ works: contenders, isOrdered, limit }) : undefined;
  // After a partial page, reading on for this worker's groups could overtake other workers' groups.
  const own = front?.isPartial ? front : await tx.turns({ works, isOrdered, limit });
  const { isPartial } = own;
  const groups = new Set([...(front?.groups ?? []), ...own.groups]);
  // Triggers add only real groups to the round-robin, so the claim adds the ungrouped Jobs itself.
  const lacksTurn =
    state.hasUngroupedJobs && (groups.size > 0 || isPartial) && !groups.has(NO_GROUP);
  if (lacksTurn && (await hasJob(queue, NO_GROUP, contenders))) {
    await tx.addUngroupedTurn();
    groups.add(NO_GROUP);
  }
  const ofOthers = new Set(front?.groups);
  for (const groupKey of own.groups) ofOthers.delete(groupKey);
  return { groups: [...groups], ofOthers, isPartial };
}

/** Picks the Jobs of one group within its limits, and decides when it has its next turn. */
async function takeTurn(
  queue: Inspected,
  room: Room,
  groupKey: string,
  wanted: number,
): Promise<Turn> {
  const [group] = await queue.usage.groups([groupKey]);
  const { count: allowed, until = Infinity } = groupRoom(queue, group);
  if (allowed === 0) return { jobs: [], hasMore: false, end: { groupKey, readyAt: until } };

  const { jobs, hasMore, hasLeftHead } = await pickJobs(queue, room, groupKey, { wanted, allowed });
  // The group's first Job was left for another worker, so the group keeps its position. Otherwise
  // that worker would see other groups ahead, and leave the capacity to this one in turn.
  if (hasLeftHead) return { jobs, hasMore: hasMore && jobs.length > 0 };
  const after = group && { running: group.running + jobs.length, ownLimits: group.ownLimits };
  if (after && groupRoom(queue, after).count === 0) {
    return { jobs, hasMore: false, end: { groupKey, readyAt: Infinity } };
  }
  const lacked = queue.tx.members.filter((work) => !queue.works.includes(work));
  const isReady = hasMore || (await hasJob(queue, groupKey, lacked));
  // The group's first Jobs are for other workers, so it keeps its position.
  if (isReady && jobs.length === 0) return { jobs, hasMore: false };
  return { jobs, hasMore, end: { groupKey, readyAt: isReady ? 0 : undefined } };
}

/** How many Jobs a group's own limits allow to start, ignoring the limits of the whole queue. */
function groupRoom({ usage, now }: Inspected, group: FlowUsage | undefined): StartDecision {
  const limits = { ...usage.limits, concurrency: { perGroup: usage.limits.concurrency?.perGroup } };
  return decideStarts({ limits, handler: { running: 0 }, group, now });
}

/**
 * Picks the first Jobs of a group. A Job that only another worker can run uses up capacity too, so
 * that under a limit one handler's Jobs do not overtake another's.
 */
async function pickJobs(
  { tx, works, isOrdered }: Inspected,
  room: Room,
  groupKey: string,
  { wanted, allowed = Infinity }: { readonly wanted: number; readonly allowed?: number },
): Promise<Turn & { readonly hasLeftHead: boolean }> {
  const most = Math.min(room.count, allowed);
  // Reads one Job more than can be taken, to learn whether the group has any left.
  const own = await tx.firstJobs(groupKey, { works, isOrdered, limit: Math.min(wanted, most) + 1 });
  const limit = most < Infinity ? Math.min(most, room.otherSlots) : 0;
  const others =
    limit > 0 ? await tx.firstJobs(groupKey, { works: room.otherWorks, isOrdered, limit }) : [];
  const jobs: Candidate[] = [];
  let hasLeftHead = false;
  for (const job of [...own, ...others].sort(compareQueued).slice(0, most)) {
    room.count -= 1;
    if (works.includes(job.work)) {
      jobs.push(job);
      room.bytes -= job.bytes;
    } else {
      room.otherSlots -= 1;
      hasLeftHead ||= jobs.length === 0;
      if (!room.leftFor.has(job.work)) room.leftFor.set(job.work, job.seq);
    }
    if (jobs.length === wanted || room.bytes <= 0) break;
  }
  return { jobs, hasMore: own.length > jobs.length, hasLeftHead };
}

const hasJob = async (
  { tx, isOrdered }: Inspected,
  groupKey: string,
  works: readonly string[],
): Promise<boolean> =>
  works.length > 0 && (await tx.firstJobs(groupKey, { works, isOrdered, limit: 1 })).length > 0;
