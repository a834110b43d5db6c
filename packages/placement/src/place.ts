import { type Allocation, checkAmount, leafAt, startAllocation, suits } from "./allocation.ts";
import { createGroups, type Groups, leastLoadedOf } from "./group.ts";
import type { NodeState, PendingTask } from "./node.ts";
import { obstaclesTo } from "./obstacle.ts";
import type { Unplaced, UnplacedReason } from "./unplaced.ts";

export interface Assignment {
  readonly taskId: string;
  readonly nodeId: string;
}

export interface Placements {
  readonly assignments: readonly Assignment[];
  readonly unplaced: readonly Unplaced[];
}

/**
 * Chooses a node for each task, in the order given. The node must be ready, satisfy the task's
 * constraints and needs, and have enough free cpu and memory. If a volume claim of the task is
 * bound to a node, it must be this one; a claim that is not bound yet is then bound to it. If
 * several nodes are possible, the least loaded one that the task does not avoid is chosen, or the
 * first by name if they are equal. The load is the used share of cpu or of memory, whichever is
 * larger. It takes about O((tasks + nodes) · log nodes) for each different set of constraints and
 * needs, and O(nodes) more for each task that avoids the least loaded node.
 * Throws a `RangeError` for an amount that is negative or not a number, an unknown operator, an id
 * that is given twice, and a claim that is bound to two nodes.
 */
export function placeTasks(
  pending: readonly PendingTask[],
  nodes: readonly NodeState[],
): Placements {
  const allocation = startAllocation(nodes);
  const groups = createGroups();
  const obstacles = rememberObstacles(allocation);
  const assignments: Assignment[] = [];
  const unplaced: Unplaced[] = [];
  const seen = new Set<string>();
  for (const task of pending) {
    const { taskId } = task;
    checkAmount(`request of task ${taskId}`, task.request);
    for (const { operator } of task.placement ?? []) {
      if (operator !== "equals" && operator !== "not_equals") {
        const rule = `operator of task ${taskId} must be equals or not_equals`;
        throw new RangeError(`${rule}, found ${operator}`);
      }
    }
    if (seen.has(taskId)) throw new RangeError(`task ${taskId} is given twice`);
    seen.add(taskId);
    const position = choose(allocation, groups, task);
    const node = allocation.nodes[position];
    if (node === undefined) {
      unplaced.push({ taskId, reasons: obstacles(task) });
      continue;
    }
    assign(allocation, position, task);
    assignments.push({ taskId, nodeId: node.nodeId });
  }
  return { assignments, unplaced };
}

/** The position of the node for the task, or -1 if there is none. */
function choose(allocation: Allocation, groups: Groups, task: PendingTask): number {
  const pinned = new Set<number>();
  for (const claim of task.claims ?? []) {
    const position = allocation.bound.get(claim);
    if (position !== undefined) pinned.add(position);
  }
  if (pinned.size > 0) {
    const [position = -1] = pinned;
    return pinned.size === 1 && fits(allocation, position, task) ? position : -1;
  }
  const position = leastLoadedOf(groups, allocation, task);
  const isAvoided = task.avoid?.includes(allocation.nodes[position]?.nodeId as string);
  return isAvoided ? leastAvoided(allocation, task) : position;
}

function fits(allocation: Allocation, position: number, task: PendingTask): boolean {
  const { cpu, memory } = leafAt(allocation, position);
  const hasRoom = cpu >= task.request.cpuMillicores && memory >= task.request.memoryBytes;
  return hasRoom && suits(allocation.nodes[position] as NodeState, task);
}

/** The position of the node that fits and is avoided least, and of those the least loaded. */
function leastAvoided(allocation: Allocation, task: PendingTask): number {
  let best = { position: -1, rank: Infinity, load: Infinity };
  for (const [position, { nodeId }] of allocation.nodes.entries()) {
    if (!fits(allocation, position, task)) continue;
    const rank = task.avoid?.lastIndexOf(nodeId) ?? -1;
    const { load } = leafAt(allocation, position);
    if ((rank - best.rank || load - best.load) < 0) best = { position, rank, load };
  }
  return best.position;
}

/** Adds the task's request to what the node uses, and binds the task's claims to the node. */
function assign(allocation: Allocation, position: number, task: PendingTask): void {
  const used = allocation.used[position] as { cpuMillicores: number; memoryBytes: number };
  used.cpuMillicores += task.request.cpuMillicores;
  used.memoryBytes += task.request.memoryBytes;
  for (const claim of task.claims ?? []) allocation.bound.set(claim, position);
  allocation.placed.push(position);
}

/** Finds the obstacles of equal tasks only once, until the next task is placed. */
function rememberObstacles(
  allocation: Allocation,
): (task: PendingTask) => readonly UnplacedReason[] {
  const known = new Map<string, readonly UnplacedReason[]>();
  let placed = 0;
  return (task) => {
    if (placed !== allocation.placed.length) known.clear();
    placed = allocation.placed.length;
    const { request, placement, claims, needs } = task;
    const { cpuMillicores, memoryBytes } = request;
    const key = JSON.stringify([cpuMillicores, memoryBytes, placement, claims, needs]);
    const reasons = known.get(key) ?? obstaclesTo(allocation, task);
    known.set(key, reasons);
    return reasons;
  };
}
