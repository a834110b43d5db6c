import type { Leaf } from "./load-tree.ts";
import type { Capacity, NodeState, PendingTask, PlacementConstraint } from "./node.ts";

/** The nodes in the order of their names, and what the tasks placed so far take from them. */
export interface Allocation {
  readonly nodes: readonly NodeState[];
  readonly used: readonly { cpuMillicores: number; memoryBytes: number }[];
  /** For each volume claim, the position of the node that it is bound to. */
  readonly bound: Map<string, number>;
  /** The position of the node of each placed task, in the order of placing. */
  readonly placed: number[];
}

export function startAllocation(given: readonly NodeState[]): Allocation {
  const nodes = [...given].sort((a, b) => (a.nodeId < b.nodeId ? -1 : a.nodeId > b.nodeId ? 1 : 0));
  const bound = new Map<string, number>();
  for (const [position, node] of nodes.entries()) {
    checkAmount(`capacity of node ${node.nodeId}`, node.capacity);
    checkAmount(`used of node ${node.nodeId}`, node.used);
    if (nodes[position - 1]?.nodeId === node.nodeId) {
      throw new RangeError(`node ${node.nodeId} is given twice`);
    }
    for (const claim of node.claims ?? []) {
      if ((bound.get(claim) ?? position) !== position) {
        throw new RangeError(`claim ${claim} is bound to two nodes`);
      }
      bound.set(claim, position);
    }
  }
  return { nodes, used: nodes.map(({ used }) => ({ ...used })), bound, placed: [] };
}

/** How much of the node is used, and what is free. */
export function leafAt(allocation: Allocation, position: number): Leaf {
  const { capacity } = allocation.nodes[position] as NodeState;
  const used = allocation.used[position] as Capacity;
  const cpuShare = share(used.cpuMillicores, capacity.cpuMillicores);
  const memoryShare = share(used.memoryBytes, capacity.memoryBytes);
  return {
    load: Math.max(cpuShare, memoryShare),
    cpu: capacity.cpuMillicores - used.cpuMillicores,
    memory: capacity.memoryBytes - used.memoryBytes,
  };
}

export function satisfies(node: NodeState, { key, operator, value }: PlacementConstraint): boolean {
  return (labelOf(node, key) === value) === (operator === "equals");
}

/** The first of the task's needs that the node does not offer. */
export function missingOffer({ offers }: NodeState, { needs }: PendingTask): string | undefined {
  return needs?.find((need) => !offers?.includes(need));
}

/** Whether the task constrains one of the node's selectors, or the node has none. */
export function selects({ placement = [] }: PendingTask, { selectors }: NodeState): boolean {
  if (selectors === undefined) return true;
  return placement.some(({ key, operator }) => operator === "equals" && selectors.includes(key));
}

/** Whether the node could take the task if it had room, and no claim were bound elsewhere. */
export function suits(node: NodeState, task: PendingTask): boolean {
  const { placement = [] } = task;
  const isOffered = missingOffer(node, task) === undefined;
  const isAllowed = placement.every((constraint) => satisfies(node, constraint));
  return node.isReady && isOffered && isAllowed && selects(task, node);
}

export function labelOf({ labels }: NodeState, key: string): string | undefined {
  return labels !== undefined && Object.hasOwn(labels, key) ? labels[key] : undefined;
}

export function checkAmount(what: string, { cpuMillicores, memoryBytes }: Capacity): void {
  for (const amount of [cpuMillicores, memoryBytes]) {
    // Some database drivers return large numbers as strings, and `+` would join those.
    if (!(typeof amount === "number" && amount >= 0 && amount <= Number.MAX_SAFE_INTEGER)) {
      throw new RangeError(`${what} must be from 0 to 2^53 - 1, found ${amount}`);
    }
  }
}

/** The used share of a resource. A node that has none of it counts as full. */
function share(used: number, capacity: number): number {
  return capacity > 0 ? used / capacity : 1;
}
